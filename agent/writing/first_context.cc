#include "agent/writing/first_context.h"

#include <algorithm>
#include <utility>

#include "protocol/keys/keyspace.h"
#include "protocol/keys/tree_keys.h"

namespace waggle::agent_core {
namespace {

// How long a reachable coordinator's welcome may take.
constexpr Millis kWelcomeDelayMax{2'000};

}  // namespace

void FirstContext::note_write() {
  if (!first_write_millis_) first_write_millis_ = step_.clocks().wall_millis;
}

void FirstContext::note_stored_write(Hlc made) {
  was_offline_ = true;
  if (!first_write_millis_)
    first_write_millis_ = static_cast<std::int64_t>(made.millis()) - step_.clock_offset();
}

void FirstContext::on_welcome(const Welcome& welcome) {
  if (follower_.replica().holds_state()) return;
  const std::int64_t now = step_.clocks().wall_millis;
  was_offline_ = was_offline_ || step_.now() - started_ >= kWelcomeDelayMax;
  clock_offset_ = welcome.wall_millis - now;
  // The welcome's own delay makes the coordinator's clock seem to be behind.
  if (!was_offline_ && clock_offset_ < 0 && -clock_offset_ < kWelcomeDelayMax.count)
    clock_offset_ = 0;
  // The clock was set back, so the time of the writes is unknown.
  if (first_write_millis_ > now) first_write_millis_ = -clock_offset_;
}

bool FirstContext::precedes_writes(const Record& record) const {
  return record.commit_wall_millis <=
         std::max<std::int64_t>(first_write_millis_.value_or(0) + clock_offset_, 0);
}

void FirstContext::on_state_loaded() {
  if (!first_write_millis_ || std::exchange(searched_, true)) return;
  for (const auto& [key, held] : follower_.replica().records())
    if (precedes_writes(*held.record()))
      last_before_ = std::max(last_before_, held.record()->version);
}

Revision FirstContext::base_of(const Entry& entry, MutationKind kind) const {
  const Revision current = follower_.replica().cursor().revision;
  const RecordPtr held = follower_.replica().find(entry.key);
  // A condition refers to the empty view, and so does an edit of a tree node's text or metadata.
  if (held &&
      (std::holds_alternative<ExpectUnchanged>(entry.expect) || tree::is_mergeable(entry.key)))
    return {};
  if (!std::holds_alternative<std::monostate>(entry.expect) || kind == MutationKind::kAppend)
    return current;
  if (!held && (!was_offline_ || is_edit(entry.op) || is_own_key(entry.key.value())))
    return current;
  // Only the coordinator knows of deletions, and of keys outside the subscriptions.
  if (!held) return follower_.check_held(entry.key) ? Revision() : std::min(last_before_, current);
  const bool replaces = is_one_of<PutOp, DeleteOp, FlagOp, PatchOp>(op_at_path(entry.op));
  if (precedes_writes(*held) || !(was_offline_ || replaces)) return current;
  // Positions need an exact version, and the empty view is the only one known.
  return is_edit(entry.op) || last_before_ >= held->version ? Revision() : last_before_;
}

}  // namespace waggle::agent_core
