#include "client/conversation.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "base/clock_offset.h"
#include "base/patience.h"
#include "protocol/messages/claims.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/addresses/host_names.h"
#include "runtime/io/polling/fiber.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr std::int64_t kResendMillis = 250;
constexpr std::int64_t kResendMillisMax = 2'000;
// In timeouts. On a slow link, reconnecting after a cut takes longer than one.
constexpr std::int64_t kTransferPatience = 3;
constexpr std::int64_t kStopMillis = 100;

}  // namespace

Conversation::Conversation(std::unique_ptr<MessagePort> port, Hello hello)
    : port_(std::move(port)), hello_(std::move(hello)) {}

Conversation::~Conversation() {
  if (session_) static_cast<void>(port_->send(Bye{session_}));
}

void Conversation::follow_transfers(TransferOptions options, Millis timeout) {
  silence_max_ = options.timeout_measures_silence ? timeout : Millis{};
  on_progress_ = std::move(options.on_progress);
}

bool Conversation::note_transfer(Instant& deadline) {
  const std::optional<SlowTransfer> transfer = port_->take_transfer();
  if (!transfer) return false;
  if (measures_silence()) deadline = std::max(deadline, in(kTransferPatience * silence_max_.count));
  if (on_progress_) {
    on_progress_(transfer->received, transfer->total);
    progress_reported_ = true;
  }
  return true;
}

Instant Conversation::in(std::int64_t millis) {
  return monotonic_now() + Millis{std::max<std::int64_t>(millis, 0)};
}

Result<MessagePtr> Conversation::next(Instant until) {
  // A fiber is interrupted when it should stop, so it need not wake up to look.
  if (polls_stop_ && Fiber::current() == nullptr) until = std::min(until, in(kStopMillis));
  const Millis left = until - monotonic_now();
  Result<MessagePtr> message =
      port_->receive(std::chrono::milliseconds(std::max<std::int64_t>(left.count, 0)));
  if (const auto* notice = get_if<ClaimResult>(message ? message->get() : nullptr);
      notice != nullptr && !notice->request)
    revoked_ = {notice->token, notice->text};
  if (!message || *message == nullptr) return message;
  for (const std::weak_ptr<Ahead>& one : ahead_)
    if (const auto sent = one.lock(); sent && request_of(sent->request) == request_of(**message))
      sent->answer = *message;
  return message;
}

std::shared_ptr<Conversation::Ahead> Conversation::send_ahead(Message request) {
  auto ahead = std::make_shared<Ahead>(Ahead{std::move(request), monotonic_now()});
  if (session_ && port_->send(ahead->request)) ahead->sent_in = session_;
  std::erase_if(ahead_, [](const std::weak_ptr<Ahead>& one) { return one.expired(); });
  ahead_.push_back(ahead);
  return ahead;
}

void Conversation::withdraw_if_stopped(RequestId request) {
  if (session_ && stop_ && stop_()) static_cast<void>(port_->send(Withdraw{session_, request}));
}

// Any other message is late, or is sent again in answer to the next question.
std::optional<std::string> Conversation::revocation(FenceToken token) {
  for (Result<MessagePtr> message = next(in(0)); message && *message; message = next(in(0))) {
    const auto* fenced = get_if<Fenced>(message->get());
    if (fenced == nullptr || fenced->session != session_) continue;
    session_ = {};
    ended_ = Error{Code::kDenied, fenced->text};
  }
  return token && revoked_.first == token ? std::optional(revoked_.second) : std::nullopt;
}

bool Conversation::shut_out(const Error& error) {
  if (error.code != Code::kDenied) return false;
  ended_ = error;
  return true;
}

Status Conversation::join(Instant deadline) {
  std::int64_t delay = kResendMillis;
  std::optional<Error> refused;
  const Instant latest = deadline + silence_max_;
  const Instant asked = monotonic_now();
  while (true) {
    const Status sent = port_->send(hello_);
    if (!sent && sent.error().code == Code::kRejected) return sent;
    Instant again = std::min(deadline, in(delay));
    delay = std::min(delay * 2, kResendMillisMax);
    while (monotonic_now() < again) {
      if (port_->closed())
        return failed(Code::kUnavailable, fmt::format("{} is shut down", port_->name()));
      if (stop_ && stop_()) return failed(Code::kUnavailable, "interrupted");
      Result<MessagePtr> message =
          next(measures_silence() ? std::min(again, in(kStopMillis)) : again);
      // The handshake takes several round trips.
      if (measures_silence() && !refused && port_->busy())
        deadline = std::clamp(in(silence_max_.count), deadline, latest);
      if (!message) {
        if (message.error().code == Code::kUnsupported || shut_out(message.error()))
          return std::unexpected(std::move(message.error()));
        if (message.error().code == Code::kUnavailable) refused = std::move(message.error());
        continue;
      }
      if (*message == nullptr) continue;
      if (const auto* answer = get_if<Welcome>(message->get())) {
        welcome_ = *answer;
        clock_offset_ =
            waggle::clock_offset(clock_offset_, answer->wall_millis, asked, SystemClock().now());
        session_ = answer->session;
        return {};
      }
      if (const auto* refusal = get_if<Refused>(message->get())) {
        refused = Error{refusal->code, refusal->text};
        if (refusal->retry_millis <= 0) return std::unexpected(*refused);
        again = std::min(deadline, in(refusal->retry_millis));
        if (refusal->owner.empty()) continue;
        refused->text = fmt::format(
            "the swarm's owner at {} does not answer; `waggle cluster status` shows whether it "
            "waits for the database or its port is unreachable",
            refusal->owner);
        delay = kResendMillis;
        break;
      }
    }
    if (monotonic_now() >= deadline) break;
  }
  if (refused) return std::unexpected(*refused);
  const Result<std::vector<Endpoint>> dialled = parse_dial_list(port_->name());
  if (!dialled) return failed(Code::kUnavailable, "the coordinator does not answer; retry later");
  std::string why = why_silent(dialled->front());
  if (port_->connected())
    why = "a server there accepts connections but does not reply; see its log, or raise --timeout";
  return failed(Code::kUnavailable,
                fmt::format("no coordinator answers at {}{}", port_->name(),
                            why.empty() ? "; start one with `waggle serve`, check --coordinator, "
                                          "or raise --timeout"
                                        : ": " + why));
}

Error Conversation::no_answer(std::string_view to) const {
  return {Code::kTimeout, fmt::format("{} did not answer {} in time{}{}", port_->name(), to,
                                      outage_.empty() ? "" : ": ", outage_)};
}

Conversation::Heard Conversation::heard_later(const Message& message, Asking& asking) {
  const auto* error = get_if<ErrorReply>(&message);
  if (error == nullptr || error->request != asking.request.value_or(RequestId()) ||
      error->code != Code::kOverloaded || error->retry_millis <= 0)
    return Heard::kNothing;
  asking.later_millis = error->retry_millis;
  asking.refused = Error{error->code, error->text};
  return Heard::kSendLater;
}

Status Conversation::ask(Asking& asking, Instant deadline) {
  Status answered = repeat_until_answered(asking, deadline);
  if (std::exchange(progress_reported_, false)) on_progress_(0, 0);
  return answered;
}

Status Conversation::repeat_until_answered(Asking& asking, Instant deadline) {
  if (ended_) return std::unexpected(*ended_);
  // One that was lost is asked again while there is time for its answer.
  const auto half_of_the_rest = [&] { return (deadline - monotonic_now()).count / 2; };
  std::int64_t delay = kResendMillis;
  if (!asking.for_others)
    delay = std::max(delay, std::min(patience_after(answer_took_, {}).count, half_of_the_rest()));
  Instant waits_since = Instant::never();
  SessionId asked_in;  // the session of the newest sending
  SessionId replaced;  // a session that had one sending without an answer when a later one came
  while (true) {
    if (!session_) {
      if (Status joined = join(deadline); !joined) return joined;
      waits_since = Instant::never();
    }
    // Sent without time for its answer, a write that is refused now would be unknown.
    const bool refused =
        !asking.request && asking.sendings > 0 && asking.answers == asking.sendings;
    if (refused && in(kResendMillis) > deadline) return failed(Code::kTimeout, {});
    if (std::exchange(asked_in, session_) != session_) {
      asking.unheard = asking.sendings - asking.answers;
      if (asking.millis_per_session) deadline = in(asking.millis_per_session());
    }
    if (asking.one_session && asking.unheard > 0)
      return failed(Code::kUnknown, "the connection was lost; the update may have been applied");
    const Status sent =
        std::exchange(asking.sent_in, {}) == session_ ? Status() : port_->send(asking.build());
    if (sent) {
      ++asking.sendings;
      waits_since = std::min(waits_since, monotonic_now());
    } else if (sent.error().code == Code::kRejected) {
      return sent;
    }
    const std::int64_t delay_max =
        sent && !asking.for_others ? kPatienceMax.count : kResendMillisMax;
    Instant again = std::min(deadline, in(std::min(delay, delay_max)));
    delay = std::min(delay * 2, delay_max);
    Instant usual_repeat = Instant::never();  // set once the question is queued
    const Instant spared_until = in(std::min(half_of_the_rest(), kPatienceMax.count));
    while (session_ && monotonic_now() < again) {
      if (port_->closed())
        return failed(Code::kUnavailable, fmt::format("{} is shut down", port_->name()));
      if (stop_ && stop_()) return failed(Code::kUnavailable, "interrupted");
      Result<MessagePtr> message = next(again);
      if (!message && shut_out(message.error()))  // it connected anew
        return std::unexpected(*ended_);
      // A coordinator of another protocol has taken its place, as joining again will report.
      if (!message && message.error().code == Code::kUnsupported) session_ = {};
      if (!message) continue;
      if (*message == nullptr) {
        const bool slow = note_transfer(deadline);
        if (port_->take_connection_change() || slow) again = std::min(again, usual_repeat);
        if (slow) {
          delay = kResendMillis;
          // A request that waits for others is repeated to keep its place.
          if (!asking.for_others) again = std::min(deadline, in(kResendMillisMax));
        }
        // Nothing is lost yet, and a first question has no earlier answer to go by.
        if (sent && port_->busy())
          again = std::max(again, std::min(spared_until, in(kResendMillis)));
        continue;
      }
      if (const auto* gone = get_if<NoSession>(message->get())) {
        // Messages come in order, so a session that is gone did not take the only sending that has
        // no answer.
        if (replaced && gone->session == replaced) {
          replaced = {};
          if (asking.sendings > asking.answers) --asking.sendings;
          if (asking.unheard > 0) --asking.unheard;
        }
        if (gone->session != session_) continue;
        session_ = {};
        if (asking.sendings == asking.answers + 1) --asking.sendings;
      } else if (const auto* refusal = get_if<Refused>(message->get())) {
        // Unlike after NoSession, `sendings` stands: the previous owner may have committed them.
        if (!refusal->owner.empty()) session_ = {};
        outage_ = refusal->owner.empty() ? refusal->text : std::string();
      } else if (const auto* fenced = get_if<Fenced>(message->get())) {
        if (fenced->session != session_) continue;
        session_ = {};
        ended_ = Error{Code::kDenied, fenced->text};
        return std::unexpected(*ended_);
      } else if (const auto* later = get_if<Welcome>(message->get())) {
        // The answer to a hello that was sent twice: the later session holds.
        if (asking.sendings == asking.answers + 1) replaced = session_;
        welcome_ = *later;
        session_ = later->session;
        again = monotonic_now();
      } else {
        Heard meant = asking.request ? heard_later(**message, asking) : Heard::kNothing;
        if (meant == Heard::kNothing) meant = asking.take(**message);
        switch (meant) {
          case Heard::kNothing:
            break;
          case Heard::kAnswer:
            outage_.clear();
            if (!asking.for_others && waits_since != Instant::never())
              answer_took_ = monotonic_now() - waits_since;
            return {};
          case Heard::kSendAgain:
            again = monotonic_now();
            break;
          case Heard::kSendLater:
            waits_since = Instant::never();
            again = in(asking.later_millis);
            if (again < deadline) break;
            if (asking.request || asking.answers == asking.sendings)
              return std::unexpected(asking.refused);
            again = deadline;  // another sending of the write may be taken yet
            break;
          case Heard::kQueued:
            usual_repeat = std::min(usual_repeat, again);
            again = std::max(again, std::min(deadline, in(asking.later_millis)));
            break;
          case Heard::kJoinAgain:
            session_ = {};
            break;
        }
      }
    }
    if (monotonic_now() >= deadline) return failed(Code::kTimeout, {});
  }
}

}  // namespace waggle
