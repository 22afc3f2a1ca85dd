// RequestClient over a port that loses messages: what a write means when answers do not come.

#include "client/request_client.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <thread>

#include <boost/test/unit_test.hpp>

#include "client/message_port.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/session.h"
#include "protocol/messages/values.h"
#include "protocol/messages/writes.h"
#include "runtime/server/coordinator_runtime.h"
#include "tests/cpp/scratch.h"

using namespace waggle;
using waggle::test::TempDirectory;

namespace {

constexpr std::int64_t kPatienceMillis = 60'000;

struct Serving {
  explicit Serving(CoordinatorRuntimeOptions options = {}) {
    options.listen = "tcp://127.0.0.1:*";
    auto opened = CoordinatorRuntime::open(options);
    BOOST_REQUIRE(opened.has_value());
    runtime = std::move(*opened);
    thread = std::thread([this] { ended = runtime->run(); });
  }
  ~Serving() {
    runtime->stop();
    thread.join();
    BOOST_CHECK(ended.has_value());
  }
  std::unique_ptr<CoordinatorRuntime> runtime;
  Status ended;
  std::thread thread;
};

// Passes on what the two functions let through.
class LossyPort final : public MessagePort {
 public:
  using Passes = std::function<bool(const Message&)>;
  LossyPort(std::unique_ptr<LocalPort> port, Passes up, Passes down)
      : port_(port_over(std::move(port))), up_(std::move(up)), down_(std::move(down)) {}

  [[nodiscard]] Status send(const Message& message) override {
    if (!up_(message)) return {};
    return port_->send(message);
  }
  [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    Result<MessagePtr> message = port_->receive(timeout);
    if (message && *message != nullptr && !down_(**message)) return nullptr;
    return message;
  }
  [[nodiscard]] bool closed() const override { return port_->closed(); }
  [[nodiscard]] std::string name() const override { return "a lossy port"; }

 private:
  std::unique_ptr<MessagePort> port_;
  Passes up_;
  Passes down_;
};

bool all(const Message&) {
  return true;
}

std::unique_ptr<RequestClient> client_over(const Serving& serving, LossyPort::Passes up,
                                           LossyPort::Passes down) {
  auto client = RequestClient::over(
      std::make_unique<LossyPort>(serving.runtime->local_port(), std::move(up), std::move(down)),
      SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(client.has_value());
  return std::move(*client);
}

std::vector<Entry> incr(std::int64_t amount) {
  return {Entry{Key("n"), {}, IncrOp{amount}, {}}};
}

std::int64_t count_at(const Serving& serving) {
  auto client = client_over(serving, all, all);
  auto result = client->query(GetQuery{{Key("n")}, {}}, kPatienceMillis);
  BOOST_REQUIRE(result.has_value());
  const RecordPtr record = result->changes.at(0).record;
  return record ? std::get<Counter>(*record->value).total.whole() : 0;
}

}  // namespace

BOOST_AUTO_TEST_CASE(each_of_many_writes_applies_once_and_in_order_when_answers_are_lost) {
  const Serving serving;
  int answers = 0;
  int submits = 0;
  auto client = client_over(
      serving,
      [&](const Message& message) {
        if (holds_alternative<Submit>(message)) ++submits;
        return true;
      },
      [&](const Message& message) {
        return !holds_alternative<SubmitResult>(message) || ++answers % 3 != 2;
      });
  std::vector<Entry> entries(600, incr(1).front());
  entries[300] = Entry{Key("n"), ExpectVersion{Revision(1)}, DeleteOp{}, {}};
  std::vector<Code> codes;
  const Status written =
      client->write_each(entries, kPatienceMillis, [&](const Entry& entry, const Outcome& outcome) {
        BOOST_TEST(&entry == &entries[codes.size()]);
        codes.push_back(outcome.code);
      });
  BOOST_REQUIRE(written.has_value());
  BOOST_TEST(codes.size() == 600u);
  BOOST_CHECK(codes.at(300) == Code::kConflict);
  BOOST_TEST(count_at(serving) == 599);
  BOOST_TEST(submits < 60);
}

BOOST_AUTO_TEST_CASE(a_write_whose_answers_are_lost_takes_effect_once) {
  const Serving serving;
  int answers = 0;
  int submits = 0;
  auto client = client_over(
      serving,
      [&](const Message& message) {
        if (holds_alternative<Submit>(message)) ++submits;
        return true;
      },
      // Two of three answers are lost.
      [&](const Message& message) {
        return !holds_alternative<SubmitResult>(message) || ++answers % 3 == 0;
      });
  for (int i = 0; i < 3; ++i) {
    const auto outcome = client->write(incr(1), kPatienceMillis);
    BOOST_REQUIRE(outcome.has_value());
    BOOST_TEST((outcome->code == Code::kCommitted));
    BOOST_TEST(outcome->revision.value() == static_cast<std::uint64_t>(i) + 1);
  }
  BOOST_TEST(submits >= 9);
  BOOST_TEST(count_at(serving) == 3);
}

BOOST_AUTO_TEST_CASE(a_worker_in_line_does_not_repeat_its_request_before_a_heartbeat_is_due) {
  const Serving serving;
  bool queued = false;
  int repeats = 0;
  const auto count = [&](const Message& message) {
    const auto* request = get_if<ClaimRequest>(&message);
    if (queued && request != nullptr && request->wait_millis > 1) ++repeats;
    return true;
  };
  ClaimRequest request;
  request.pattern = "~task/*";
  request.ttl_millis = request.wait_millis = 1'500;
  const auto result =
      client_over(serving, count, all)->claim(request, kPatienceMillis, [&](const auto&) {
        queued = true;
      });
  BOOST_TEST((result.value().code == Code::kTimeout));
  BOOST_TEST(queued);
  BOOST_TEST(repeats == 0);
}

BOOST_AUTO_TEST_CASE(a_list_of_agents_is_read_from_all_its_pages) {
  constexpr std::size_t kAgents = 5'001;
  const Serving serving;
  std::vector<std::unique_ptr<LocalPort>> ports;
  Hello hello;
  hello.swarm = SwarmId("bees");
  for (std::size_t n = 0; n < kAgents; ++n) {
    hello.agent = AgentId(std::to_string(10'000 + n));
    BOOST_REQUIRE(ports.emplace_back(serving.runtime->local_port())->send(hello).has_value());
    // The first welcome shows that the swarm is ready for the others.
    if (n == 0) BOOST_REQUIRE(ports.front()->receive(std::chrono::milliseconds(kPatienceMillis)));
  }
  bool paged = false;
  const auto note_page = [&](const Message& message) {
    if (const auto* page = get_if<QueryResult>(&message)) paged = paged || page->more;
    return true;
  };
  const QueryResult list =
      client_over(serving, all, note_page)->agents({}, kPatienceMillis).value();
  BOOST_TEST((paged && !list.more));
  BOOST_REQUIRE_EQUAL(list.agents.size(), kAgents);
  BOOST_TEST(list.agents.back().agent.value() == hello.agent.value());
}

// Who asks again while the answer is on a slow line fills the line with answers to one question.
BOOST_AUTO_TEST_CASE(after_a_slow_answer_the_next_question_is_given_more_time) {
  const Serving serving;
  // Each answer takes a second and a half; notes for how long the client would wait for it.
  class SlowPort final : public MessagePort {
   public:
    SlowPort(std::unique_ptr<LocalPort> port, std::vector<std::chrono::milliseconds>& patience)
        : port_(port_over(std::move(port))), patience_(patience) {}
    [[nodiscard]] Status send(const Message& message) override {
      asked_ = holds_alternative<Query>(message);
      return port_->send(message);
    }
    [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
      if (std::exchange(asked_, false)) patience_.push_back(timeout);
      Result<MessagePtr> message = port_->receive(std::chrono::milliseconds(kPatienceMillis));
      if (message && *message && holds_alternative<QueryResult>(**message))
        std::this_thread::sleep_for(std::chrono::milliseconds(1'500));
      return message;
    }
    [[nodiscard]] bool closed() const override { return port_->closed(); }
    [[nodiscard]] std::string name() const override { return "a slow port"; }

   private:
    std::unique_ptr<MessagePort> port_;
    std::vector<std::chrono::milliseconds>& patience_;
    bool asked_ = false;
  };
  std::vector<std::chrono::milliseconds> patience;
  auto client =
      RequestClient::over(std::make_unique<SlowPort>(serving.runtime->local_port(), patience),
                          SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(client.has_value());
  BOOST_REQUIRE((*client)->write(incr(1), kPatienceMillis).has_value());  // there is a swarm now
  for (int i = 0; i < 2; ++i)
    BOOST_REQUIRE((*client)->query(GetQuery{{Key("n")}, {}}, kPatienceMillis).has_value());
  BOOST_REQUIRE(patience.size() == 2U);
  BOOST_TEST(patience[1].count() > 4 * patience[0].count());
}

BOOST_AUTO_TEST_CASE(a_first_question_is_not_repeated_while_its_answer_is_on_its_way) {
  const Serving serving;
  // The answer comes when it was waited for three times, or when it was asked for again.
  class BusyPort final : public MessagePort {
   public:
    BusyPort(std::unique_ptr<LocalPort> port, int& asked)
        : port_(port_over(std::move(port))), asked_(asked) {}
    [[nodiscard]] Status send(const Message& message) override {
      if (holds_alternative<Query>(message)) ++asked_;
      return port_->send(message);
    }
    [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
      if (asked_ == 1 && waited_ < 3) {
        std::this_thread::sleep_for(timeout);
        return nullptr;
      }
      return port_->receive(timeout);
    }
    [[nodiscard]] bool busy() const override { return ++waited_ > 0; }
    [[nodiscard]] bool closed() const override { return port_->closed(); }
    [[nodiscard]] std::string name() const override { return "a busy port"; }

   private:
    std::unique_ptr<MessagePort> port_;
    int& asked_;
    mutable int waited_ = 0;
  };
  int asked = 0;
  auto client =
      RequestClient::over(std::make_unique<BusyPort>(serving.runtime->local_port(), asked),
                          SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(client.has_value());
  BOOST_TEST((*client)->query(StatusQuery{}, kPatienceMillis).has_value());
  BOOST_TEST(asked == 1);
}

BOOST_AUTO_TEST_CASE(
    a_write_is_repeated_under_its_id_and_with_what_it_had_seen_over_a_new_session) {
  const Serving serving;
  std::vector<Submit> sent;
  bool lost_session = false;
  // The first answer becomes a no_session, as from a coordinator that was restarted.
  class Forgetful final : public MessagePort {
   public:
    Forgetful(std::unique_ptr<LocalPort> port, std::vector<Submit>& sent, bool& done)
        : port_(port_over(std::move(port))), sent_(sent), done_(done) {}
    [[nodiscard]] Status send(const Message& message) override {
      if (const auto* submit = get_if<Submit>(&message)) sent_.push_back(*submit);
      return port_->send(message);
    }
    [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
      Result<MessagePtr> message = port_->receive(timeout);
      const auto* result = message && *message ? get_if<SubmitResult>(message->get()) : nullptr;
      if (result == nullptr || std::exchange(done_, true)) return message;
      return make_message(NoSession{result->session});
    }
    [[nodiscard]] bool closed() const override { return port_->closed(); }
    [[nodiscard]] std::string name() const override { return "a forgetful port"; }

   private:
    std::unique_ptr<MessagePort> port_;
    std::vector<Submit>& sent_;
    bool& done_;
  };
  auto client = RequestClient::over(
      std::make_unique<Forgetful>(serving.runtime->local_port(), sent, lost_session),
      SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(client.has_value());
  const auto outcome = (*client)->write(incr(5), kPatienceMillis);
  BOOST_REQUIRE(outcome.has_value());
  BOOST_TEST((outcome->code == Code::kCommitted));
  BOOST_REQUIRE(sent.size() == 2u);
  BOOST_TEST((sent[0].session != sent[1].session));
  // But for what it had heard of meanwhile, which says that it is no repetition of long ago.
  sent[1].mutations[0].context.heard = sent[0].mutations[0].context.heard;
  BOOST_TEST((sent[0].mutations == sent[1].mutations));
  BOOST_TEST(count_at(serving) == 5);
}

BOOST_AUTO_TEST_CASE(a_write_that_is_never_answered_is_unknown_and_the_next_one_is_another) {
  const Serving serving;
  bool silent = true;
  auto client = client_over(serving, all, [&](const Message& message) {
    return !silent || !holds_alternative<SubmitResult>(message);
  });
  const auto lost = client->write(incr(1), 3'000);
  BOOST_REQUIRE(!lost.has_value());
  BOOST_TEST((lost.error().code == Code::kTimeout));
  BOOST_TEST(lost.error().text.starts_with("unknown"));
  silent = false;
  const auto next = client->write(incr(10), kPatienceMillis);
  BOOST_REQUIRE(next.has_value());
  BOOST_TEST((next->code == Code::kCommitted));
  BOOST_TEST(count_at(serving) == 11);
}

namespace {

// What `takes` says true to goes no further; `answers` come in the place of the coordinator's.
class TappedPort final : public MessagePort {
 public:
  explicit TappedPort(std::unique_ptr<LocalPort> port) : port_(port_over(std::move(port))) {}
  std::function<bool(const Message&)> takes = [](const Message&) { return false; };
  std::deque<MessagePtr> answers;

  void pass(const Message& message) { BOOST_REQUIRE(port_->send(message).has_value()); }
  // As over a line so slow that the client said it twice: what it sends now is of the session
  // before.
  void say_hello_again() { pass(hello_); }
  [[nodiscard]] Status send(const Message& message) override {
    if (const auto* hello = get_if<Hello>(&message)) hello_ = *hello;
    return takes(message) ? Status() : port_->send(message);
  }
  [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
    if (answers.empty()) return port_->receive(timeout);
    MessagePtr first = std::move(answers.front());
    answers.pop_front();
    return first;
  }
  [[nodiscard]] bool closed() const override { return port_->closed(); }
  [[nodiscard]] std::string name() const override { return "a tapped port"; }

 private:
  std::unique_ptr<MessagePort> port_;
  Hello hello_;
};

struct Tapped {
  explicit Tapped(const Serving& serving) {
    auto tapped = std::make_unique<TappedPort>(serving.runtime->local_port());
    port = tapped.get();
    auto opened = RequestClient::over(std::move(tapped), SwarmId("bees"), kPatienceMillis);
    BOOST_REQUIRE(opened.has_value());
    client = std::move(*opened);
  }
  // `takes` of the submits; all else passes.
  void take_submits(std::function<bool(const Submit&)> takes) const {
    port->takes = [takes = std::move(takes)](const Message& message) {
      const auto* submit = get_if<Submit>(&message);
      return submit != nullptr && takes(*submit);
    };
  }
  TappedPort* port = nullptr;  // the client's
  std::unique_ptr<RequestClient> client;
};

MessagePtr disk_full(const Submit& submit, std::int64_t retry_millis = 0) {
  Outcome outcome;
  outcome.code = Code::kUnavailable;
  outcome.reason = Reason::kDiskFull;
  outcome.retry_millis = retry_millis;
  const Mutation& mutation = submit.mutations.at(0);
  return make_message(
      SubmitResult{submit.session, submit.epoch, {{mutation.incarnation, mutation.seq, outcome}}});
}

// The first write ends while the last sending of it is on its way, which then is committed.
void check_unknown_and_the_next_is_another(
    const std::function<bool(TappedPort&, const Submit&)>& withholds) {
  const Serving serving;
  const Tapped tapped(serving);
  std::optional<Submit> on_its_way;
  tapped.take_submits([&](const Submit& submit) {
    if (withholds(*tapped.port, submit)) on_its_way = submit;
    return true;
  });
  const auto first = tapped.client->write(incr(1), 3'000);
  tapped.port->takes = [](const Message&) { return false; };
  BOOST_REQUIRE(on_its_way.has_value());
  tapped.port->pass(*on_its_way);
  BOOST_REQUIRE(!first.has_value());
  BOOST_TEST(first.error().text.starts_with("unknown"));
  const auto next = tapped.client->write(incr(10), kPatienceMillis);
  BOOST_REQUIRE(next.has_value());
  BOOST_TEST((next->code == Code::kCommitted));
  BOOST_TEST(count_at(serving) == 11);
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_late_refusal_of_one_sending_says_nothing_of_the_next) {
  std::optional<Submit> earlier;
  check_unknown_and_the_next_is_another([&](TappedPort& port, const Submit& submit) {
    if (earlier) port.answers.push_back(disk_full(*earlier));
    earlier = submit;
    return true;
  });
}

BOOST_AUTO_TEST_CASE(that_many_messages_were_ignored_says_nothing_of_one_write) {
  check_unknown_and_the_next_is_another([](TappedPort& port, const Submit& submit) {
    port.answers.push_back(make_message(
        ErrorReply{submit.session, {}, Code::kOverloaded, "7 were not answered", 1'000}));
    return true;
  });
}

// Such an answer names no write: it is to the first sending, and the second one is taken.
BOOST_AUTO_TEST_CASE(the_next_write_after_a_denied_one_is_another) {
  const Serving serving;
  const Tapped tapped(serving);
  std::vector<Submit> sent;
  tapped.take_submits([&](const Submit& submit) {
    sent.push_back(submit);
    if (sent.size() == 2)
      tapped.port->answers.push_back(
          make_message(ErrorReply{submit.session, {}, Code::kDenied, "not yet", 0}));
    return true;
  });
  const auto denied = tapped.client->write(incr(1), kPatienceMillis);
  tapped.port->takes = [](const Message&) { return false; };
  BOOST_REQUIRE(!denied.has_value());
  BOOST_TEST((denied.error().code == Code::kDenied));
  tapped.port->pass(sent.at(1));
  const auto next = tapped.client->write(incr(10), kPatienceMillis);
  BOOST_REQUIRE(next.has_value());
  BOOST_TEST(count_at(serving) == 11);
}

BOOST_AUTO_TEST_CASE(a_write_that_was_only_refused_is_known_not_to_be_applied) {
  const Serving serving;
  const Tapped tapped(serving);
  int sendings = 0;
  tapped.take_submits([&](const Submit& submit) {
    if (++sendings == 3) return false;
    MessagePtr answer = disk_full(submit, 1);
    if (sendings == 2) {
      auto forgotten = get_as<SubmitResult>(*answer);
      forgotten.results[0].outcome.code = Code::kUnknown;
      forgotten.results[0].outcome.reason = Reason::kWriterForgotten;
      answer = make_message(std::move(forgotten));
    }
    tapped.port->answers.push_back(std::move(answer));
    return true;
  });
  const auto outcome = tapped.client->write(incr(1), kPatienceMillis);
  BOOST_REQUIRE(outcome.has_value());
  BOOST_TEST((outcome->code == Code::kCommitted));
  BOOST_TEST(count_at(serving) == 1);
}

BOOST_AUTO_TEST_CASE(a_write_refused_in_the_later_of_two_sessions_is_refused) {
  const Serving serving;
  const Tapped tapped(serving);
  int sendings = 0;
  tapped.take_submits([&](const Submit& submit) {
    if (++sendings == 1) {
      tapped.port->say_hello_again();
      return false;
    }
    tapped.port->answers.push_back(disk_full(submit));
    return true;
  });
  const auto outcome = tapped.client->write(incr(1), 3'000);
  BOOST_TEST(sendings >= 2);
  BOOST_REQUIRE(outcome.has_value());
  BOOST_TEST((outcome->reason == Reason::kDiskFull));
}

BOOST_AUTO_TEST_CASE(a_claim_that_was_not_held_is_not_released_however_often_that_was_sent) {
  const Serving serving;
  const Tapped tapped(serving);
  int sendings = 0;
  tapped.port->takes = [&](const Message& message) {
    if (holds_alternative<ClaimRequest>(message) && ++sendings == 1) tapped.port->say_hello_again();
    return false;
  };
  ClaimRequest request;
  request.verb = ClaimVerb::kRelease;
  request.pattern = "k";
  request.token = FenceToken(7);
  const auto released = tapped.client->claim(request, kPatienceMillis);
  BOOST_TEST(sendings == 2);
  BOOST_REQUIRE(released.has_value());
  BOOST_TEST((released->reason == Reason::kStaleToken));
  BOOST_TEST((released->code == Code::kDenied));
}

BOOST_AUTO_TEST_CASE(a_claim_outwaits_a_full_disk_only_if_it_has_a_wait) {
  const Serving serving;
  const Tapped tapped(serving);
  bool full = true;
  tapped.port->takes = [&](const Message& message) {
    const auto* claim = get_if<ClaimRequest>(&message);
    if (claim == nullptr || !full) return false;
    ClaimResult refusal;
    refusal.request = claim->request;
    refusal.code = Code::kUnavailable;
    tapped.port->answers.push_back(make_message(std::move(refusal)));
    return true;
  };
  ClaimRequest request;
  request.pattern = "k";
  request.ttl_millis = 60'000;
  const auto free_space = [&](const ClaimResult&) { full = false; };
  for (const Code expected : {Code::kUnavailable, Code::kCommitted}) {
    const auto claim = tapped.client->claim(request, kPatienceMillis, free_space);
    BOOST_REQUIRE(claim.has_value());
    BOOST_TEST((claim->code == expected));
    request.wait_millis = 60'000;
  }
}

BOOST_AUTO_TEST_CASE(a_claim_minds_no_answer_to_another_question) {
  const Serving serving;
  const Tapped tapped(serving);
  tapped.port->takes = [&](const Message& message) {
    const auto* claim = get_if<ClaimRequest>(&message);
    if (claim != nullptr)
      tapped.port->answers.push_back(
          make_message(ErrorReply{claim->session, RequestId(1), Code::kOverloaded, "late", 1'000}));
    return false;
  };
  ClaimRequest request;
  request.pattern = "k";
  request.ttl_millis = 10'000;
  const auto claim = tapped.client->claim(request, kPatienceMillis);
  BOOST_REQUIRE(claim.has_value());
  BOOST_TEST((claim->code == Code::kCommitted));
}

BOOST_AUTO_TEST_CASE(a_sending_that_may_come_back_too_late_leaves_the_next_its_time) {
  const Serving serving;
  const Tapped tapped(serving);
  std::optional<Submit> earlier;
  tapped.take_submits([&](const Submit& submit) {
    if (earlier) tapped.port->answers.push_back(disk_full(*earlier, 2 * kPatienceMillis));
    return !std::exchange(earlier, submit).has_value();
  });
  const auto outcome = tapped.client->write(incr(1), kPatienceMillis);
  BOOST_REQUIRE(outcome.has_value());
  BOOST_TEST((outcome->code == Code::kCommitted));
  BOOST_TEST(count_at(serving) == 1);
}

BOOST_AUTO_TEST_CASE(a_write_that_was_refused_before_and_after_a_restart_is_refused) {
  const Serving serving;
  const Tapped tapped(serving);
  int sendings = 0;
  tapped.take_submits([&](const Submit& submit) {
    ++sendings;
    tapped.port->answers.push_back(
        sendings == 2 ? make_message(NoSession{submit.session})
                      : disk_full(submit, sendings == 1 ? 0 : 2 * kPatienceMillis));
    return true;
  });
  const auto outcome = tapped.client->write(incr(1), kPatienceMillis);
  BOOST_TEST(sendings == 3);
  BOOST_REQUIRE(outcome.has_value());
  BOOST_TEST((outcome->reason == Reason::kDiskFull));
}

BOOST_AUTO_TEST_CASE(what_connecting_took_is_taken_off_the_time_of_the_first_question) {
  const Serving serving;
  // Lets the client in after 1 s, answers nothing else, and keeps how long it is waited for.
  class Slow final : public MessagePort {
   public:
    Slow(std::unique_ptr<LocalPort> port, std::int64_t& longest)
        : port_(port_over(std::move(port))), longest_(longest) {}
    [[nodiscard]] Status send(const Message& message) override { return port_->send(message); }
    [[nodiscard]] Result<MessagePtr> receive(std::chrono::milliseconds timeout) override {
      longest_ = std::max<std::int64_t>(longest_, timeout.count());
      Result<MessagePtr> message = port_->receive(timeout);
      if (!message || *message == nullptr || !holds_alternative<Welcome>(**message)) return nullptr;
      std::this_thread::sleep_for(std::chrono::seconds(1));
      longest_ = 0;
      return message;
    }
    [[nodiscard]] bool closed() const override { return port_->closed(); }
    [[nodiscard]] std::string name() const override { return "a slow port"; }

   private:
    std::unique_ptr<MessagePort> port_;
    std::int64_t& longest_;
  };
  std::int64_t longest = 0;
  auto client = RequestClient::over(std::make_unique<Slow>(serving.runtime->local_port(), longest),
                                    SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(client.has_value());
  BOOST_TEST(!(*client)->query(StatusQuery{}, 1'500).has_value());
  BOOST_TEST(longest <= 500);
}

BOOST_AUTO_TEST_CASE(questions_are_asked_again_until_they_are_answered) {
  const Serving serving;
  int dropped = 0;
  auto client = client_over(
      serving,
      [&](const Message& message) {
        return holds_alternative<Hello>(message) || ++dropped % 2 == 0;
      },
      all);
  BOOST_REQUIRE(client->write(incr(1), kPatienceMillis).has_value());
  BOOST_TEST(client->query(GetQuery{{Key("n")}, {}}, kPatienceMillis).has_value());
  BOOST_TEST(client->delta({}, {}, true, kPatienceMillis).has_value());
  BOOST_TEST(client->compact({}, kPatienceMillis).has_value());
  BOOST_TEST(client->query(AgentsQuery{}, kPatienceMillis).has_value());
}

BOOST_AUTO_TEST_CASE(below_the_disk_reserve_writes_are_refused_and_reads_go_on) {
  TempDirectory scratch;
  CoordinatorRuntimeOptions options;
  options.data = scratch.file("hive");
  {
    const Serving with_space(options);
    BOOST_TEST(with_space.runtime->notice().empty());
  }
  options.disk_reserve_bytes = std::uint64_t{1} << 62;
  const Serving serving(options);
  BOOST_TEST(serving.runtime->notice().contains("reserve"));
  auto client = client_over(serving, all, all);
  const auto refused = client->write(incr(1), 3'000);
  BOOST_REQUIRE(refused.has_value());
  BOOST_TEST((refused->code == Code::kUnavailable));
  BOOST_TEST((refused->reason == Reason::kDiskFull));
  BOOST_TEST(!refused->text.empty());
  BOOST_TEST(client->query(StatusQuery{}, kPatienceMillis).has_value());
}

BOOST_AUTO_TEST_CASE(nobody_at_the_endpoint_is_said_within_the_time) {
  const auto nobody = RequestClient::dial("tcp://127.0.0.1:1", SwarmId("bees"), 300);
  BOOST_REQUIRE(!nobody.has_value());
  BOOST_TEST((nobody.error().code == Code::kUnavailable));
  BOOST_TEST(nobody.error().text.contains("tcp://127.0.0.1:1"));
  const auto nonsense = RequestClient::dial("what", SwarmId("bees"), 300);
  BOOST_REQUIRE(!nonsense.has_value());
  BOOST_TEST((nonsense.error().code == Code::kRejected));
}

BOOST_AUTO_TEST_CASE(a_client_over_a_socket_reads_writes_and_pulls) {
  const Serving serving;
  auto dialled = RequestClient::dial(serving.runtime->endpoint(), SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(dialled.has_value());
  RequestClient& client = **dialled;
  BOOST_REQUIRE(client.write(incr(7), kPatienceMillis).has_value());
  const auto delta = client.delta({}, "n", false, kPatienceMillis);
  BOOST_REQUIRE(delta.has_value());
  BOOST_TEST(delta->snapshot);
  BOOST_TEST(delta->changes.size() == 1u);
  const auto none = client.delta(delta->to, {}, false, kPatienceMillis);
  BOOST_REQUIRE(none.has_value());
  BOOST_TEST(none->changes.empty());
  const auto foreign = client.delta(Cursor{Epoch(77), Revision(1)}, {}, false, kPatienceMillis);
  BOOST_REQUIRE(foreign.has_value());
  BOOST_TEST(foreign->reset);
  BOOST_TEST(!foreign->text.empty());
}

BOOST_AUTO_TEST_CASE(a_client_over_its_limit_comes_back_in_time_and_passes) {
  CoordinatorRuntimeOptions options;
  options.core.limits.writes = 20;
  options.core.limits.burst_millis = 100;
  const Serving serving(std::move(options));
  auto dialled = RequestClient::dial(serving.runtime->endpoint(), SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(dialled.has_value());
  for (int i = 0; i < 6; ++i) {
    const auto outcome = (*dialled)->write(incr(1), kPatienceMillis);
    BOOST_REQUIRE(outcome.has_value());
    BOOST_TEST((outcome->code == Code::kCommitted));
  }
  BOOST_TEST(count_at(serving) == 6);
}

BOOST_AUTO_TEST_CASE(a_client_that_may_come_back_only_after_its_time_is_told_at_once) {
  CoordinatorRuntimeOptions options;
  options.core.limits.bytes = 1;  // the hello alone is worth minutes
  const Serving serving(std::move(options));
  auto dialled = RequestClient::dial(serving.runtime->endpoint(), SwarmId("bees"), kPatienceMillis);
  BOOST_REQUIRE(dialled.has_value());
  const auto outcome = (*dialled)->write(incr(1), kPatienceMillis);
  BOOST_REQUIRE(outcome.has_value());
  BOOST_TEST((outcome->code == Code::kOverloaded));
  BOOST_TEST((outcome->reason == Reason::kRateLimit));
  BOOST_TEST(outcome->text.contains("retry in"));
  const auto read = (*dialled)->query(StatusQuery{}, kPatienceMillis);
  BOOST_REQUIRE(!read.has_value());
  BOOST_TEST((read.error().code == Code::kOverloaded));
  BOOST_TEST(read.error().text.contains("limits.bytes_per_second"));
  // Whoever asks from within the process is not counted.
  const auto within = client_over(serving, all, all);
  BOOST_REQUIRE(within->write(incr(2), kPatienceMillis).has_value());
  BOOST_TEST(count_at(serving) == 2);
}

BOOST_AUTO_TEST_CASE(cursors_are_read_as_people_type_them) {
  const Serving serving;
  auto client = client_over(serving, all, all);
  const Epoch epoch = client->welcome().epoch;
  const Cursor seven{epoch, Revision(7)};
  for (const std::string& text : {std::string("7"), std::string("@7"), to_text(seven),
                                  to_hex(epoch.value()).substr(0, 6) + "@7"}) {
    const auto cursor = client->parse_cursor(text);
    BOOST_REQUIRE_MESSAGE(cursor.has_value(), text);
    BOOST_TEST((*cursor == seven));
  }
  const auto foreign = client->parse_cursor("00000000000000aa@3");
  BOOST_REQUIRE(foreign.has_value());
  BOOST_TEST((foreign->epoch == Epoch(0xaa)));
  for (const char* text : {"", "@", "x", "7x", "zz@7", "-1", "18446744073709551615",
                           "99999999999999999999", "00000000000000000@1"})
    BOOST_TEST(!client->parse_cursor(text).has_value(), text);
}

BOOST_AUTO_TEST_CASE(a_write_speaks_of_the_state_that_it_names_and_never_of_a_later_one) {
  const Serving serving;
  std::vector<Context> contexts;
  auto client = client_over(
      serving,
      [&](const Message& message) {
        if (const auto* submit = get_if<Submit>(&message))
          contexts.push_back(submit->mutations.at(0).context);
        return true;
      },
      all);
  const auto write = [&](const std::optional<Cursor>& seen) {
    const std::size_t before = contexts.size();
    BOOST_REQUIRE(client->write(incr(1), kPatienceMillis, seen).has_value());
    return contexts.at(before);
  };
  for (int i = 0; i < 3; ++i) write(std::nullopt);  // revisions 1 to 3
  const Epoch epoch = client->welcome().epoch;

  const Context earlier = write(Cursor{epoch, Revision(2)});
  BOOST_TEST(earlier.seen.value() == 2u);
  BOOST_TEST(earlier.own_through.empty());  // that state need not hold all that it wrote
  const Context newest = write(std::nullopt);
  BOOST_TEST(newest.seen.value() == 4u);
  BOOST_TEST(newest.own_through.size() == 1u);
  // What was never told can't have been seen.
  BOOST_TEST(write(Cursor{epoch, Revision(99)}).seen.value() == 5u);
  // Of another history the coordinator decides what it is worth.
  const Epoch foreign(epoch.value() + 1);
  const Context other = write(Cursor{foreign, Revision(2)});
  BOOST_TEST((other.epoch == foreign));
  BOOST_TEST(other.seen.value() == 2u);
}

BOOST_AUTO_TEST_CASE(a_pipelined_transfer_survives_lost_chunks_and_answers) {
  const Serving serving;
  std::map<std::size_t, int> counts;  // by the kind of message
  const auto loses_some = [&](const Message& message) {
    return !is_one_of<UploadRequest, UploadResult, ValueRequest, ValueResult>(message) ||
           ++counts[message.index()] % 11 != 4;
  };
  auto client = client_over(serving, loses_some, loses_some);
  std::string value;
  for (char fill = 'a'; fill < 'k'; ++fill) value.append(kValueChunkBytes + 1, fill);
  ValueSource pipe = source_of({ContentType::kBytes, value});
  pipe.rewind = nullptr;
  const Register stored = client->store_value(Key("k"), pipe, kPatienceMillis).value();

  std::string read;
  const ValueSink sink = [&](std::string_view bytes) {
    read += bytes;
    return to_status(client->query(GetQuery{{Key("other")}, {}}, kPatienceMillis));
  };
  BOOST_TEST(
      client->read_value(Key("k"), stub_of(&stored).value(), sink, kPatienceMillis).has_value());
  BOOST_TEST((read == value));
}
