#include "agent/following/change_backlog.h"

#include <algorithm>
#include <ranges>
#include <tuple>

#include "base/parse_number.h"
#include "protocol/calls/backlog.h"

namespace waggle::agent_core {
namespace {

constexpr AuxTable kBacklogTable = AuxTable::kChangeBacklog;
constexpr std::size_t kBacklogPage = 1'024;
constexpr std::size_t kBacklogDeletionsMax = side_table(kBacklogTable).entries;

}  // namespace

ChangeBacklog::ChangeBacklog(Step& step, const Follower& follower)
    : step_(step), follower_(follower) {
  if (step.options().keeps_change_backlog) step.add_filter(*this);
  step.tables().restore_bytes(kBacklogTable, [this](const std::string& key, const auto& row) {
    const auto version = parse_number<std::uint64_t>(row);
    return version && key.starts_with('k') && versions_.emplace(key.substr(1), *version).second;
  });
}

void ChangeBacklog::add(const Key& key, Revision version) {
  versions_[key] = version;
  step_.tables().put(kBacklogTable, 'k' + key.value(), std::to_string(version.value()));
}

void ChangeBacklog::restart_with_clear(Revision at) {
  for (const auto& [key, version] : std::exchange(versions_, {}))
    step_.tables().erase(kBacklogTable, 'k' + key.value());
  add({}, at);
  for (const auto& [key, held] : follower_.replica().records()) add(key, held.record()->version);
}

bool ChangeBacklog::filter(Delivery& delivery) {
  const auto* changed = get_if<StateChanged>(&delivery);
  if (changed == nullptr) return true;
  const bool overflows = versions_.size() > follower_.replica().keys() + kBacklogDeletionsMax;
  if (changed->cleared || overflows) restart_with_clear(changed->to.revision);
  for (const Change& change : changed->changes) add(change.key, change.record->version);
  return true;
}

bool ChangeBacklog::on_command(const Command& command) {
  const auto* call = get_if<BacklogCommand>(&command);
  if (call == nullptr) return false;
  for (const auto& [key, version] : call->handled) {
    const auto found = versions_.find(key);
    // A clear that is still to come undoes what the handler has done.
    const bool undone = !key.empty() && versions_.contains({});
    if (found == versions_.end() || found->second != version || undone) continue;
    versions_.erase(found);
    step_.tables().erase(kBacklogTable, 'k' + key.value());
  }
  // It bypasses the filters, which would take it for a read and delay it.
  if (call->request) step_.actions().deliver.emplace_back(oldest(call->request));
  return true;
}

ReadDone ChangeBacklog::oldest(RequestId request) {
  std::vector<std::pair<const Key, Revision>*> due;
  for (auto& one : versions_)
    // A partial replica may have been stored before the change, which then arrives again.
    if (!step_.options().partial || one.first.empty() ||
        follower_.cursor_of(one.first) >= one.second)
      due.push_back(&one);
  const auto end = due.begin() + std::min<std::ptrdiff_t>(std::ssize(due), kBacklogPage);
  std::ranges::partial_sort(due, end, {}, [](const auto* one) {
    return std::tuple(!one->first.empty(), one->second, std::string_view(one->first.value()));
  });
  ReadDone page{request, follower_.replica().cursor(), false, {}, end != due.end()};
  for (auto* one : std::ranges::subrange(due.begin(), end)) {
    auto tombstone = std::make_shared<Record>();
    tombstone->version = one->second;
    const RecordPtr held = follower_.replica().find(one->first);
    if (held) one->second = held->version;  // a run without a handler may have changed it
    page.changes.push_back({one->first, held ? held : tombstone});
  }
  return page;
}

}  // namespace waggle::agent_core
