// RequestClient: uploads and downloads of detached values.

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "client/request_client_parts.h"
#include "protocol/messages/values.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

// Each try has another token, in case the coordinator has a different value under the first. The
// last token is random, so it is free, but cannot be resumed.
constexpr std::uint64_t kUploadTries = 8;

// The number of chunks in flight. It grows until they begin to queue, on the link or at the
// coordinator, where the writes of other agents would wait behind them.
class ChunkWindow {
 public:
  [[nodiscard]] std::size_t size() const { return size_; }
  void note_answer(const Conversation::Ahead& sent) {
    const Millis took = monotonic_now() - sent.sent_at;
    quickest_ = std::min(quickest_, took);
    const bool queued = took - quickest_ > quickest_ + kJitter;
    size_ = std::clamp<std::size_t>(queued ? size_ - 1 : size_ + 1, 1, kSizeMax);
  }

 private:
  static constexpr std::size_t kSizeMax = kValueResultBytes / kValueChunkBytes;
  static constexpr Millis kJitter{3};

  std::size_t size_ = 1;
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
  const Hlc began = parts_->stamp();
  for (std::uint64_t attempt = 0; attempt < kUploadTries; ++attempt) {
    if (attempt > 0 && !chunks.rewind) break;
    if (Status rewound = attempt > 0 ? chunks.rewind() : Status(); !rewound)
      return std::unexpected(std::move(rewound.error()));
    const Result<std::optional<Stub>> sent = parts_->upload(key, chunks, attempt, timeout_millis);
    if (!sent) return std::unexpected(sent.error());
    if (!*sent) continue;
    parts_->uploads_began.insert_or_assign((*sent)->hash, began);
    return **sent;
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
  // Each chunk in flight, with the value up to its end.
  std::deque<std::pair<std::shared_ptr<Conversation::Ahead>, Stub>> in_flight;
  ChunkWindow window;
  for (bool ended = false; !ended || !in_flight.empty();) {
    if (!ended && in_flight.size() < window.size()) {
      Result<std::string> chunk = chunks.next();
      if (!chunk) return std::unexpected(std::move(chunk.error()));
      ended = chunk->empty();
      if (ended) continue;
      const Stub before = read;
      read.extend(*chunk);
      if (before.size == 0 && chunks.rewind && attempt + 1 < kUploadTries)
        token = read.hash.low + attempt;
      // The coordinator may be ahead. It then compares the hash with the next chunk that it lacks.
      if (read.size <= received.size) continue;
      UploadRequest request{talk.session(),    random.id<RequestId>(), key, token, before,
                            *std::move(chunk), chunks.size.value_or(0)};
      in_flight.emplace_back(talk.send_ahead(std::move(request)), read);
      continue;
    }
    const auto& [sent, expected] = in_flight.front();
    const Result<Stub> stored = await_chunk(*sent, timeout_millis);
    if (!stored) return std::unexpected(stored.error());
    received = *stored;
    if (received.size <= expected.size && !received.same_value(expected)) return std::nullopt;
    window.note_answer(*sent);
    in_flight.pop_front();
  }
  return read.same_value(received) ? std::optional(read) : std::nullopt;
}

Result<Stub> RequestClient::Parts::await_chunk(Conversation::Ahead& sent,
                                               std::int64_t timeout_millis) {
  auto& request = get_as<UploadRequest>(sent.request);
  auto result = exchange<UploadResult>(request, until(timeout_millis), "the upload", false, &sent);
  if (result && result->received.size < request.before.size) {
    // It may have arrived before a chunk that had to be repeated.
    request.request = random.id<RequestId>();
    result = exchange<UploadResult>(request, until(timeout_millis), "the upload");
  }
  if (!result) return std::unexpected(std::move(result.error()));
  return result->received;
}

FetchChunk RequestClient::fetcher(const Key& key, const Stub& stub, std::int64_t timeout_millis,
                                  ByteRange range) {
  struct Fetches {
    std::uint32_t first = 0;  // the index of the first one in flight
    std::deque<std::shared_ptr<Conversation::Ahead>> in_flight;
    ChunkWindow window;
  };
  const std::uint64_t end = std::min(range.end(), stub.large() ? stub.size : 0);
  return [=, this, held = std::make_shared<Fetches>()](std::uint32_t index) -> Result<std::string> {
    Parts& p = *parts_;
    auto& [first, in_flight, window] = *held;
    if (std::exchange(first, index + 1) != index) in_flight.clear();
    while (in_flight.size() < window.size()) {
      const auto next = static_cast<std::uint32_t>(index + in_flight.size());
      if (next > index && next * kValueChunkBytes >= end) break;
      in_flight.push_back(p.talk.send_ahead(
          ValueRequest{p.talk.session(), p.random.id<RequestId>(), {{key, stub, next}}}));
    }
    const std::shared_ptr<Conversation::Ahead> sent = std::move(in_flight.front());
    in_flight.pop_front();
    Result<ValueResult> result =
        p.exchange<ValueResult>(get_as<ValueRequest>(sent->request), p.until(timeout_millis),
                                "the download", false, sent.get());
    if (!result) return std::unexpected(std::move(result.error()));
    if (result->chunks.empty()) return std::unexpected(value_is_gone(key));
    window.note_answer(*sent);
    return std::move(result->chunks.front());
  };
}

Result<ContentType> RequestClient::read_value(const Key& key, const Stub& stub,
                                              const ValueSink& sink, std::int64_t timeout_millis,
                                              ByteRange range) {
  return waggle::read_value(parts_->swarm, parts_->sealing.keys(), key, stub, range,
                            fetcher(key, stub, timeout_millis, range), sink);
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
