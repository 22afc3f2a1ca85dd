#include "memory/log_replay.h"

#include <algorithm>
#include <utility>

#include "memory/store_keys.h"

namespace waggle::oplog {

void KeyReplay::add(const LoggedOp& op) {
  const bool removes = op.kind == OpKind::kClear || op.kind == OpKind::kForget;
  if (!removes && needs_previous(op.image)) {
    differences_.emplace_back(op.image);
    return;
  }
  replaced_ = true;
  whole_ = removes ? std::string_view("") : op.image;
  differences_.clear();
}

Result<RecordPtr> KeyReplay::finish(RecordPtr base,
                                    const std::function<void(const RecordPtr&)>& superseded) const {
  Result<RecordPtr> record = replaced_ ? RecordPtr() : std::move(base);
  if (!whole_.empty()) record = apply_image(whole_, nullptr);
  for (const std::string& image : differences_) {
    if (!record) break;
    const RecordPtr previous = *record;
    record = apply_image(image, previous);
    if (record && superseded && (*record)->version != previous->version) superseded(previous);
  }
  return record;
}

void replay_entry(const SwarmId& swarm, const LogEntry& entry, LogReplay& replay) {
  std::string row_key = store_keys::state(swarm, Key());
  const std::size_t prefix = row_key.size();
  for (const LoggedOp& op : entry.ops) {
    row_key.resize(prefix);
    row_key += op.key;
    replay[row_key].add(op);
  }
}

std::vector<LogReplay::value_type*> sorted_by_key(LogReplay& replay) {
  std::vector<LogReplay::value_type*> items;
  items.reserve(replay.size());
  for (auto& item : replay) items.push_back(&item);
  std::ranges::sort(items, {}, [](const auto* item) { return std::string_view(item->first); });
  return items;
}

}  // namespace waggle::oplog
