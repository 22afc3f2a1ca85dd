#include "agent/reading/received_state.h"

#include <cstddef>

namespace waggle::agent_core {
namespace {

constexpr std::size_t kReplacedStatesKept = 3;  // for reads that overlap
constexpr std::size_t kFieldStatesMax = 64;
constexpr std::size_t kFieldNameBytesMax = std::size_t{16} << 10;

bool is_replaced(const ReceivedState& state, const ReceivedState& newest) {
  for (const ReceivedState* newer = &newest; newer != &state; newer = newer->before.get())
    if (is_within(state.field, newer->field)) return true;
  return false;
}

}  // namespace

void ReceivedState::push(ReceivedState now) {
  now.before = std::make_shared<ReceivedState>(std::move(*this));
  *this = std::move(now);
  std::size_t replaced = 0;
  std::size_t states = 0;
  std::size_t name_bytes = 0;
  // The oldest state stays, because without any the view would count.
  for (ReceivedState* state = this; state->before->before;) {
    ReceivedState& next = *state->before;
    if (is_within(next.field, field) && ++replaced > kReplacedStatesKept) {
      state->before = next.before;
      continue;
    }
    for (const std::string& name : next.field) name_bytes += sizeof(std::string) + name.size();
    if (++states > kFieldStatesMax || name_bytes > kFieldNameBytesMax) {
      // One state now stands for all other fields. It is exact only if they share its version.
      const Revision newest = next.version;
      const Revision newest_seen = next.seen.revision;
      next.keep_whole();
      next.recalled = false;
      next.undone = next.undone || next.version != newest ||
                    next.seen.revision < std::min(newest, newest_seen);
      return;
    }
    state = &next;
  }
}

// If no read has covered the path, the oldest of its parts counts, or else the last read.
const ReceivedState* ReceivedState::base_of(const std::vector<std::string>& path,
                                            bool is_condition) const {
  const ReceivedState* base = nullptr;
  for (const ReceivedState* state = this; state != nullptr; state = state->before.get()) {
    if (state->recalled && !is_condition && !last_put.seq) break;
    if (is_within(path, state->field)) return state;
    if (base == nullptr || (is_within(state->field, path) && !is_replaced(*state, *this)))
      base = state;
  }
  return base;
}

void ReceivedState::keep_whole() {
  if (!field.empty()) {
    ReceivedState whole = *base_of({}, true);
    whole.field.clear();
    whole.generation = generation;
    *this = std::move(whole);
  }
  before = nullptr;
}

RecordPtr ReceivedState::document_for(const Op& op) const {
  if (RecordPtr kept = collection.lock(); register_in(kept.get()) != nullptr) return kept;
  if (!absent || version > seen.revision || last_put.seq || !std::holds_alternative<PatchOp>(op))
    return nullptr;
  auto empty = std::make_shared<Record>();
  empty->value = Register{ContentType::kJson, "{}"};
  return empty;
}

}  // namespace waggle::agent_core
