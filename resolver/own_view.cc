#include "resolver/own_view.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "resolver/apply.h"

namespace waggle {
namespace {

constexpr std::size_t kManyWrites = 16;  // of a key; fewer are made anew each time
constexpr std::size_t kKeys = 16;        // that are remembered

}  // namespace

Author own_author(const AgentId& agent, const Mutation& write, const Entry& entry) {
  // It commits only if nothing is concurrent, so it must not lose to a field's later timestamp.
  const bool replaces_all = write.kind == MutationKind::kComputed &&
                            !std::holds_alternative<std::monostate>(entry.expect);
  return {agent,
          write.incarnation,
          write.seq,
          write.hlc,
          replaces_all ? kSeenEverything : revision_seen(write, entry),
          write.context.own_through,
          write.kind == MutationKind::kAppend};
}

OwnView::Name OwnView::name_of(const Mutation& write) {
  return {write.incarnation, write.seq, write.context.seen, write.hlc};
}

void OwnView::add(const Key& key, const Mutation& write, Shown& shown) const {
  const auto place = static_cast<std::uint32_t>(shown.writes.size());
  Record& record = shown.record;
  for (const Entry& entry : write.entries) {
    if (entry.key != key) continue;
    const Author author = own_author(agent_, write, entry);
    // The replica may still lack an own commit that the edit counts on.
    if (author.seen >= entry.base.counted_at && edits_other_value(entry, shown.committed.get()))
      continue;
    record.value = apply_locally(entry.op, std::move(record.value), author, place);
    record.writer = author.writer();
    record.hlc = write.hlc;
    record.metadata = entry.metadata;
  }
  shown.writes.push_back(name_of(write));
}

RecordPtr OwnView::of(const Key& key, const RecordPtr& committed,
                      const std::vector<const Mutation*>& writes) {
  Shown shown;
  if (auto last = remembered_.extract(key)) shown = std::move(last.mapped());
  if (writes.empty()) return committed;
  const auto same = [](const Name& name, const Mutation* write) { return name == name_of(*write); };
  const bool goes_on = shown.committed == committed &&
                       std::ranges::mismatch(shown.writes, writes, same).in1 == shown.writes.end();
  if (!goes_on || shown.writes.empty()) shown = {committed, {}, committed ? *committed : Record()};
  for (std::size_t i = shown.writes.size(); i < writes.size(); ++i) add(key, *writes[i], shown);

  RecordPtr view;
  if (shown.record.value) {
    shown.record.content = content_hash(*shown.record.value);
    view = std::make_shared<const Record>(shown.record);
  }
  if (writes.size() >= kManyWrites) {
    if (remembered_.size() >= kKeys) remembered_.clear();
    remembered_.emplace(key, std::move(shown));
  }
  return view;
}

}  // namespace waggle
