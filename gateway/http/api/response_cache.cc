#include "gateway/http/api/response_cache.h"

#include <algorithm>
#include <set>
#include <string_view>

#include <fmt/format.h>

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kEntryOverheadBytes = 384;

Response withheld_response(int status) {
  return error_response(
      {Code::kUnknown,
       fmt::format("an earlier request with this Idempotency-Key ended with status {}, but a purge "
                   "or new access rules have erased its response; it was not run again",
                   status)});
}

}  // namespace

bool may_hold_value(const Json& body) {
  static const std::set<std::string_view> kOutcomeFields = {
      "changed", "code",        "ephemeral", "id",  "incarnation", "key",        "level",
      "ok",      "proposal_id", "revision",  "seq", "task_id",     "message_id", "recipients"};
  return body.object() == nullptr || std::ranges::any_of(*body.object(), [](const auto& field) {
           return !kOutcomeFields.contains(field.first) && field.second != Json("");
         });
}

OrResponse<void> ResponseCache::reserve(const ChainHash& key, const ChainHash& request, Instant now,
                                        const CopyStamp& stamp) {
  const MutexLock lock(mutex_);
  evict(now);
  const auto [found, added] = entries_.try_emplace(key, Entry{request, stamp});
  if (added) return {};
  const Entry& entry = found->second;
  if (entry.request != request && (entry.response || request != kAbandoned))
    return std::unexpected(
        error_response(422, "this Idempotency-Key was already used for a different request"));
  if (!entry.response)
    return std::unexpected(json_response(
        Json::object({{"code", to_text(Code::kUnavailable)},
                      {"text", "a request with this Idempotency-Key is still running; retry later"},
                      {"in_progress", true}}),
        409));
  if (entry.stamp != stamp && may_hold_value(parse_json(entry.response->body).value_or(Json())))
    return std::unexpected(withheld_response(entry.response->status));
  Response replay = *entry.response;
  replay.headers["Idempotent-Replayed"] = "true";
  return std::unexpected(std::move(replay));
}

void ResponseCache::store(const ChainHash& key, const Response& response, Instant now) {
  const MutexLock lock(mutex_);
  entries_.at(key).response = response;
  expiries_.emplace_back(now + kRetention, key);
  bytes_ += kEntryOverheadBytes + response.body.size();
  evict(now);
}

void ResponseCache::release(const ChainHash& key) {
  const MutexLock lock(mutex_);
  entries_.erase(key);
}

void ResponseCache::evict(Instant now) {
  while (!expiries_.empty() && (bytes_ > bytes_max_ || expiries_.front().first <= now)) {
    const auto oldest = entries_.extract(expiries_.front().second);
    bytes_ -= kEntryOverheadBytes + oldest.mapped().response->body.size();
    expiries_.pop_front();
  }
}

}  // namespace waggle::gateway::http
