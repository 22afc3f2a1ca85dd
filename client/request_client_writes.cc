// RequestClient: durable and ephemeral writes.

#include <algorithm>
#include <optional>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "client/request_client_parts.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/writes.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"
#include "protocol/writes/signature.h"
#include "resolver/returned_value.h"

namespace waggle {

Mutation RequestClient::Parts::next_mutation(std::vector<Entry> entries,
                                             const std::optional<Cursor>& seen) {
  Mutation mutation;
  mutation.incarnation = incarnation;
  mutation.seq = last.next();
  const bool earlier = seen && (seen->epoch != known.epoch || seen->revision < known.revision);
  const Cursor& speaks_of = earlier ? *seen : known;
  mutation.context.epoch = speaks_of.epoch;
  mutation.context.seen = speaks_of.revision;
  // An earlier state need not hold what this client wrote since.
  if (last && !earlier) mutation.context.own_through = {{incarnation, last}};
  mutation.hlc = stamp();
  mutation.entries = std::move(entries);
  for (const auto& [hash, began] : std::exchange(uploads_began, {}))
    for (const Entry& entry : mutation.entries)
      if (const std::optional<Stub> stub = stub_of(entry.op); stub && stub->hash == hash)
        mutation.hlc = std::min(mutation.hlc, began);
  mutation.fence = fence;
  mutation.attempt = task_attempt;
  return mutation;
}

Submit RequestClient::Parts::submit(std::vector<Mutation> mutations) const {
  if (signing_key)
    for (Mutation& mutation : mutations)
      sign_puts([&](std::string_view bytes) { return signing_key->sign(bytes); }, swarm, signer,
                mutation);
  Submit message;
  message.session = talk.session();
  message.epoch = talk.welcome().epoch;
  if (const Mutation& first = mutations.front(); first.seq > Seq(1))
    message.confirmed = {{first.incarnation, Seq(first.seq.value() - 1)}};
  message.mutations = std::move(mutations);
  return message;
}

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
  Mutation mutation = p.next_mutation(*std::move(sealed), seen);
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
    return p.submit({mutation});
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

// write() deals with every obstacle, so it takes the entry at which a batch has stopped. That entry
// keeps its sequence number, so it applies once even if the batch was sent twice.
Status RequestClient::write_each(std::span<const Entry> entries, std::int64_t timeout_millis,
                                 const std::function<void(const Entry&, const Outcome&)>& take) {
  const auto give_up = [this](Error error) {
    parts_->renew_writer();
    return std::unexpected(std::move(error));
  };
  while (!entries.empty()) {
    const Result<Outcome> first = write({entries.front()}, timeout_millis);
    if (!first) return give_up(first.error());
    if (!first->final() && first->code != Code::kDuplicate)
      return give_up({first->code, first->text});
    take(entries.front(), *first);
    entries = entries.subspan(1);
    const Result<std::vector<Outcome>> outcomes = write_together(entries, timeout_millis);
    if (!outcomes) return give_up(outcomes.error());
    for (const auto& [entry, outcome] : std::views::zip(entries, *outcomes)) take(entry, outcome);
    entries = entries.subspan(outcomes->size());
  }
  return {};
}

Result<std::vector<Outcome>> RequestClient::write_together(std::span<const Entry> entries,
                                                           std::int64_t timeout_millis) {
  Parts& p = *parts_;
  std::vector<Mutation> mutations;
  std::size_t bytes = 0;
  for (const Entry& entry : entries | std::views::take(limits::kWindow / 2)) {
    if (is_large_put(entry.op) || !check_entries({entry})) break;
    Result<std::vector<Entry>> sealed = p.sealing.seal({entry});
    if (!sealed) break;
    Mutation mutation = p.next_mutation(*std::move(sealed), std::nullopt);
    mutation.seq = Seq(mutation.seq.value() + mutations.size());
    mutation.context.heard = p.heard_of();
    bytes += wire_size(mutation);
    if (bytes > limits::kGroupBytes) break;
    mutations.push_back(std::move(mutation));
  }
  std::vector<Outcome> outcomes;
  if (mutations.empty()) return outcomes;
  Conversation::Asking asking;
  asking.build = [&] {
    return p.submit({mutations.begin() + std::ssize(outcomes), mutations.end()});
  };
  asking.take = [&](const Message& message) {
    const auto* reply = get_if<SubmitResult>(&message);
    if (reply == nullptr) return Conversation::heard_later(message, asking);
    std::vector<MutationResult> results;
    for (const MutationResult& run : reply->results) expand_run(run, results);
    for (MutationResult& result : results) {
      if (result.incarnation != p.incarnation || result.seq != p.last.next()) continue;
      if (!result.outcome.final() && result.outcome.code != Code::kDuplicate)
        return Conversation::Heard::kAnswer;
      p.last = result.seq;
      p.learn({reply->epoch, result.outcome.revision});
      outcomes.push_back(p.sealing.open(std::move(result.outcome)));
      if (outcomes.size() == mutations.size()) return Conversation::Heard::kAnswer;
    }
    return Conversation::Heard::kNothing;
  };
  if (!p.talk.ask(asking, p.until(timeout_millis)))
    return failed(Code::kTimeout,
                  fmt::format("unknown: {} writes were sent to {} and not answered; "
                              "they may or may not be applied",
                              mutations.size(), p.talk.name()));
  return outcomes;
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
