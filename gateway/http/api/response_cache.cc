#include "gateway/http/api/response_cache.h"

namespace waggle::cli::http {
namespace {

constexpr std::size_t kEntryOverheadBytes = 384;

}  // namespace

OrResponse<void> ResponseCache::reserve(const ChainHash& key, const ChainHash& request,
                                        Instant now) {
  const std::lock_guard lock(mutex_);
  evict(now);
  const auto [found, added] = entries_.try_emplace(key, Entry{request});
  if (added) return {};
  const Entry& entry = found->second;
  if (entry.request != request)
    return std::unexpected(
        error_response(422, "this Idempotency-Key was already used for a different request"));
  if (!entry.response)
    return std::unexpected(
        error_response(409, "a request with this Idempotency-Key is still running; retry later",
                       Code::kUnavailable));
  Response replay = *entry.response;
  replay.headers["Idempotent-Replayed"] = "true";
  return std::unexpected(std::move(replay));
}

void ResponseCache::store(const ChainHash& key, const Response& response, Instant now) {
  const std::lock_guard lock(mutex_);
  entries_.at(key).response = response;
  expiries_.emplace_back(now + kRetention, key);
  bytes_ += kEntryOverheadBytes + response.body.size();
  evict(now);
}

void ResponseCache::release(const ChainHash& key) {
  const std::lock_guard lock(mutex_);
  entries_.erase(key);
}

void ResponseCache::evict(Instant now) {
  while (!expiries_.empty() && (bytes_ > bytes_max_ || expiries_.front().first <= now)) {
    const auto oldest = entries_.extract(expiries_.front().second);
    bytes_ -= kEntryOverheadBytes + oldest.mapped().response->body.size();
    expiries_.pop_front();
  }
}

}  // namespace waggle::cli::http
