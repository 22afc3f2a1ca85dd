#include "runtime/request_client.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "base/prng.h"
#include "io/local_names.h"
#include "io/random.h"
#include "io/system_clock.h"
#include "protocol/shape.h"
#include "protocol/time_to_live.h"
#include "runtime/conversation.h"
#include "runtime/message_port.h"

namespace waggle {
namespace {

// Version 0.1.0 announces no features. It would ignore a newer request, or part of it.
std::unexpected<Error> needs_upgrade(std::string_view feature) {
  return failed(Code::kUnsupported,
                fmt::format("the coordinator is too old for {}; upgrade it", feature));
}

constexpr std::int64_t kWorthWaitingMillis = 1'000;  // of a line that was left too early
// What is sent at the last moment could not be answered, and of a write nobody would know.
constexpr std::int64_t kQuestionMillisMin = 500;

bool is_hex(std::string_view text) {
  return std::ranges::all_of(
      text, [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f'); });
}

}  // namespace

struct RequestClient::Parts {
  Parts(std::unique_ptr<MessagePort> port, SwarmId the_swarm)
      : swarm(std::move(the_swarm)),
        random(random_seed()),
        incarnation(random.id<Incarnation>()),
        talk(std::move(port), hello()) {}

  SwarmId swarm;
  Prng random;
  SystemClock clock;
  Incarnation incarnation;  // of its writes; the first one names it as a claimant too
  Conversation talk;

  std::int64_t joining_millis = 0;  // what connecting took, until the first question
  Sealing sealing;
  RequestId last_presence_request;

  // As a writer.
  FenceToken fence;
  Seq last;           // answered for good
  Cursor known;       // the newest state that this client was told of: what its writes have seen
  Cursor refused_at;  // the head, when a write was refused for having heard of too little
  // The newest revision of the present epoch that it heard of, which tells that a write is new.
  [[nodiscard]] Revision heard_of() const {
    Revision newest = talk.welcome().head;
    for (const Cursor& one : {known, refused_at})
      if (one.epoch == talk.welcome().epoch) newest = std::max(newest, one.revision);
    return newest;
  }
  HlcClock hlc;
  std::int64_t clock_shift = 0;
  SessionId ephemeral_within;  // the session that counts the ephemeral writes
  std::uint64_t ephemeral_number = 0;

  [[nodiscard]] std::uint64_t next_ephemeral() {
    if (std::exchange(ephemeral_within, talk.session()) != talk.session()) ephemeral_number = 0;
    return ++ephemeral_number;
  }

  [[nodiscard]] std::int64_t left_of(std::int64_t millis) const {
    return std::max(millis - joining_millis, std::min(millis, kQuestionMillisMin));
  }
  // The deadline of a question.
  [[nodiscard]] Instant until(std::int64_t millis) {
    const Instant deadline = Conversation::in(left_of(millis));
    joining_millis = 0;
    return deadline;
  }
  // What was sent as this writer and not answered is left alone: its seq may be consumed.
  void renew_writer() {
    incarnation = random.id<Incarnation>();
    last = {};
  }
  [[nodiscard]] Hlc stamp() { return hlc.tick(clock.now().wall_millis + clock_shift); }
  void learn(const Cursor& at) {
    if (at.epoch == known.epoch) {
      known.revision = std::max(known.revision, at.revision);
    } else if (at.epoch == talk.welcome().epoch) {
      known = at;
    }
  }

  [[nodiscard]] Hello hello() {
    Hello hello;
    hello.swarm = swarm;
    hello.agent = AgentId(
        fmt::format("{}-{}{}", kClientPrefix, to_hex(random.next()), to_hex(random.next())));
    hello.role = Role::kClient;
    hello.user = local_user();
    hello.device = local_device();
    hello.incarnations = {incarnation};
    return hello;
  }
};

// ---- opening -----------------------------------------------------------------------------------

Result<std::unique_ptr<RequestClient>> RequestClient::dial(const std::string& coordinator,
                                                           const SwarmId& swarm,
                                                           std::int64_t timeout_millis,
                                                           const LinkKeysPtr& keys) {
  Result<std::unique_ptr<MessagePort>> port = dial_port(coordinator, keys);
  if (!port) return std::unexpected(std::move(port.error()));
  return over(std::move(*port), swarm, timeout_millis);
}

Result<std::unique_ptr<RequestClient>> RequestClient::over(std::unique_ptr<LocalPort> port,
                                                           const SwarmId& swarm,
                                                           std::int64_t timeout_millis) {
  return over(port_over(std::move(port)), swarm, timeout_millis);
}

Result<std::unique_ptr<RequestClient>> RequestClient::over(std::unique_ptr<MessagePort> port,
                                                           const SwarmId& swarm,
                                                           std::int64_t timeout_millis) {
  if (Status shape = check_swarm_id(swarm.value()); !shape)
    return std::unexpected(std::move(shape.error()));
  auto parts = std::make_unique<Parts>(std::move(port), swarm);
  const Instant began = monotonic_now();
  if (Status joined = parts->talk.join(Conversation::in(timeout_millis)); !joined)
    return std::unexpected(std::move(joined.error()));
  // Safety: what this client has seen is as old as its first welcome and what it was told in
  // answers. A later welcome may know of this client's own write, so a repetition that took its
  // head would look like a new write.
  parts->known = {parts->talk.welcome().epoch, parts->talk.welcome().head};
  parts->joining_millis = (monotonic_now() - began).count;
  return std::unique_ptr<RequestClient>(new RequestClient(std::move(parts)));
}

RequestClient::RequestClient(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
RequestClient::~RequestClient() = default;

const Welcome& RequestClient::welcome() const {
  return parts_->talk.welcome();
}
const Cursor& RequestClient::known() const {
  return parts_->known;
}
void RequestClient::learn(const Cursor& known) {
  parts_->learn(known);
}
std::int64_t RequestClient::left_of(std::int64_t timeout_millis) const {
  return parts_->left_of(timeout_millis);
}

// ---- questions ---------------------------------------------------------------------------------

namespace {

Status check_revision(std::string_view what, Revision revision) {
  if (revision.value() <= limits::kNumberMax) return {};
  return failed(Code::kRejected, fmt::format("{}: expected a revision of at most {}, got {}", what,
                                             limits::kNumberMax, revision.value()));
}

Status check_question(const Ask& ask) {
  if (const auto* get = std::get_if<GetQuery>(&ask)) {
    if (get->keys.size() > limits::kRoundKeys)
      return failed(Code::kRejected,
                    fmt::format("{} keys were requested; the limit per query is {}",
                                get->keys.size(), limits::kRoundKeys));
    for (const Key& key : get->keys)
      if (Status shape = check_key(key.value()); !shape) return shape;
    return check_revision("at least", get->at_least);
  } else if (const auto* list = std::get_if<ListQuery>(&ask)) {
    if (list->glob.size() > limits::kKeyBytes || !is_utf8(list->glob))
      return failed(Code::kRejected, fmt::format("the pattern: expected at most {} bytes of UTF-8",
                                                 limits::kKeyBytes));
    if (!list->after.empty())
      if (Status shape = check_key(list->after.value()); !shape) return shape;
    return check_revision("at least", list->at_least);
  }
  return {};
}

bool waits_for_revision(const Ask& ask) {
  const auto* get = std::get_if<GetQuery>(&ask);
  const auto* list = std::get_if<ListQuery>(&ask);
  return (get != nullptr && get->at_least) || (list != nullptr && list->at_least);
}

}  // namespace

Result<QueryResult> RequestClient::query(Ask ask, std::int64_t timeout_millis) {
  if (welcome().features == 0 && std::holds_alternative<SchedulesQuery>(ask))
    return needs_upgrade("schedules");
  if (Status shape = check_question(ask); !shape) return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  const RequestId id = p.random.id<RequestId>();
  std::optional<Result<QueryResult>> answer;
  Conversation::Asking asking;
  asking.request = id;
  asking.for_others = waits_for_revision(ask);
  asking.build = [&] { return Query{p.talk.session(), id, ask}; };
  asking.take = [&](const Message& message) {
    if (const auto* result = std::get_if<QueryResult>(&message); result && result->request == id) {
      answer = result->code == Code::kCommitted ? Result<QueryResult>(*result)
                                                : failed(result->code, result->text);
      if (result->code == Code::kCommitted) p.learn(result->at);
    } else if (const auto* error = std::get_if<ErrorReply>(&message);
               error && error->request == id) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  Status asked = p.talk.ask(asking, p.until(timeout_millis));
  if (answer && *answer) return p.sealing.open(std::move(**answer));
  if (answer) return std::move(*answer);
  if (asked.error().code == Code::kTimeout) return std::unexpected(p.talk.no_answer("the query"));
  return std::unexpected(std::move(asked.error()));
}

Result<std::optional<EphemeralRefusal>> RequestClient::write_ephemeral(
    EphemeralEntry entry, std::int64_t timeout_millis) {
  if (Status shape = check_key(entry.key.value()); !shape)
    return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  Result<std::optional<Register>> sealed = p.sealing.seal(entry.key, std::move(entry.value));
  if (!sealed) return std::unexpected(std::move(sealed.error()));
  entry.value = *std::move(sealed);
  std::optional<Result<std::optional<EphemeralRefusal>>> answer;
  SessionId within;
  std::uint64_t number = 0;
  Conversation::Asking asking;
  asking.request = RequestId();
  // Each session counts its own from 1; the same number again is the same write.
  asking.build = [&] {
    if (within != p.talk.session()) number = p.next_ephemeral();
    within = p.talk.session();
    return EphemeralWrite{p.talk.session(), number, {entry}};
  };
  asking.take = [&](const Message& message) {
    if (const auto* result = std::get_if<EphemeralResult>(&message);
        result && result->number == number) {
      answer = result->refused.empty() ? std::nullopt : std::optional(result->refused.front());
    } else if (const auto* error = std::get_if<ErrorReply>(&message); error && !error->request) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  Status asked = p.talk.ask(asking, p.until(timeout_millis));
  if (answer) return *std::move(answer);
  if (asked.error().code == Code::kTimeout) return std::unexpected(p.talk.no_answer("the write"));
  return std::unexpected(std::move(asked.error()));
}

void RequestClient::stop_when(std::function<bool()> stop) {
  parts_->talk.stop_when(std::move(stop));
}

void RequestClient::write_under(FenceToken fence) {
  parts_->fence = fence;
}

void RequestClient::seal_with(GroupKeysPtr keys) {
  parts_->sealing = Sealing(parts_->swarm, std::move(keys));
}

const Sealing& RequestClient::sealing() const {
  return parts_->sealing;
}

Result<ClaimResult> RequestClient::claim(ClaimRequest request, std::int64_t timeout_millis,
                                         const std::function<void(const ClaimResult&)>& waits) {
  Parts& p = *parts_;
  if (!request.request) request.request = p.random.id<RequestId>();
  const bool taking = request.verb == ClaimVerb::kTake;
  std::optional<Result<ClaimResult>> answer;
  std::uint32_t place = 0;
  Conversation::Asking asking;
  asking.request = request.request;
  asking.for_others = true;
  asking.build = [&] {
    request.session = p.talk.session();
    return request;
  };
  asking.take = [&](const Message& message) {
    if (const auto* result = std::get_if<ClaimResult>(&message);
        result && result->request == request.request) {
      if (result->place == 0) {
        answer = *result;
      } else if (std::exchange(place, result->place) != result->place && waits) {
        waits(*result);
      }
    } else if (const auto* error = std::get_if<ErrorReply>(&message);
               error && (!error->request || error->request == request.request)) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  const std::int64_t wait = taking ? std::min(request.wait_millis, limits::kClaimMillisMax) : 0;
  const Instant until = Conversation::in(wait);
  const auto left = [&] { return (until - Conversation::in(0)).count; };
  const auto wait_again = [&] {
    ClaimRequest again = request;
    again.wait_millis = std::max<std::int64_t>(left(), 1);
    return claim(std::move(again), timeout_millis, waits);
  };
  Status asked = p.talk.ask(asking, p.until(timeout_millis) + Millis{wait});
  if (!answer) {
    if (asked.error().code == Code::kTimeout)
      return std::unexpected(p.talk.no_answer("the claim request"));
    return std::unexpected(std::move(asked.error()));
  }
  // A sending in an earlier session may have ended the claim, and its answer was lost.
  if (*answer && (*answer)->reason == Reason::kStaleToken && asking.unheard > 0) {
    if (request.verb == ClaimVerb::kRelease) (*answer)->code = Code::kCommitted;
    if (request.verb == ClaimVerb::kHandover)
      return failed(Code::kUnknown,
                    "the handover may or may not have succeeded; check `waggle claim ls`: " +
                        (*answer)->text);
  }
  // It stood still and lost its place in line.
  if (taking && *answer && (*answer)->code == Code::kTimeout && left() > kWorthWaitingMillis)
    return wait_again();
  // What was granted in line is held for a short time only, until its holder shows that it lives.
  if (place > 0 && *answer && (*answer)->code == Code::kCommitted) {
    ClaimRequest confirm;
    confirm.verb = ClaimVerb::kRenew;
    confirm.pattern = (*answer)->pattern;
    confirm.token = (*answer)->token;
    Result<ClaimResult> confirmed = claim(std::move(confirm), timeout_millis);
    // This process stood still for longer than the grant lasts. Asked again, under the same number:
    // it may have been granted once more meanwhile.
    if (confirmed && confirmed->reason == Reason::kStaleToken && left() > 0) return wait_again();
    // What the grant says of a task is not said again.
    if (confirmed && confirmed->code == Code::kCommitted) confirmed->task = (*answer)->task;
    return confirmed;
  }
  return *std::move(answer);
}

namespace {

template <typename Answer, typename AdminRequest>
Result<Answer> administer(Conversation& talk, AdminRequest request, Instant deadline,
                          std::string_view what) {
  const RequestId id = request.request;
  std::optional<Result<Answer>> answer;
  Conversation::Asking asking;
  asking.request = id;
  asking.build = [&] {
    request.session = talk.session();
    return request;
  };
  asking.take = [&](const Message& message) {
    if (const auto* result = std::get_if<Answer>(&message); result && result->request == id) {
      answer = *result;
      if constexpr (requires { result->code; })
        if (result->code != Code::kCommitted) answer = failed(result->code, result->text);
    } else if (const auto* error = std::get_if<ErrorReply>(&message);
               error && error->request == id) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  Status asked = talk.ask(asking, deadline);
  if (answer) return std::move(*answer);
  if (asked.error().code == Code::kTimeout) return std::unexpected(talk.no_answer(what));
  return std::unexpected(std::move(asked.error()));
}

}  // namespace

Result<CompactResult> RequestClient::compact(Revision floor, std::int64_t timeout_millis) {
  if (Status shape = check_revision("floor", floor); !shape)
    return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  return administer<CompactResult>(p.talk, CompactRequest{{}, p.random.id<RequestId>(), floor},
                                   p.until(timeout_millis), "the compaction");
}

Result<DeleteSwarmResult> RequestClient::delete_swarm(bool force, std::int64_t timeout_millis) {
  if (welcome().features == 0) return needs_upgrade("deleting a swarm");
  Parts& p = *parts_;
  return administer<DeleteSwarmResult>(p.talk,
                                       DeleteSwarmRequest{{}, p.random.id<RequestId>(), force},
                                       p.until(timeout_millis), "the deletion");
}

Result<std::string> RequestClient::ask_presence(PresenceRequest request,
                                                std::int64_t timeout_millis) {
  Parts& p = *parts_;
  request.request = p.last_presence_request = p.last_presence_request.next();
  auto reply = administer<PresenceReply>(p.talk, std::move(request), p.until(timeout_millis),
                                         "the presence request");
  if (!reply) return std::unexpected(reply.error());
  return std::move(reply->payload);
}

Result<SyncReport> RequestClient::synchronise(const SyncRequest& request,
                                              std::int64_t timeout_millis) {
  if (welcome().features == 0 &&
      (request.dry_run || !std::ranges::all_of(request.keys, is_plain_key, &Key::value)))
    return needs_upgrade("globs and dry runs");
  if (request.keys.size() > limits::kRoundKeys)
    return failed(
        Code::kRejected,
        fmt::format("{} keys were requested; the limit per round is {}, so use a glob or --all",
                    request.keys.size(), limits::kRoundKeys));
  for (const Key& key : request.keys)
    if (Status shape = check_key(key.value()); !shape)
      return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  SyncRequest sent = request;
  sent.request = p.random.id<RequestId>();
  std::optional<Result<SyncReport>> answer;
  Conversation::Asking asking;
  asking.request = sent.request;
  asking.for_others = true;
  asking.build = [&] {
    sent.session = p.talk.session();
    return sent;
  };
  asking.take = [&](const Message& message) {
    if (const auto* report = std::get_if<SyncReport>(&message);
        report && report->request == sent.request) {
      answer = *report;
    } else if (const auto* error = std::get_if<ErrorReply>(&message);
               error && error->request == sent.request) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  Status asked = p.talk.ask(asking, Conversation::in(timeout_millis));
  if (answer) return std::move(*answer);
  if (asked.error().code == Code::kTimeout)
    return std::unexpected(p.talk.no_answer("the sync request"));
  return std::unexpected(std::move(asked.error()));
}

// ---- writing -----------------------------------------------------------------------------------

Result<Outcome> RequestClient::write(std::vector<Entry> entries, std::int64_t timeout_millis,
                                     const std::optional<Cursor>& seen) {
  if (welcome().features == 0 && std::ranges::any_of(entries, [](const Entry& entry) {
        return entry.metadata.contains(kTtlMetadata);
      }))
    return needs_upgrade("--ttl");
  if (Status shape = check_entries(entries); !shape)
    return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  Result<std::vector<Entry>> sealed = p.sealing.seal(std::move(entries));
  if (!sealed) return std::unexpected(std::move(sealed.error()));
  const Instant deadline = p.until(timeout_millis);
  Mutation mutation;
  mutation.incarnation = p.incarnation;
  mutation.seq = p.last.next();
  const bool earlier = seen && (seen->epoch != p.known.epoch || seen->revision < p.known.revision);
  const Cursor& speaks_of = earlier ? *seen : p.known;
  mutation.context.epoch = speaks_of.epoch;
  mutation.context.seen = speaks_of.revision;
  // An earlier state need not hold what this client wrote since.
  if (p.last && !earlier) mutation.context.own_through = {{p.incarnation, p.last}};
  mutation.hlc = p.stamp();
  mutation.entries = *std::move(sealed);
  mutation.fence = p.fence;

  std::optional<Outcome> answer;
  std::optional<Outcome> passing;  // the newest that consumed nothing
  std::optional<Error> refused;
  bool restamped = false;
  bool forgotten_once = false;
  Conversation::Asking asking;
  asking.build = [&] {
    // Safety: it does not change once the coordinator may have the write.
    if (asking.sendings == 0 && mutation.context.epoch == p.talk.welcome().epoch)
      mutation.context.heard = p.heard_of();
    Submit submit;
    submit.session = p.talk.session();
    submit.epoch = p.talk.welcome().epoch;
    if (mutation.seq > Seq(1))
      submit.confirmed = {{mutation.incarnation, Seq(mutation.seq.value() - 1)}};
    submit.mutations = {mutation};
    return submit;
  };
  const auto on_outcome = [&](const Outcome& outcome, Epoch epoch) {
    ++asking.answers;
    if (outcome.final() || outcome.code == Code::kDuplicate) {
      answer = outcome;
      p.last = mutation.seq;
      p.learn({epoch, outcome.revision});
      return Conversation::Heard::kAnswer;
    }
    if (outcome.code == Code::kStale && outcome.reason == Reason::kForeignEpoch)
      return Conversation::Heard::kJoinAgain;
    const bool forgotten = outcome.code == Code::kStale || outcome.code == Code::kUnknown;
    const bool only_refused = asking.answers == asking.sendings;
    if ((forgotten && only_refused && !std::exchange(forgotten_once, true)) ||
        outcome.code == Code::kGap) {
      // This writer was forgotten, and this write surely was not applied: go on as a new writer. An
      // earlier sending of it could have been applied and forgotten too; then it is unknown.
      p.refused_at = {epoch, outcome.revision};
      p.renew_writer();
      mutation.incarnation = p.incarnation;
      mutation.seq = Seq(1);
      asking.sendings = asking.answers = 0;
      return Conversation::Heard::kSendAgain;
    }
    if (outcome.code == Code::kOverloaded || outcome.code == Code::kUnavailable) {
      passing = outcome;
      if (outcome.retry_millis > 0) {
        asking.later_millis = outcome.retry_millis;
        asking.refused = Error{outcome.code, outcome.text};
        return Conversation::Heard::kSendLater;
      }
      if (outcome.reason != Reason::kClockAhead) return Conversation::Heard::kNothing;
      p.clock_shift =
          static_cast<std::int64_t>(outcome.coordinator_wall_millis) - p.clock.now().wall_millis;
      p.hlc = HlcClock();
      mutation.hlc = p.stamp();
      return std::exchange(restamped, true) ? Conversation::Heard::kNothing
                                            : Conversation::Heard::kSendAgain;
    }
    answer = outcome;
    answer->code = Code::kUnknown;
    p.renew_writer();
    return Conversation::Heard::kAnswer;
  };
  asking.take = [&](const Message& message) {
    if (const auto* error = std::get_if<ErrorReply>(&message);
        error && error->session == p.talk.session() && !error->request) {
      // With a time to come back it is said of many messages, and this write need not be of them.
      if (error->retry_millis == 0) ++asking.answers;
      if (error->code != Code::kOverloaded && error->code != Code::kUnavailable) {
        refused = Error{error->code, error->text};
        return Conversation::Heard::kAnswer;
      }
      passing = Outcome{};
      passing->code = error->code;
      passing->text = error->text;
      return Conversation::heard_later(message, asking);
    } else if (const auto* result = std::get_if<SubmitResult>(&message)) {
      for (const MutationResult& one : result->results)
        if (one.incarnation == mutation.incarnation && one.seq == mutation.seq)
          return on_outcome(one.outcome, result->epoch);
    }
    return Conversation::Heard::kNothing;
  };
  const Status asked = p.talk.ask(asking, deadline);
  if (refused) {
    // Safety: such an answer names no write. It may be to another sending, and this one be taken.
    p.renew_writer();
    return std::unexpected(std::move(*refused));
  }
  if (answer) return p.sealing.open(std::move(*answer));
  if (asking.sendings == 0) {
    if (asked.error().code != Code::kTimeout) return std::unexpected(asked.error());
    return failed(Code::kTimeout, fmt::format("{} could not be reached in time; the write was not "
                                              "sent",
                                              p.talk.name()));
  }
  // Safety: a refusal is of one sending; another one may be on its way and be taken.
  if (passing && asking.answers == asking.sendings) return std::move(*passing);
  p.renew_writer();  // this seq may be consumed
  return failed(
      Code::kTimeout,
      fmt::format("unknown: the write was sent to {} and not answered {}; it may or "
                  "may not be applied, so read before you write it again",
                  p.talk.name(), p.talk.ended() ? "(" + p.talk.ended()->text + ")" : "in time"));
}

// ---- deltas ------------------------------------------------------------------------------------

Result<RequestClient::Delta> RequestClient::delta(const Cursor& since, const std::string& prefix,
                                                  bool or_snapshot, std::int64_t timeout_millis) {
  if (prefix.size() > limits::kKeyBytes || !is_utf8(prefix))
    return failed(Code::kRejected,
                  fmt::format("the prefix: expected at most {} bytes of UTF-8", limits::kKeyBytes));
  if (since.revision.value() > limits::kNumberMax)
    return failed(Code::kRejected, fmt::format("revision {} is too large", since.revision.value()));
  Parts& p = *parts_;
  const Instant deadline = p.until(timeout_millis);
  Delta delta;
  delta.from = since;
  // From nothing is a snapshot too: deletions before it mean nothing to its reader.
  bool snapshot = !since.revision;
  Cursor at = snapshot ? Cursor{p.talk.welcome().epoch, {}} : since;
  Revision base = snapshot ? p.talk.welcome().head : Revision{};
  std::map<Key, RecordPtr> latest;
  while (true) {
    const RequestId id = p.random.id<RequestId>();
    std::optional<Result<DeltaChunk>> answer;
    Conversation::Asking asking;
    asking.request = id;
    asking.build = [&] {
      DeltaRequest request;
      request.session = p.talk.session();
      request.request = id;
      request.cursor = at;
      request.base = base;
      request.prefix = prefix;
      request.compact = true;
      return request;
    };
    asking.take = [&](const Message& message) {
      if (const auto* chunk = std::get_if<DeltaChunk>(&message); chunk && chunk->request == id) {
        answer = *chunk;
      } else if (const auto* error = std::get_if<ErrorReply>(&message);
                 error && error->request == id) {
        answer = failed(error->code, error->text);
      }
      return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
    };
    if (Status asked = p.talk.ask(asking, deadline); !asked) {
      if (asked.error().code == Code::kTimeout)
        return std::unexpected(p.talk.no_answer("the delta request"));
      return std::unexpected(std::move(asked.error()));
    }
    if (!*answer) return std::unexpected(std::move(answer->error()));
    const DeltaChunk& chunk = **answer;
    const bool moved_on = at.revision && chunk.epoch != at.epoch && !latest.empty();
    if (chunk.reset || moved_on) {
      latest.clear();
      delta.text = chunk.text;
      if (!or_snapshot && !snapshot) {
        delta.reset = true;
        delta.to = {chunk.epoch, chunk.head};
        return delta;
      }
      snapshot = true;
      at = {chunk.epoch, {}};
      base = chunk.head;
      continue;
    }
    for (const Change& change : chunk.changes) {
      // A client holds nothing, and said so.
      if (change.delta)
        return failed(Code::kInternal,
                      fmt::format("the coordinator sent a delta for '{}' without its base version",
                                  change.key.value()));
      if (snapshot && !change.record->live()) {
        latest.erase(change.key);
      } else {
        latest.insert_or_assign(change.key, change.record);
      }
    }
    at = {chunk.epoch, chunk.to};
    if (chunk.complete) break;
  }
  delta.to = at;
  delta.snapshot = snapshot;
  p.learn(at);
  for (auto& [key, record] : latest) {
    delta.bytes += wire_size(key, *record);
    delta.changes.push_back({key, std::move(record)});
  }
  delta.changes = p.sealing.open(std::move(delta.changes));
  // In the order of the commits, and of the keys within one.
  std::ranges::stable_sort(delta.changes, {},
                           [](const Change& change) { return change.record->version; });
  return delta;
}

Result<Cursor> RequestClient::parse_cursor(const std::string& text) const {
  const Welcome& welcome = parts_->talk.welcome();
  const std::size_t at = text.find('@');
  const std::string epoch = at == std::string::npos ? std::string() : text.substr(0, at);
  const std::string revision = at == std::string::npos ? text : text.substr(at + 1);
  const auto refuse = [&](std::string_view why) {
    return failed(Code::kRejected,
                  fmt::format("'{}' is not a cursor: {}; expected EPOCH@REVISION (the epoch may be "
                              "shortened) or a REVISION of the current epoch, such as {}",
                              text, why, to_text(Cursor{welcome.epoch, welcome.head})));
  };
  Cursor cursor;
  cursor.epoch = welcome.epoch;
  std::uint64_t number = 0;
  const auto [end, error] =
      std::from_chars(revision.data(), revision.data() + revision.size(), number);
  if (error != std::errc() || end != revision.data() + revision.size())
    return refuse("the revision is not a number");
  if (number > limits::kNumberMax) return refuse("the revision is too large");
  cursor.revision = Revision(number);
  if (epoch.empty()) return cursor;
  if (epoch.size() > 16 || !is_hex(epoch))
    return refuse("an epoch has at most 16 digits of 0-9 and a-f");
  std::vector<Epoch> found;
  const auto consider = [&](Epoch one) {
    if (to_hex(one.value()).starts_with(epoch) && std::ranges::find(found, one) == found.end())
      found.push_back(one);
  };
  consider(welcome.epoch);
  for (const EpochEnd& end_of : welcome.lineage) consider(end_of.epoch);
  if (found.size() > 1) return refuse("the epoch prefix is ambiguous");
  if (found.size() == 1) {
    cursor.epoch = found.front();
  } else if (epoch.size() == 16) {
    // Of another coordinator or a lost history: the answer to it will be a reset.
    std::uint64_t foreign = 0;
    std::from_chars(epoch.data(), epoch.data() + epoch.size(), foreign, 16);
    cursor.epoch = Epoch(foreign);
  } else {
    return refuse("no epoch of this coordinator has that prefix");
  }
  return cursor;
}

Status RequestClient::check_known(const Cursor& cursor) const {
  const Welcome& welcome = parts_->talk.welcome();
  Revision last = parts_->heard_of();
  bool known = cursor.epoch == welcome.epoch;
  for (const EpochEnd& end_of : welcome.lineage) {
    if (end_of.epoch != cursor.epoch) continue;
    known = true;
    last = end_of.last;
  }
  if (!known)
    return failed(Code::kStale, fmt::format("epoch {} is not known to this coordinator",
                                            to_hex(cursor.epoch.value())));
  if (cursor.revision > last)
    return failed(Code::kStale,
                  fmt::format("revision {} is beyond {}, the last revision of its epoch",
                              cursor.revision.value(), last.value()));
  return {};
}

}  // namespace waggle
