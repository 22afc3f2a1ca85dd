#include "features/tasks/ready_index.h"

#include <ranges>
#include <utility>

namespace waggle {
namespace {

constexpr std::size_t kNarrowLanesMax = 16;
constexpr ReadyIndex::Rank kLastRank{INT64_MAX, {}, {}};

}  // namespace

void ReadyIndex::join(const std::string& share, Revision added) {
  newest_ = std::max(newest_, added);
  if (share.empty()) return;
  if (Share& joined = shares_[share]; joined.tasks++ == 0) joined.turn.since = added;
}

void ReadyIndex::leave(const std::string& share) {
  if (share.empty() || --shares_.at(share).tasks > 0) return;
  wide_shares_.erase(&shares_.at(share));
  shares_.erase(share);
}

void ReadyIndex::note_start(const std::string& share) {
  if (share.empty()) return;
  Share& started = shares_.at(share);
  started.turn = {started.turn.running + 1, newest_, ++starts_};
  if (!started.wide) list_lanes(started);
}

void ReadyIndex::note_stop(const std::string& share) {
  if (share.empty()) return;
  Share& stopped = shares_.at(share);
  --stopped.turn.running;
  if (!stopped.wide) list_lanes(stopped);
}

void ReadyIndex::insert(const Kind& kind, const std::string& share, const Place& place) {
  auto& [stored_kind, queue] = *queues_.try_emplace(kind).first;
  queue.kind = &stored_kind;
  Lane& lane = queue.lanes[share];
  lane.kind = &stored_kind;
  if (!share.empty() && lane.share == nullptr) {
    lane.share = &shares_.at(share);
    lane.share->lanes.emplace(&lane, &queue);
    if (lane.share->lanes.size() > kNarrowLanesMax && !std::exchange(lane.share->wide, true)) {
      wide_shares_.insert(lane.share);
      list_lanes(*lane.share);
    }
  }
  const std::size_t before = lane.tasks.places().size();
  lane.tasks.insert(place);
  size_ += lane.tasks.places().size() - before;
  if (*lane.tasks.places().begin() == place) list(lane, queue);
}

void ReadyIndex::erase(const Kind& kind, const std::string& share, const Place& place) {
  const auto found = queues_.find(kind);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  const auto lane = queue.lanes.find(share);
  if (lane == queue.lanes.end() || !lane->second.tasks.places().contains(place)) return;
  lane->second.tasks.erase(place);
  --size_;
  list(lane->second, queue);
  if (lane->second.listed) return;
  if (!share.empty()) shares_.at(share).lanes.erase(&lane->second);
  queue.lanes.erase(lane);
  if (queue.lanes.empty()) queues_.erase(found);
}

bool ReadyIndex::contains(const Kind& kind, const std::string& share, const Place& place) const {
  const auto queue = queues_.find(kind);
  if (queue == queues_.end()) return false;
  const auto lane = queue->second.lanes.find(share);
  return lane != queue->second.lanes.end() && lane->second.tasks.places().contains(place);
}

void ReadyIndex::set_open(const std::string& group, bool open) {
  if (open ? closed_groups_.erase(group) == 0 : !closed_groups_.insert(group).second) return;
  for (auto at = queues_.lower_bound({group}); at != queues_.end() && at->first.group == group;
       ++at) {
    list(at->second);
    const auto& lanes = at->second.by_rank;
    for (const auto& [rank, lane] :
         std::ranges::subrange(lanes.lower_bound(kLastRank), lanes.end()))
      list_in_share(*lane);
  }
}

ReadyIndex::Rank ReadyIndex::rank_of(const Lane& lane, const Place& place) {
  return {place.priority_downwards, lane.share != nullptr ? lane.share->turn : Turn{0, place.added},
          place.added};
}

void ReadyIndex::list_lanes(Share& share) {
  for (const auto& [lane, queue] : share.lanes) list(*lane, *queue);
}

void ReadyIndex::list_in_share(Lane& lane) {
  auto& open_lanes = lane.share->open_lanes;
  if (const auto at = std::exchange(lane.listed_in_share, std::nullopt)) open_lanes.erase(*at);
  if (!lane.tasks.places().empty() && !closed_groups_.contains(lane.kind->group))
    lane.listed_in_share = open_lanes.emplace(*lane.tasks.places().begin(), &lane).first;
}

void ReadyIndex::list(Lane& lane, Queue& queue) {
  const bool wide = lane.share != nullptr && lane.share->wide;
  if (wide) list_in_share(lane);
  if (const auto at = std::exchange(lane.listed, std::nullopt)) queue.by_rank.erase(*at);
  if (!lane.tasks.places().empty())
    lane.listed = queue.by_rank.emplace(
        wide ? kLastRank : rank_of(lane, *lane.tasks.places().begin()), &lane);
  list(queue);
}

void ReadyIndex::list(Queue& queue) {
  if (const auto at = std::exchange(queue.listed, std::nullopt)) open_.erase(*at);
  if (!queue.by_rank.empty() && !closed_groups_.contains(queue.kind->group))
    queue.listed = open_.emplace(queue.by_rank.begin()->first, &queue);
}

void ReadyIndex::improve(Match& best, Lane& lane, std::string_view glob) {
  if (const Place* const place = lane.tasks.first_match(glob))
    if (const Rank rank = rank_of(lane, *place); !best.precedes(rank)) best = {place, rank};
}

// No task ranks before the first of its lane, so the search ends at a lane that cannot win.
void ReadyIndex::improve(Match& best, Queue& queue, std::string_view glob) {
  for (const auto& [first, lane] : queue.by_rank) {
    if (best.precedes(first)) return;
    improve(best, *lane, glob);
  }
}

const ReadyIndex::Place* ReadyIndex::best(std::string_view glob, const std::set<std::string>& can,
                                          bool only_trees) {
  const auto suits = [&](const Kind& kind) {
    return kind.suits(can) && (kind.in_tree || !only_trees);
  };
  Match best;
  for (const Share* share : wide_shares_)
    for (const auto& [first, lane] : share->open_lanes) {
      if (best.precedes(rank_of(*lane, first))) break;
      if (suits(*lane->kind)) improve(best, *lane, glob);
    }
  for (const auto& [first, queue] : open_) {
    if (best.precedes(first)) break;
    if (suits(*queue->kind)) improve(best, *queue, glob);
  }
  return best.place;
}

const ReadyIndex::Place* ReadyIndex::first_match(Queue& queue, std::string_view glob) {
  Match best;
  improve(best, queue, glob);
  return best.place;
}

}  // namespace waggle
