#include "features/claims/claim_record.h"

#include <fmt/format.h>

#include "base/hash.h"
#include "base/parse_number.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "protocol/calls/claim_end.h"

namespace waggle {
namespace {

template <typename Number>
std::optional<Number> number_in(const Metadata& metadata, const char* name, int base) {
  const auto found = metadata.find(name);
  if (found == metadata.end()) return std::nullopt;
  return parse_number<Number>(found->second, base);
}

// To a reader that looks for "holder", a stopping claim has ended.
const char* holder_field(bool stopping) {
  return stopping ? "stopping" : "holder";
}

std::optional<Claim> read_claim(const Key& key, const Record& record, bool stopping) {
  if (!record.live() || !is_claim_key(key.value())) return std::nullopt;
  // Up to 0.5.0, the "token" of a listed path was a placeholder.
  const auto token = number_in<std::uint64_t>(
      record.metadata, record.metadata.contains("list_token") ? "list_token" : "token", 10);
  const auto process = number_in<std::uint64_t>(record.metadata, "process", 16);
  const auto ttl = number_in<std::int64_t>(record.metadata, "ttl_ms", 10);
  const std::string holder = metadata_text(record.metadata, holder_field(stopping));
  const std::string pattern(pattern_of(key.value()));
  if (!token || *token == 0 || !process || !ttl || holder.empty()) return std::nullopt;
  if (!check_claim_pattern(pattern) || !check_claim_time(*ttl)) return std::nullopt;
  std::vector<std::string> paths;
  if (record.metadata.contains("file") && is_path_claim(pattern)) paths = {with_file_mark(pattern)};
  return Claim{pattern,
               {AgentId(holder), Incarnation(*process)},
               metadata_text(record.metadata, "label"),
               AgentId(metadata_text(record.metadata, "handed_by")),
               FenceToken(*token),
               *ttl,
               metadata_text(record.metadata, "of") == "session",
               RequestId(number_in<std::uint64_t>(record.metadata, "asked", 16).value_or(0)),
               metadata_text(record.metadata, "key"),
               number_in<std::int64_t>(record.metadata, "started", 10).value_or(0),
               stopping,
               std::move(paths),
               metadata_text(record.metadata, "part_of"),
               record.metadata.contains("prefetched")};
}

}  // namespace

Key claim_key(std::string_view pattern) {
  return Key(std::string(kClaimKeys).append(pattern));
}

std::string_view pattern_of(std::string_view claim_key) {
  return claim_key.substr(kClaimKeys.size());
}

Metadata to_metadata(const Claim& claim) {
  Metadata metadata{{holder_field(claim.stopping), claim.holder.agent.value()},
                    {"process", to_hex(claim.holder.process.value())},
                    {"token", fmt::to_string(claim.token.value())},
                    {"ttl_ms", fmt::to_string(claim.ttl_millis)},
                    {"of", claim.of_session ? "session" : "time"}};
  if (!claim.label.empty()) metadata["label"] = claim.label;
  if (claim.asked) metadata["asked"] = to_hex(claim.asked.value());
  if (!claim.handed_by.empty()) metadata["handed_by"] = claim.handed_by.value();
  if (!claim.key.empty()) metadata["key"] = claim.key;
  if (claim.started_wall_millis != 0)
    metadata["started"] = fmt::to_string(claim.started_wall_millis);
  if (claim.prefetched) metadata["prefetched"] = "true";
  if (claim.stopping) metadata["ended"] = kTaskCancelled;
  if (claim.paths.size() == 1) metadata["file"] = "true";
  if (!claim.part_of.empty()) metadata["part_of"] = claim.part_of;
  return metadata;
}

std::vector<Claim> listed_claims(const Claim& list) {
  if (!is_path_list(list.pattern)) return {};
  std::vector<Claim> parts;
  for (const std::string& path : list.paths) {
    Claim& part = parts.emplace_back(claim_on(without_file_mark(path)));
    if (part.pattern != path) part.paths = {path};
    part.part_of = list.pattern;
    part.holder.agent = list.holder.agent;
    part.label = list.label;
    part.key = list.key;
    part.token = list.token;
    part.ttl_millis = list.ttl_millis;
    part.of_session = list.of_session;
  }
  return parts;
}

Claim part_in_way(const Claim& claim, const Claim& wanted) {
  for (const Claim& part : listed_claims(claim))
    if (claims_overlap(part, wanted)) return part;
  return claim;
}

std::optional<Claim> claim_of(const Key& key, const Record& record) {
  return read_claim(key, record, /*stopping=*/false);
}

std::optional<Claim> stopping_claim_of(const Key& key, const Record& record) {
  return read_claim(key, record, /*stopping=*/true);
}

std::optional<Register> checkpoint_of(const Record* record) {
  std::optional<Register> value = register_of(record);
  if (value && value->content == ContentType::kText && value->bytes.empty()) return std::nullopt;
  return value;
}

}  // namespace waggle
