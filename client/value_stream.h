#pragma once

// The two ends of a streamed value, and the sealing of one that is too large for a register.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.h"
#include "base/status.h"
#include "crdt/op.h"
#include "crdt/stub.h"
#include "runtime/io/keys/group_keys.h"

namespace waggle {

// An error of any of these functions ends the transfer with that error.
struct ValueSource {
  ContentType content = ContentType::kBytes;
  // The next bytes, at best kValueChunkBytes of them. Empty at the end.
  std::function<Result<std::string>()> next = {};
  // Starts again at the first byte. With it, an upload continues one that was interrupted.
  std::function<Status()> rewind = {};
  std::optional<std::uint64_t> size = {};  // if it is known, so that too much is refused at once
};
using ValueSink = std::function<Status(std::string_view bytes)>;

// The part of a value that is read.
struct ByteRange {
  std::uint64_t offset = 0;
  std::uint64_t length = UINT64_MAX;

  [[nodiscard]] std::uint64_t end() const { return offset + std::min(length, UINT64_MAX - offset); }
};

// A read starts again if its value was replaced and erased before it had delivered anything.
class ReadAttempts {
 public:
  [[nodiscard]] ValueSink watch(ValueSink sink) {
    return [this, sink = std::move(sink)](std::string_view bytes) {
      repeats_left_ = 0;
      return sink(bytes);
    };
  }
  [[nodiscard]] bool may_repeat(const Error& error) {
    return error.code == Code::kStale && repeats_left_-- > 0;
  }

 private:
  int repeats_left_ = 4;
};

// True if the operation puts a register that may not fit in a message, once it is sealed.
[[nodiscard]] bool may_be_large(const Op& op, const GroupKeys* keys);
[[nodiscard]] ValueSource source_of(Register value);

// Takes a source whose pieces are exactly the chunks of the stored value, and returns its stub.
using StoreChunks = std::function<Result<Stub>(ValueSource& chunks)>;
// Reads the source. Returns the value itself if it fits in a register, and otherwise the stub from
// `store`. Such a value is sealed first if one of `keys` is for its key. Text and JSON are checked.
[[nodiscard]] Result<Register> store_value(const SwarmId& swarm, const GroupKeys* keys,
                                           const Key& key, ValueSource source,
                                           const StoreChunks& store);

// Gets the stored chunk with that index. It may read ahead.
using FetchChunk = std::function<Result<std::string>(std::uint32_t index)>;
// The stored chunks of a large value, as a source.
[[nodiscard]] ValueSource chunks_of(const Stub& stub, FetchChunk fetch);
// The plaintext of a large sealed value, as a source that cannot be rewound. It borrows `keys`.
[[nodiscard]] Result<ValueSource> open_sealed(const SwarmId& swarm, const GroupKeys& keys,
                                              const Key& key, ValueSource chunks);
// Passes the range of a detached value to the sink, opened if it is sealed, and returns its content
// type. If the range is all of it, its hash is verified before the last piece.
[[nodiscard]] Result<ContentType> read_value(const SwarmId& swarm, const GroupKeys* keys,
                                             const Key& key, const Stub& stub, ByteRange range,
                                             const FetchChunk& fetch, const ValueSink& sink);

}  // namespace waggle
