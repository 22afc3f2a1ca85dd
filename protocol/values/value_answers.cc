#include "protocol/values/value_answers.h"

#include <algorithm>
#include <utility>

#include "protocol/all_messages.h"
#include "protocol/values/detached.h"

namespace waggle {
namespace {

bool has_stubs(const ParkedConflict& conflict) {
  return std::ranges::any_of(conflict.sides, [](const ConflictSide& side) {
    return side.value && side.value->content == ContentType::kDetached;
  });
}

class ValueFiller {
 public:
  ValueFiller(const SwarmId& swarm, const ReadChunk& read) : swarm_(swarm), read_(read) {}

  Status fill(std::vector<Change>& changes) const {
    for (Change& change : changes)
      if (Status filled = attach(change, load_); !filled) return filled;
    return {};
  }

  Status fill(QueryResult& result) const {
    for (ParkedConflict& conflict : result.conflicts) {
      for (ConflictSide& side : conflict.sides) {
        if (!side.value) continue;
        if (Status filled = attach(conflict.key, *side.value, load_); !filled) return filled;
      }
    }
    return fill(result.changes);
  }

  // The outcome itself is final, so it must arrive even without the current value.
  void fill(Outcome& outcome) const {
    Change current{outcome.key, outcome.committed};
    outcome.committed = attach(current, load_) ? current.record : nullptr;
  }

  Status fill(ClaimResult& grant) const {
    const Status filled = grant.task ? attach(Key(grant.pattern), *grant.task, load_) : Status();
    return filled ? attach_results(grant, load_, /*only_included=*/true) : filled;
  }

  Result<ValueResult> answer(const ValueRequest& request) const {
    ValueResult result{request.session, request.request};
    std::size_t bytes = 0;
    for (const auto& [key, stub, index] : request.chunks) {
      Result<std::string> chunk = read_({swarm_, key, stub.id, index});
      if (!chunk) return std::unexpected(std::move(chunk.error()));
      // The request was charged against the rate limit by the size that it stated.
      if (chunk->size() > (stub.large() ? kValueChunkBytes : stub.size))
        return std::unexpected(value_is_gone(key));
      bytes += chunk->size();
      result.chunks.push_back(*std::move(chunk));
      if (bytes >= kValueResultBytes) break;
    }
    return result;
  }

 private:
  const SwarmId& swarm_;
  const ReadChunk& read_;
  const LoadPart load_ = [this](const Key& key, const Stub& stub) {
    return read_({swarm_, key, stub.id, 0});
  };
};

}  // namespace

bool needs_values(const Message& message, bool holds_stubs) {
  if (const auto* result = get_if<SubmitResult>(&message))
    return std::ranges::any_of(result->results, [](const MutationResult& one) {
      const Outcome& outcome = one.outcome;
      return !stubs_in(outcome.key.value(), register_in(outcome.committed.get())).empty();
    });
  if (const auto* result = get_if<QueryResult>(&message))
    return has_stubs(result->changes) ||
           std::ranges::any_of(result->conflicts, [](const auto& one) { return has_stubs(one); });
  if (const auto* grant = get_if<ClaimResult>(&message))
    return !grant->detached_results.empty() ||
           (grant->task && !stubs_in(grant->pattern, &*grant->task).empty());
  if (holds_stubs) return false;
  if (const auto* chunk = get_if<DeltaChunk>(&message)) return has_stubs(chunk->changes);
  const auto* update = get_if<SubscriptionUpdate>(&message);
  return update != nullptr && has_stubs(update->changes);
}

Message with_values(Message message, const SwarmId& swarm, const ReadChunk& read) {
  const ValueFiller filler(swarm, read);
  Status filled;
  if (const auto* request = get_if<ValueRequest>(&message)) {
    Result<ValueResult> result = filler.answer(*request);
    if (result) return *std::move(result);
    filled = std::unexpected(std::move(result.error()));
  } else if (auto* outcomes = get_if<SubmitResult>(&message)) {
    for (MutationResult& one : outcomes->results) filler.fill(one.outcome);
  } else if (auto* result = get_if<QueryResult>(&message)) {
    filled = filler.fill(*result);
  } else if (auto* grant = get_if<ClaimResult>(&message)) {
    filled = filler.fill(*grant);
  } else if (auto* chunk = get_if<DeltaChunk>(&message)) {
    filled = filler.fill(chunk->changes);
  } else if (auto* update = get_if<SubscriptionUpdate>(&message)) {
    // No request would get the error. The reader joins again, and gets it when it subscribes.
    if (!filler.fill(update->changes)) return NoSession{session_of(message)};
  }
  if (filled) return message;
  return ErrorReply{session_of(message), request_of(message), filled.error().code,
                    std::move(filled.error().text)};
}

}  // namespace waggle
