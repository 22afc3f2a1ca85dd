#include "resolver/own_view.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <ranges>
#include <utility>

#include "resolver/apply.h"

namespace waggle {
namespace {

constexpr std::size_t kManyWrites = 16;  // of a key; fewer are made anew each time

}  // namespace

Author own_author(const AgentId& agent, const Mutation& write, const Entry& entry) {
  // It commits only if nothing is concurrent, so it must not lose to a field's later timestamp.
  const bool replaces_all = write.kind == MutationKind::kComputed &&
                            !std::holds_alternative<std::monostate>(entry.expect);
  // Before the first state, there are only the agent's own writes, and it knows them all.
  const bool is_first = !write.context.epoch && !write.context.seen;
  return {agent,
          write.incarnation,
          write.seq,
          write.hlc,
          replaces_all || is_first ? kSeenEverything : revision_seen(write, entry),
          write.context.own_through,
          write.kind == MutationKind::kAppend};
}

OwnView::Name OwnView::name_of(const Mutation& write) {
  return {write.incarnation, write.seq, write.context.seen, write.hlc};
}

void OwnView::apply(const AgentId& agent, const Key& key, const Mutation& write, Shown& shown) {
  const auto place = static_cast<std::uint32_t>(shown.writes.size());
  Record& record = shown.record;
  for (const Entry& entry : write.entries) {
    if (entry.key != key) continue;
    Author author = own_author(agent, write, entry);
    // The replica may still lack an own commit that the edit counts on.
    if (author.seen >= entry.base.counted_at() && edits_other_value(entry, shown.committed.get()))
      continue;
    // Otherwise a sequence would check each chunk that has edits of several incarnations.
    if (is_edit(entry.op) && (!shown.committed || shown.committed->version <= author.seen) &&
        std::ranges::all_of(shown.newest, std::bind_front(&Author::own, std::cref(author))))
      author.seen = kSeenEverything;
    record.value = apply_locally(entry.op, std::move(record.value), author, place);
    record.writer = author.writer();
    record.hlc = write.hlc;
    record.metadata = entry.metadata;
  }
  shown.writes.push_back(name_of(write));
  if (shown.newest.empty() || shown.newest.back().incarnation != write.incarnation)
    shown.newest.push_back({agent, write.incarnation, {}});
  shown.newest.back().seq = write.seq;
}

RecordPtr OwnView::of(const AgentId& agent, const Key& key, const RecordPtr& committed) {
  if (writes_.empty()) return committed;
  std::optional<Shown> shown = std::exchange(remembered_, {});
  const auto is_unchanged = [&](std::size_t i) { return shown->writes[i] == name_of(*writes_[i]); };
  if (!shown || shown->committed != committed || shown->writes.size() > writes_.size() ||
      !std::ranges::all_of(std::views::iota(compared_, shown->writes.size()), is_unchanged))
    shown = Shown{committed, {}, committed ? *committed : Record()};
  while (shown->writes.size() < writes_.size())
    apply(agent, key, *writes_[shown->writes.size()], *shown);
  compared_ = writes_.size();

  RecordPtr view;
  if (shown->record.value) {
    shown->record.content = content_hash(*shown->record.value);
    view = std::make_shared<const Record>(shown->record);
  }
  if (writes_.size() >= kManyWrites) remembered_ = std::move(shown);
  return view;
}

}  // namespace waggle
