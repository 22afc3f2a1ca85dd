#include "client/value_stream.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "crdt/value.h"
#include "protocol/values/content_check.h"

namespace waggle {
namespace {

// A large sealed value is a series of segments, each a length(8) and a sealed register. That holds
// the previous segment's tag, a byte that marks the last one, and a part of the value. So segments
// cannot be dropped, reordered or taken from another value.
constexpr std::size_t kSegmentBytes = kValueChunkBytes - 64;
constexpr std::size_t kSegmentLengthBytes = 8;
// A register's own encoding takes a few bytes when it is sealed.
constexpr std::size_t kSealedRegisterBytes = kSealedStepMax - 4;

// No key contains this byte, so a segment never opens as a value.
Key segment_key(const Key& key) {
  return Key(key.value() + '\xff');
}

std::string tag_of(std::string_view segment) {
  return std::string(segment.substr(segment.size() - kSealedTagBytes));
}

std::unexpected<Error> too_large() {
  return failed(Code::kRejected, "the value is larger than the limit of 1 GiB");
}

// Reads a source in pieces of any chosen size, and checks it against its content type.
class PieceReader {
 public:
  PieceReader(ValueSource source, std::uint64_t limit)
      : source_(std::move(source)), limit_(limit), check_(source_.content) {}

  [[nodiscard]] std::optional<std::uint64_t> size() const { return source_.size; }
  // Returns the number of bytes that can be taken: `bytes`, or fewer at the end.
  Result<std::size_t> fill(std::size_t bytes) {
    while (!ended_ && buffer_.size() - taken_ < bytes) {
      Result<std::string> piece = source_.next();
      if (!piece) return std::unexpected(std::move(piece.error()));
      ended_ = piece->empty();
      read_ += piece->size();
      if (read_ > limit_) return too_large();
      if (Status valid = ended_ ? check_.finish() : check_.add(*piece); !valid)
        return std::unexpected(std::move(valid.error()));
      buffer_.erase(0, std::exchange(taken_, 0));
      buffer_ = buffer_.empty() ? *std::move(piece) : std::move(buffer_) + *piece;
    }
    return std::min(bytes, buffer_.size() - taken_);
  }
  Result<std::string> take(std::size_t bytes) {
    const Result<std::size_t> size = fill(bytes);
    if (!size) return std::unexpected(size.error());
    if (*size == buffer_.size()) return std::exchange(buffer_, {});
    return buffer_.substr(std::exchange(taken_, taken_ + *size), *size);
  }
  // Null if the source cannot be rewound. `reset` is called with it.
  std::function<Status()> rewinder(std::function<void()> reset = [] {}) {
    if (!source_.rewind) return nullptr;
    return [this, reset = std::move(reset)] {
      buffer_.clear();
      read_ = taken_ = 0;
      ended_ = false;
      check_ = ContentCheck(source_.content);
      reset();
      return source_.rewind();
    };
  }

 private:
  ValueSource source_;
  const std::uint64_t limit_;
  ContentCheck check_;
  std::string buffer_;
  std::size_t taken_ = 0;
  std::uint64_t read_ = 0;
  bool ended_ = false;
};

Result<Register> store_chunks(PieceReader& reader, ContentType content, const StoreChunks& store) {
  ValueSource chunks{content, [&] { return reader.take(kValueChunkBytes); }, reader.rewinder(),
                     reader.size()};
  const Result<Stub> stub = store(chunks);
  if (!stub) return std::unexpected(stub.error());
  return to_register(*stub);
}

Result<Register> store_sealed(const SwarmId& swarm, const SealingKey& sealing, const Key& key,
                              ContentType content, PieceReader& plain, const StoreChunks& store) {
  std::string tag(kSealedTagBytes, '\0');
  const auto next_segment = [&]() -> Result<std::string> {
    const Result<std::size_t> left = plain.fill(kSegmentBytes + 1);
    if (!left) return std::unexpected(left.error());
    if (*left == 0) return std::string();
    const char last = *left <= kSegmentBytes ? 1 : 0;
    const Result<Register> segment =
        sealing.seal(swarm, segment_key(key), {content, tag + last + *plain.take(kSegmentBytes)});
    if (!segment) return std::unexpected(segment.error());
    tag = tag_of(segment->bytes);
    ByteWriter out(kSegmentLengthBytes + segment->bytes.size());
    out.fixed64(segment->bytes.size());
    out.raw(segment->bytes);
    return out.take();
  };
  PieceReader sealed({ContentType::kSealed, next_segment,
                      plain.rewinder([&] { tag.assign(kSealedTagBytes, '\0'); }), plain.size()},
                     kStoredValueBytes);
  return store_chunks(sealed, ContentType::kSealed, store);
}

class SegmentReader {
 public:
  SegmentReader(SwarmId swarm, const GroupKeys& keys, Key key, ValueSource chunks)
      : swarm_(std::move(swarm)),
        keys_(keys),
        key_(std::move(key)),
        stored_(std::move(chunks), kStoredValueBytes) {}

  [[nodiscard]] bool ended() const { return ended_; }
  // The plaintext of the next segment. Empty at the end.
  Result<Register> next() {
    if (ended_) return Register{};
    Result<std::string> bytes = stored_.take(kSegmentLengthBytes);
    if (bytes)
      bytes = stored_.take(std::min(ByteReader("segment", *bytes).fixed64(), 2 * kValueChunkBytes));
    if (!bytes) return std::unexpected(std::move(bytes.error()));
    if (!check_sealed(*bytes)) return refused({0, Unopened::kForged});
    const Register segment{ContentType::kSealed, *std::move(bytes)};
    Register opened = keys_.open(swarm_, key_, segment, segment_key(key_));
    if (opened.content == ContentType::kSealed) return refused(note_of(opened));
    if (opened.bytes.size() <= tag_.size() + 1 || !opened.bytes.starts_with(tag_))
      return refused({note_of(segment).fingerprint, Unopened::kForged});
    ended_ = opened.bytes[tag_.size()] != 0;
    opened.bytes.erase(0, tag_.size() + 1);
    tag_ = tag_of(segment.bytes);
    return opened;
  }

 private:
  [[nodiscard]] std::unexpected<Error> refused(const SealedNote& note) const {
    return failed(note.why == Unopened::kNoKey ? Code::kDenied : Code::kCorrupt,
                  fmt::format("'{}' can't be read: {}", key_.value(), to_text(note)));
  }

  const SwarmId swarm_;
  const GroupKeys& keys_;
  const Key key_;
  PieceReader stored_;
  std::string tag_ = std::string(kSealedTagBytes, '\0');
  bool ended_ = false;
};

}  // namespace

Result<ValueSource> open_sealed(const SwarmId& swarm, const GroupKeys& keys, const Key& key,
                                ValueSource chunks) {
  const auto segments = std::make_shared<SegmentReader>(swarm, keys, key, std::move(chunks));
  Result<Register> first = segments->next();
  if (!first) return std::unexpected(std::move(first.error()));
  return ValueSource{first->content,
                     [segments, ahead = std::move(first->bytes)]() mutable -> Result<std::string> {
                       if (!ahead.empty()) return std::exchange(ahead, {});
                       Result<Register> segment = segments->next();
                       if (!segment) return std::unexpected(std::move(segment.error()));
                       return std::move(segment->bytes);
                     }};
}

bool may_be_large(const Op& op, const GroupKeys* keys) {
  const auto* put = std::get_if<PutOp>(&op);
  return put != nullptr && put->type == ValueType::kRegister &&
         put->bytes.size() > (keys != nullptr ? kSealedRegisterBytes : limits::kValueBytes);
}

ValueSource source_of(Register value) {
  const auto bytes = std::make_shared<const std::string>(std::move(value.bytes));
  const auto at = std::make_shared<std::size_t>();
  return {value.content,
          [=] {
            std::string piece = bytes->substr(*at, kValueChunkBytes);
            *at += piece.size();
            return piece;
          },
          [=] {
            *at = 0;
            return Status();
          },
          bytes->size()};
}

ValueSource chunks_of(const Stub& stub, FetchChunk fetch) {
  const auto index = std::make_shared<std::uint32_t>();
  return {stub.content,
          [=, fetch = std::move(fetch)]() -> Result<std::string> {
            return *index < stub.chunks() ? fetch((*index)++) : std::string();
          },
          [=] {
            *index = 0;
            return Status();
          },
          stub.size};
}

Result<Register> store_value(const SwarmId& swarm, const GroupKeys* keys, const Key& key,
                             ValueSource source, const StoreChunks& store) {
  const ContentType content = source.content;
  // A value that is sealed already is copied as it is.
  const bool is_sealed = content == ContentType::kSealed;
  const std::uint64_t limit = is_sealed ? kStoredValueBytes : kLargeValueBytes;
  if (source.size > limit) return too_large();
  const GroupKey* const group =
      keys != nullptr && !is_sealed ? keys->sealing(key.value()) : nullptr;
  const std::size_t fits = group != nullptr ? kSealedRegisterBytes : limits::kValueBytes;
  PieceReader reader(std::move(source), limit);
  const Result<std::size_t> size = reader.fill(fits + 1);
  if (!size) return std::unexpected(size.error());
  if (*size <= fits) return Register{content, *reader.take(fits)};
  return group != nullptr ? store_sealed(swarm, group->sealing, key, content, reader, store)
                          : store_chunks(reader, content, store);
}

Result<ContentType> read_value(const SwarmId& swarm, const GroupKeys* keys, const Key& key,
                               const Stub& stub, ByteRange range, const FetchChunk& fetch,
                               const ValueSink& sink) {
  const bool opens = keys != nullptr && stub.content == ContentType::kSealed;
  const std::uint64_t end = range.end();
  const std::uint64_t chunk_bytes = stub.large() ? kValueChunkBytes : limits::kValueBytes;
  // Offsets count the plain bytes, so a sealed value is read from its start.
  auto index =
      static_cast<std::uint32_t>(opens ? 0 : std::min(range.offset, stub.size) / chunk_bytes);
  std::uint64_t position = index * chunk_bytes;
  const bool from_start = index == 0;
  Stub received{stub.content};
  const auto next_chunk = [&]() -> Result<std::string> {
    if (index >= stub.chunks()) return std::string();
    Result<std::string> chunk = fetch(index++);
    if (!chunk || !from_start) return chunk;
    received.extend(*chunk);
    const bool matches = stub.large() ? received.same_value(stub)
                                      : content_hash(Register{stub.content, *chunk}) == stub.hash;
    if (index < stub.chunks() || matches) return chunk;
    return failed(Code::kCorrupt,
                  fmt::format("the value of '{}' does not match its hash", key.value()));
  };
  const ValueSink in_range = [&](std::string_view bytes) {
    const std::uint64_t start = std::exchange(position, position + bytes.size());
    const std::uint64_t from = std::clamp(range.offset, start, position);
    const std::uint64_t to = std::clamp(end, start, position);
    return from < to ? sink(bytes.substr(from - start, to - from)) : Status();
  };
  if (opens && stub.large()) {
    SegmentReader segments(swarm, *keys, key, {stub.content, next_chunk});
    while (true) {
      const Result<Register> plain = segments.next();
      if (Status taken = plain ? in_range(plain->bytes) : to_status(plain); !taken)
        return std::unexpected(std::move(taken.error()));
      if (segments.ended() || position >= end) return plain->content;
    }
  }
  ContentType content = stub.content;
  while (index < stub.chunks() && position < end) {
    Result<std::string> chunk = next_chunk();
    if (!chunk) return std::unexpected(std::move(chunk.error()));
    Register piece{content, *std::move(chunk)};
    if (opens) piece = keys->open(swarm, key, piece);
    if (opens && piece.content == ContentType::kSealed)
      return failed(Code::kDenied,
                    fmt::format("'{}' can't be read: {}", key.value(), to_text(note_of(piece))));
    content = piece.content;
    if (Status taken = in_range(piece.bytes); !taken)
      return std::unexpected(std::move(taken.error()));
  }
  return content;
}

}  // namespace waggle
