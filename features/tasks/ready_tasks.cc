#include "features/tasks/ready_tasks.h"

#include <algorithm>
#include <cstddef>
#include <iterator>

#include "base/glob.h"

namespace waggle {
namespace {

constexpr std::size_t kMaxSearches = 256;
constexpr std::size_t kMaxArrivals = 256;  // per search
// A search that skips fewer tasks is cheaper to repeat than to keep up to date.
constexpr std::size_t kMinSkipsToRemember = 64;

}  // namespace

void ReadyTasks::insert(const Place& place) {
  places_.insert(place);
  for (auto& [glob, search] : searches_) {
    if (place >= search.resume_at || !glob_match(glob, place.id)) continue;
    search.arrivals.insert(place);
    if (search.arrivals.size() > kMaxArrivals)
      search.resume_at = search.arrivals.extract(std::prev(search.arrivals.end())).value();
  }
}

const ReadyTasks::Place* ReadyTasks::first_match(std::string_view glob) {
  auto next = places_.begin();
  const auto known = searches_.find(glob);
  if (known != searches_.end()) {
    Search& search = known->second;
    search.last_used = ++uses_;
    for (; !search.arrivals.empty(); search.arrivals.erase(search.arrivals.begin()))
      if (const auto ready = places_.find(*search.arrivals.begin()); ready != places_.end())
        return &*ready;
    next = places_.lower_bound(search.resume_at);
  }
  std::size_t skips = 0;
  for (; next != places_.end() && !glob_match(glob, next->id); ++next) ++skips;
  skipped_ += skips;
  if (skips >= (known != searches_.end() ? 1 : kMinSkipsToRemember)) {
    Search& search = known != searches_.end() ? known->second : remember(glob);
    search.resume_at = next != places_.end() ? *next : *places_.rbegin();
  }
  return next != places_.end() ? &*next : nullptr;
}

ReadyTasks::Search& ReadyTasks::remember(std::string_view glob) {
  // A short queue keeps few searches, so that their memory stays proportional to the tasks.
  if (searches_.size() >= std::min(kMaxSearches, places_.size() / kMinSkipsToRemember))
    searches_.erase(std::ranges::min_element(
        searches_, {}, [](const auto& entry) { return entry.second.last_used; }));
  Search& search = searches_[std::string(glob)];
  search.last_used = ++uses_;
  return search;
}

}  // namespace waggle
