#include "protocol/value_answers.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "protocol/all_messages.h"
#include "protocol/detached.h"

namespace waggle {
namespace {

bool has_stubs(const ParkedConflict& conflict) {
  return std::ranges::any_of(conflict.sides, [](const ConflictSide& side) {
    return side.value && side.value->content == ContentType::kDetached;
  });
}

class ValueFiller {
 public:
  ValueFiller(const SwarmId& swarm, std::uint64_t features, const ReadChunk& read)
      : swarm_(swarm), takes_stubs_((features & kFeatureDetachedValues) != 0), read_(read) {}

  Status fill(std::vector<Change>& changes) const {
    for (Change& change : changes)
      if (Status filled = fill(change); !filled) return filled;
    return {};
  }

  Status fill(QueryResult& result) const {
    for (ParkedConflict& conflict : result.conflicts) {
      for (ConflictSide& side : conflict.sides) {
        if (!side.value) continue;
        Status filled = check_size(conflict.key, &*side.value);
        if (filled) filled = attach(conflict.key, *side.value, load_);
        if (!filled) return filled;
      }
    }
    return fill(result.changes);
  }

  // The outcome itself is final, so it must arrive even without the current value.
  void fill(Outcome& outcome) const {
    Change current{outcome.key, outcome.committed};
    outcome.committed = fill(current) ? current.record : nullptr;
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
  Status fill(Change& change) const {
    const Status fits = check_size(change.key, register_in(change.record.get()));
    return fits ? attach(change, load_) : fits;
  }

  Status check_size(const Key& key, const Register* value) const {
    const std::optional<Stub> stub = stub_of(value);
    if (takes_stubs_ || !stub || !stub->large()) return {};
    return failed(Code::kUnsupported,
                  fmt::format("this client is too old to read '{}', which holds a value of more "
                              "than 1 MiB; upgrade it",
                              key.value()));
  }

  const SwarmId& swarm_;
  const bool takes_stubs_;
  const ReadChunk& read_;
  const LoadPart load_ = [this](const Key& key, const Stub& stub) {
    return read_({swarm_, key, stub.id, 0});
  };
};

}  // namespace

bool needs_values(const Message& message, std::uint64_t features) {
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
  if ((features & kFeatureHoldsStubs) != 0) return false;
  if (const auto* chunk = get_if<DeltaChunk>(&message)) return has_stubs(chunk->changes);
  const auto* update = get_if<SubscriptionUpdate>(&message);
  return update != nullptr && has_stubs(update->changes);
}

Message with_values(Message message, const SwarmId& swarm, std::uint64_t features,
                    const ReadChunk& read) {
  const ValueFiller filler(swarm, features, read);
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
