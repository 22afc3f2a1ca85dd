// RequestClient: durable and ephemeral writes.

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "client/request_client_parts.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/writes.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"
#include "protocol/writes/signature.h"
#include "resolver/returned_value.h"

namespace waggle {

Result<Outcome> RequestClient::write(std::vector<Entry> entries, std::int64_t timeout_millis,
                                     const std::optional<Cursor>& seen, MutationKind kind) {
  if (Status stored = store_large_values(entries, timeout_millis); !stored)
    return std::unexpected(std::move(stored.error()));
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
  for (const auto& [hash, began] : std::exchange(p.uploads_began, {}))
    for (const Entry& entry : mutation.entries)
      if (const std::optional<Stub> stub = stub_of(entry.op); stub && stub->hash == hash)
        mutation.hlc = std::min(mutation.hlc, began);
  mutation.fence = p.fence;
  mutation.attempt = p.task_attempt;
  mutation.kind = kind;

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
    if (p.signing_key)
      sign_puts([&](std::string_view bytes) { return p.signing_key->sign(bytes); }, p.swarm,
                p.signer, mutation);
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
      p.talk.set_clock_offset(static_cast<std::int64_t>(outcome.coordinator_wall_millis) -
                              p.clock.now().wall_millis);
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
    if (const auto* error = get_if<ErrorReply>(&message);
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
    } else if (const auto* result = get_if<SubmitResult>(&message)) {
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
  if (answer && report_partial_loss(*answer))
    answer->returned = returned_value(mutation.entries, answer->key);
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
    if (const auto* result = get_if<EphemeralResult>(&message);
        result && result->number == number) {
      answer = result->refused.empty() ? std::nullopt : std::optional(result->refused.front());
    } else if (const auto* error = get_if<ErrorReply>(&message); error && !error->request) {
      answer = failed(error->code, error->text);
    }
    return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
  };
  Status asked = p.talk.ask(asking, p.until(timeout_millis));
  if (answer) return *std::move(answer);
  if (asked.error().code == Code::kTimeout) return std::unexpected(p.talk.no_answer("the write"));
  return std::unexpected(std::move(asked.error()));
}

}  // namespace waggle
