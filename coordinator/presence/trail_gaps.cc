#include "coordinator/presence/trail_gaps.h"

#include <algorithm>

#include "base/hash.h"

namespace waggle::coord {
namespace {

constexpr const char* kOtherSpaces = "/";  // no space has this name

// DO NOT CHANGE: the result is stored.
std::size_t trail_bit(const std::string& entity) {
  return hash128(entity).low % 4'096;
}

}  // namespace

void layout(Fields& fields, TrailGaps::Summary& summary) {
  using Names = TrailGaps::Names;
  fields.number(summary.longest_millis, INT64_MAX / 2);
  for (std::size_t bit = 0; bit < summary.stored.size(); bit += 64) {
    std::uint64_t word = ((summary.stored >> bit) & Names(UINT64_MAX)).to_ullong();
    fields.number(word);
    if (fields.reads()) summary.stored |= Names(word) << bit;
  }
}

void TrailGaps::restore() {
  tables_.restore<Summary>(
      AuxTable::kTrailGaps, [this](const std::string& space, const Summary& row) {
        summaries_[space] = {row.stored, row.longest_millis, row.stored, step_.wall_millis() - 1};
        return true;
      });
}

TrailGaps::Summary& TrailGaps::add(const std::string& space, const std::string& entity,
                                   presence::Duration length) {
  const bool fits =
      summaries_.size() < side_table(AuxTable::kTrailGaps).entries || summaries_.contains(space);
  auto& [key, summary] = *summaries_.try_emplace(fits ? space : kOtherSpaces).first;
  if (summary.stored.test(trail_bit(entity)) && length.count() <= summary.longest_millis)
    return summary;
  summary.stored.set(trail_bit(entity));
  summary.longest_millis = std::max(summary.longest_millis, length.count());
  tables_.put(AuxTable::kTrailGaps, key, encode_fields(summary));
  tables_.force();
  return summary;
}

void TrailGaps::collect(const std::string& space, presence::TrailLog& trails) {
  for (const auto& [entity, length, until] : trails.take_dropped()) {
    Summary& summary = add(space, entity, length);
    if (summary.lost_until + summary.longest_millis <= step_.wall_millis()) summary.lost.reset();
    summary.lost.set(trail_bit(entity));
    summary.lost_until = std::max(summary.lost_until, until);
  }
}

bool TrailGaps::has_gap(const std::string& space, const std::string& entity,
                        std::int64_t since) const {
  const auto is_lost_in = [&](const std::string& key) {
    const auto found = summaries_.find(key);
    if (found == summaries_.end()) return false;
    const Summary& summary = found->second;
    return std::max(since, step_.wall_millis() - summary.longest_millis) <= summary.lost_until &&
           (entity.empty() ? summary.lost.any() : summary.lost.test(trail_bit(entity)));
  };
  return is_lost_in(space) || is_lost_in(kOtherSpaces);
}

void TrailGaps::sweep(const std::map<std::string, presence::Space>& spaces) {
  std::erase_if(summaries_, [&](const auto& entry) {
    const std::string& space = entry.first;
    if ((space == kOtherSpaces ? !spaces.empty() : spaces.contains(space)) || has_gap(space, {}, 0))
      return false;
    tables_.erase(AuxTable::kTrailGaps, space);
    tables_.hasten();
    return true;
  });
}

}  // namespace waggle::coord
