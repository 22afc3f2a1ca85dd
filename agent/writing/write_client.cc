#include "agent/writing/write_client.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "consensus/claim_record.h"
#include "protocol/shape.h"
#include "protocol/tree_keys.h"

namespace waggle::agent_core {
namespace {

// Adds all writes of this process, including those that have left the outbox.
void include_own_writes(const Outbox& outbox, Context& context) {
  if (!outbox.last()) return;
  for (OwnThrough& own : context.own_through) {
    if (own.incarnation != outbox.incarnation()) continue;
    own.seq = std::max(own.seq, outbox.last());
    return;
  }
  if (context.own_through.size() >= limits::kOwnThrough) context.own_through.pop_back();
  context.own_through.push_back({outbox.incarnation(), outbox.last()});
}

}  // namespace

Pending* WriteClient::write(const WriteCommand& command) {
  Result<Mutation> mutation = make_mutation(command);
  if (!mutation) {
    step_.fail(command.request, std::move(mutation.error()));
    return nullptr;
  }
  claims_.own().reports(*mutation);
  Pending& pending = outbox_.add(*std::move(mutation), command.request,
                                 view_.replica().holds_state(), step_.rows());
  step_.require_sync();
  step_.deliver(WriteQueued{command.request, pending.mutation.incarnation, pending.mutation.seq});
  submitter_.request_submit();
  return &pending;
}

Result<Mutation> WriteClient::make_mutation(const WriteCommand& command) {
  if (Status allowed = link_.check_can_write(); !allowed) return std::unexpected(allowed.error());
  if (Status valid = check_entries(command.entries); !valid) return std::unexpected(valid.error());
  if (outbox_.unanswered() >= limits::kOutboxEntries || outbox_.bytes() >= limits::kOutboxBytes ||
      outbox_.size() >= 2 * limits::kOutboxEntries)
    return failed(Code::kOverloaded,
                  fmt::format("the outbox is full: {} writes ({} bytes) are pending; retry when "
                              "the agent has caught up with the coordinator",
                              outbox_.size(), outbox_.bytes()));
  for (const Entry& entry : command.entries)
    if (is_claim_key(entry.key.value()))
      return failed(
          Code::kRejected,
          fmt::format("'{}': keys that begin with '{}' are reserved; use the claim operations",
                      entry.key.value(), kClaimKeys));
  const Result<Revision> seen = revision_seen(command.entries);
  if (!seen) return std::unexpected(seen.error());
  const Result<FenceToken> fence =
      command.fence ? command.fence : claims_.own().fence_of(command.entries);
  if (!fence) return std::unexpected(fence.error());
  Mutation mutation;
  mutation.fence = *fence;
  mutation.entries = command.entries;
  mutation.hlc = step_.timestamp();
  if (view_.replica().holds_state()) {
    mutation.context.epoch = view_.replica().cursor().epoch;
    mutation.context.seen = *seen;
    mutation.context.own_through = outbox_.own_through();
    if (follower_.subscriptions() != nullptr) include_own_writes(outbox_, mutation.context);
  }
  if (command.as_of)
    if (Status valid = apply_as_of(command, mutation.context); !valid)
      return std::unexpected(valid.error());
  return mutation;
}

Status WriteClient::apply_as_of(const WriteCommand& command, Context& context) const {
  const Cursor held{context.epoch, context.seen};
  const Cursor& as_of = *command.as_of;
  if (!std::ranges::all_of(command.entries, is_edit, &Entry::op) &&
      !tree::is_mergeable(command.entries.front().key))
    return failed(Code::kRejected, "as_of applies only to text and list edits");
  if (!held.epoch || (as_of.epoch && as_of.epoch != held.epoch) || as_of.revision > held.revision)
    return failed(Code::kRejected,
                  fmt::format("as_of {}: expected a revision that the agent has received ({})",
                              as_of.epoch ? to_text(as_of) : fmt::to_string(as_of.revision.value()),
                              held.epoch ? "at most " + to_text(held) : "none yet"));
  context.seen = as_of.revision;
  include_own_writes(outbox_, context);
  return {};
}

// An update also builds on conditional writes that are still pending. If one of them is refused,
// the update must be refused too.
void WriteClient::update(const UpdateCommand& command) {
  if (const Status held = follower_.check_held(command.key); !held)
    return step_.fail(command.request, held.error());
  const std::vector<const Pending*> before = outbox_.hoped_for(command.key);
  Result<std::vector<Entry>> entries = command.make(view_.with(command.key, before).get());
  if (!entries) return step_.fail(command.request, std::move(entries.error()));
  const bool speculative = !std::ranges::all_of(before, &Pending::in_view);
  for (Entry& entry : *entries) {
    const bool depends = speculative && entry.key == command.key && !is_edit(entry.op) &&
                         !std::holds_alternative<ExpectVersion>(entry.expect) &&
                         !std::holds_alternative<ExpectMine>(entry.expect);
    if (!depends) continue;
    const Mutation& last = before.back()->mutation;
    if (last.incarnation != outbox_.incarnation())
      return step_.fail(command.request,
                        {Code::kUnavailable,
                         "this update depends on a pending write from an earlier process; "
                         "retry when that write is settled"});
    entry.expect = ExpectMine{last.seq};
  }
  write(WriteCommand{command.request, *std::move(entries), {}, command.fence});
}

Status WriteClient::check_all(const std::vector<std::vector<Entry>>& writes, FenceToken fence) {
  // Upper bounds of what the outbox counts besides keys and values.
  constexpr std::size_t kWriteOverhead = 2'048;
  constexpr std::size_t kEntryOverhead = 128;
  std::size_t bytes = outbox_.bytes();
  for (const std::vector<Entry>& entries : writes) {
    if (Status valid = check_entries(entries); !valid) return valid;
    if (const auto seen = revision_seen(entries); !seen) return std::unexpected(seen.error());
    if (const auto own = claims_.own().fence_of(entries); !own && !fence)
      return std::unexpected(own.error());
    bytes += kWriteOverhead;
    for (const Entry& entry : entries) bytes += input_bytes(entry) + kEntryOverhead;
  }
  if (outbox_.unanswered() + writes.size() > limits::kOutboxEntries ||
      outbox_.size() + writes.size() > 2 * limits::kOutboxEntries || bytes > limits::kOutboxBytes)
    return failed(Code::kOverloaded, "the outbox has no room for this edit; retry after a sync");
  return {};
}

// A mutation names one revision as what its writer had seen. It must be true of every key.
Result<Revision> WriteClient::revision_seen(const std::vector<Entry>& entries) const {
  for (const Entry& entry : entries) {
    if (!is_edit(entry.op) && !std::holds_alternative<ExpectUnchanged>(entry.expect)) continue;
    if (Status held = follower_.check_held(entry.key); !held) return std::unexpected(held.error());
  }
  Revision seen = view_.replica().cursor().revision;
  if (follower_.subscriptions() == nullptr) return seen;
  Revision newest_record;
  bool any_held = false;
  for (const Entry& entry : entries) {
    const std::optional<Revision> cursor = follower_.cursor_of(entry.key);
    if (!cursor) continue;
    if (!follower_.covers(entry.key)) {
      if (!any_held) seen = *cursor;
      continue;
    }
    seen = std::exchange(any_held, true) ? std::min(seen, *cursor) : *cursor;
    const RecordPtr record = view_.replica().find(entry.key);
    if (record && !std::holds_alternative<IncrOp>(entry.op))
      newest_record = std::max(newest_record, record->version);
  }
  if (newest_record <= seen) return seen;
  return failed(Code::kUnavailable,
                "the group spans subscriptions that are at different revisions; catch up and "
                "retry, or put its keys in one subscription");
}

// Writes made before the first state get their context now.
void WriteClient::on_state_loaded() {
  std::vector<OwnThrough> earlier;
  outbox_.for_each([&](Pending& pending) {
    Mutation& mutation = pending.mutation;
    if (!pending.answered && !pending.has_context) {
      pending.has_context = true;
      mutation.context.epoch = view_.replica().cursor().epoch;
      mutation.context.seen = view_.replica().cursor().revision;
      mutation.context.own_through = earlier;
      outbox_.store_again(pending, step_.rows());
      step_.require_sync();
    }
    const auto line = std::ranges::find(earlier, mutation.incarnation, &OwnThrough::incarnation);
    if (line != earlier.end()) {
      line->seq = mutation.seq;
    } else if (earlier.size() < limits::kOwnThrough) {
      earlier.push_back({mutation.incarnation, mutation.seq});
    }
  });
}

}  // namespace waggle::agent_core
