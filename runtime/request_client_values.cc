// RequestClient: uploads and downloads of detached values.

#include <algorithm>
#include <deque>
#include <iterator>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "protocol/detached.h"
#include "protocol/messages/values.h"
#include "protocol/shape.h"
#include "runtime/request_client_parts.h"

namespace waggle {
namespace {

// Each try has another token, in case the coordinator has a different value under the first. The
// last token is random, so it is free, but cannot be resumed.
constexpr std::uint64_t kUploadTries = 8;

// Messages of one chunk keep the commits of other agents short. Where even the quickest round trip
// is long, more chunks fill the link, unless it is so slow that an interruption would lose much.
class MessageSize {
 public:
  [[nodiscard]] std::size_t chunks() const { return chunks_; }
  void note_round_trip(Millis took) {
    quickest_ = std::min(quickest_, took);
    const bool grow = quickest_ > Millis{10} && took < Millis{1'000};
    chunks_ = std::clamp<std::size_t>(grow ? 2 * chunks_ : chunks_ / 2, 1, kChunksPerMessage);
  }

 private:
  std::size_t chunks_ = 1;
  Millis quickest_ = kLongestWait;
};

}  // namespace

Result<Register> RequestClient::store_value(const Key& key, ValueSource source,
                                            std::int64_t timeout_millis) {
  if (Status shape = check_key(key.value()); !shape)
    return std::unexpected(std::move(shape.error()));
  return waggle::store_value(
      parts_->swarm, parts_->sealing.keys(), key, std::move(source),
      [&](ValueSource& chunks) { return upload(key, chunks, timeout_millis); });
}

Result<Stub> RequestClient::upload(const Key& key, ValueSource& chunks,
                                   std::int64_t timeout_millis) {
  if ((welcome().features & kFeatureDetachedValues) == 0)
    return failed(Code::kRejected, kLargeNeedsNewerCoordinator);
  for (std::uint64_t attempt = 0; attempt < kUploadTries; ++attempt) {
    if (attempt > 0 && !chunks.rewind) break;
    if (Status rewound = attempt > 0 ? chunks.rewind() : Status(); !rewound)
      return std::unexpected(std::move(rewound.error()));
    const Result<std::optional<Stub>> sent = parts_->upload(key, chunks, attempt, timeout_millis);
    if (!sent) return std::unexpected(sent.error());
    if (*sent) return **sent;
  }
  return failed(Code::kUnavailable,
                fmt::format("the coordinator has dropped the upload for '{}'; put the value again",
                            key.value()));
}

Result<std::optional<Stub>> RequestClient::Parts::upload(const Key& key, ValueSource& chunks,
                                                         std::uint64_t attempt,
                                                         std::int64_t timeout_millis) {
  Stub read{chunks.content};
  Stub received = read;
  std::uint64_t token = random.next();
  for (MessageSize size;;) {
    UploadRequest request{{}, random.id<RequestId>(), key, token, read};
    // The coordinator may be ahead, and then these chunks are only compared by their hash.
    const bool skipping = read.size < received.size;
    for (std::size_t i = 0; i < (skipping ? 1 : size.chunks()); ++i) {
      Result<std::string> chunk = chunks.next();
      if (!chunk) return std::unexpected(std::move(chunk.error()));
      if (chunk->empty()) break;
      read.extend(*chunk);
      request.bytes = i == 0 ? *std::move(chunk) : std::move(request.bytes) + *chunk;
    }
    if (request.bytes.empty()) return skipping ? std::nullopt : std::optional(read);
    if (request.before.size == 0 && chunks.rewind && attempt + 1 < kUploadTries)
      request.token = token = read.hash.low + attempt;
    if (!skipping) {
      const Instant sent_at = monotonic_now();
      const Result<UploadResult> result =
          exchange<UploadResult>(std::move(request), until(timeout_millis), "the upload");
      if (!result) return std::unexpected(result.error());
      received = result->received;
      size.note_round_trip(monotonic_now() - sent_at);
    }
    if (read.size >= received.size && !read.same_value(received)) return std::nullopt;
  }
}

FetchChunk RequestClient::fetcher(const Key& key, const Stub& stub, std::int64_t timeout_millis) {
  struct Fetched {
    std::uint32_t next = 0;  // the index of the first of `chunks`
    std::deque<std::string> chunks;
    MessageSize size;
  };
  return [=, this, held = std::make_shared<Fetched>()](std::uint32_t index) -> Result<std::string> {
    if (index != held->next || held->chunks.empty()) {
      Parts& p = *parts_;
      ValueRequest request{{}, p.random.id<RequestId>()};
      for (std::uint32_t next = index; next < stub.chunks() && next < index + held->size.chunks();
           ++next)
        request.chunks.push_back({key, stub, next});
      const Instant sent_at = monotonic_now();
      Result<ValueResult> result =
          p.exchange<ValueResult>(std::move(request), p.until(timeout_millis), "the download");
      if (!result) return std::unexpected(std::move(result.error()));
      if (result->chunks.empty()) return std::unexpected(value_is_gone(key));
      held->next = index;
      held->chunks.assign(std::move_iterator(result->chunks.begin()),
                          std::move_iterator(result->chunks.end()));
      held->size.note_round_trip(monotonic_now() - sent_at);
    }
    std::string chunk = std::move(held->chunks.front());
    held->chunks.pop_front();
    ++held->next;
    return chunk;
  };
}

Result<ContentType> RequestClient::read_value(const Key& key, const Stub& stub,
                                              const ValueSink& sink, std::int64_t timeout_millis,
                                              ByteRange range) {
  return waggle::read_value(parts_->swarm, parts_->sealing.keys(), key, stub, range,
                            fetcher(key, stub, timeout_millis), sink);
}

Status RequestClient::store_large_values(std::vector<Entry>& entries, std::int64_t timeout_millis) {
  for (Entry& entry : entries) {
    const std::optional<Stub> earlier = stub_of(entry.op);
    Result<Register> stored;
    if (may_be_large(entry.op, parts_->sealing.keys())) {
      auto& put = std::get<PutOp>(entry.op);
      stored =
          store_value(entry.key, source_of({put.content, std::move(put.bytes)}), timeout_millis);
    } else if (earlier && earlier->id != 0 && earlier->large()) {
      // A version that is put back is copied, because the history may delete its bytes at any time.
      ValueSource chunks = chunks_of(*earlier, fetcher(entry.key, *earlier, timeout_millis));
      const Result<Stub> copy = upload(entry.key, chunks, timeout_millis);
      if (!copy) return to_status(copy);
      stored = to_register(*copy);
    } else {
      continue;
    }
    if (!stored) return to_status(stored);
    entry.op = PutOp{stored->content, std::move(stored->bytes)};
  }
  return {};
}

}  // namespace waggle
