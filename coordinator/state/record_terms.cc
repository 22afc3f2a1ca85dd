#include "coordinator/state/record_terms.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <string>
#include <string_view>

#include "protocol/sessions/actor.h"
#include "protocol/writes/shape.h"
#include "protocol/writes/time_to_live.h"

namespace waggle {

std::optional<std::int64_t> effective_ttl(const Policy& policy, const Metadata& metadata) {
  const std::optional<std::int64_t> own = ttl_millis_of(metadata);
  if (!own) return policy.live_millis;
  return std::min(*own, policy.live_millis.value_or(*own));
}

Metadata remaining_ttl(const Record& record, std::int64_t wall_millis) {
  const std::optional<std::int64_t> ttl = ttl_millis_of(record.metadata);
  if (!ttl) return {};
  const std::int64_t left = *ttl - (wall_millis - record.commit_wall_millis);
  return {{kTtlMetadata, std::to_string(std::clamp<std::int64_t>(left, 1, *ttl))}};
}

Metadata annotations_of(const Record& record) {
  static const std::set<std::string_view> kOfCoordinator = {
      "amends",   "amends_revision", "charged_to",  "done_by", "merged_from", "merged_with",
      kOfferedBy, "proposal",        "proposed_by", "settled", "settled_by",  "task"};
  Metadata given = record.metadata;
  std::erase_if(given, [&](const auto& entry) {
    return entry.first.starts_with('~') || (record.writer.agent.value() == kCoordinatorName &&
                                            kOfCoordinator.contains(entry.first));
  });
  return given;
}

Metadata not_replaced(Metadata stored, const Metadata& given) {
  const auto is_annotation = [](const auto& entry) { return !entry.first.starts_with('~'); };
  const bool annotates = std::ranges::any_of(given, is_annotation);
  std::erase_if(stored, [&](const auto& entry) {
    return is_annotation(entry) ? annotates : given.contains(entry.first);
  });
  return stored;
}

void add_kept(Metadata& metadata, const Metadata& kept) {
  for (const auto& [name, text] : kept | std::views::reverse)
    if (!metadata.contains(name)) add_metadata(metadata, name, text);
}

AgentId quota_owner(const Record& record) {
  if (record.writer.agent.value() != kCoordinatorName) return owner_name(record.writer.agent);
  // Settlements (which have a sequence number) and merges (which have none) also carry the user's
  // metadata, so the entry that the coordinator sets on them takes precedence.
  const char* const trusted = record.writer.seq ? "settled_by" : kMergedFrom;
  for (const char* name :
       {trusted, kOfferedBy, kMergedFrom, "proposed_by", "charged_to", "done_by"})
    if (const auto found = record.metadata.find(name); found != record.metadata.end())
      return owner_name(AgentId(found->second));
  return record.writer.agent;
}

}  // namespace waggle
