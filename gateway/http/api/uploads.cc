#include "gateway/http/api/uploads.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/parse_number.h"

namespace waggle::gateway::http {
namespace {

constexpr std::size_t kUploadIdBytes = 64;
constexpr std::size_t kUploadsMax = 4'096;
constexpr std::uint64_t kFullSizeUploads = 64;  // held by all callers together
constexpr std::uint64_t kPartOverheadBytes = 128;
// An upload expires this long after its latest part. A part that is smaller than
// kPartBytesPerRenewal earns only its share of that time.
constexpr Millis kUploadIdleTime{120'000};
constexpr std::int64_t kPartBytesPerRenewal = 4 << 10;

struct UploadPosition {
  std::string id;
  std::uint64_t bytes;
};

Result<UploadPosition> parse_upload_position(std::string_view line) {
  const std::size_t space = line.find(' ');
  if (space > 0 && space <= kUploadIdBytes)
    if (const auto bytes = parse_number<std::uint64_t>(line.substr(space + 1)))
      return UploadPosition{std::string(line.substr(0, space)), *bytes};
  return failed(Code::kRejected,
                fmt::format("expected an upload's id of 1 to {} bytes, a space and a byte count",
                            kUploadIdBytes));
}

}  // namespace

Status Uploads::add(const Caller& caller, std::string_view part, Instant now) {
  const std::string_view line = part.substr(0, part.find('\n'));
  const Result<UploadPosition> at = parse_upload_position(line);
  if (!at) return std::unexpected(at.error());
  const std::string_view bytes = part.substr(std::min(line.size() + 1, part.size()));
  if (at->bytes > body_bytes_ || at->bytes + bytes.size() > body_bytes_)
    return failed(Code::kRejected,
                  fmt::format("the upload exceeds {} bytes (http.body_bytes)", body_bytes_));

  expire(now);
  const MutexLock lock(mutex_);
  const Name name{caller.who ? caller.who->key : "", at->id};
  const std::uint64_t cost = bytes.size() + kPartOverheadBytes;
  const std::uint64_t held = charge_.bytes() + cost;
  if (charge_.bytes() > body_bytes_ && charge_.memory().is_short())
    return std::unexpected(ClientMemory::refusal());
  if (held > kFullSizeUploads * body_bytes_ ||
      (uploads_.size() >= kUploadsMax && !uploads_.contains(name)))
    return failed(Code::kOverloaded, "too many uploads are in progress; retry later");
  Upload& upload = uploads_.try_emplace(name, Upload{{}, 0, now + kUploadIdleTime}).first->second;
  if (!upload.parts.try_emplace(at->bytes, bytes).second) return {};
  upload.cost += cost;
  charge_.add(cost);
  const Millis earned{kUploadIdleTime.count * std::ssize(bytes) / kPartBytesPerRenewal};
  upload.expires = std::min(upload.expires + earned, now + kUploadIdleTime);
  return {};
}

void Uploads::expire(Instant now) {
  const MutexLock lock(mutex_);
  std::erase_if(uploads_, [&](const auto& entry) WAGGLE_REQUIRES(mutex_) {
    if (entry.second.expires <= now) charge_.remove(entry.second.cost);
    return entry.second.expires <= now;
  });
}

Result<std::string> Uploads::take(const Caller& caller, std::string_view header) {
  const Result<UploadPosition> end = parse_upload_position(header);
  if (!end) return failed(Code::kRejected, "Waggle-Upload: " + end.error().text);
  MutexLock lock(mutex_);
  const auto found = uploads_.extract({caller.who ? caller.who->key : "", end->id});
  if (found) charge_.remove(found.mapped().cost);
  lock.unlock();
  std::string body;
  if (found)
    for (const auto& [offset, bytes] : found.mapped().parts)
      if (offset == body.size()) body += bytes;
  if (body.size() == end->bytes) return body;
  return failed(Code::kUnavailable,
                fmt::format("upload_incomplete: this server has the first {} of {} bytes",
                            body.size(), end->bytes));
}

}  // namespace waggle::gateway::http
