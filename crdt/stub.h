#pragma once

// A stub stands for a detached value, whose bytes are only in the coordinator's store. It is a
// register of the content type kDetached, so versions, conditions and history treat it like any
// other. In the encodings of base/bytes.h:
//
//   stub := content_type(1) size hash(16) id queued(1)
//
// A large value's hash is XXH3-128 over the content type, the hash so far and that of the next
// chunk, starting from zero. Its id is random with the top bit set; any other derives from the
// revision of its commit. Ids are never reused.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/hash.h"
#include "base/limits.h"
#include "crdt/small_types.h"

namespace waggle {

inline constexpr std::uint64_t kLargeValueBytes = std::uint64_t{1} << 30;
// Leaves room for sealing.
inline constexpr std::uint64_t kStoredValueBytes = kLargeValueBytes + kLargeValueBytes / 256;
// A large value is stored, hashed and sent in chunks of this size. DO NOT CHANGE it.
inline constexpr std::size_t kValueChunkBytes = std::size_t{256} << 10;

struct Stub {
  ContentType content = ContentType::kBytes;
  std::uint64_t size = 0;
  // The value's content hash. That of a large value is chained over its chunks.
  Hash128 hash = {};
  // With the key, it names the stored bytes. 0 until the coordinator has assigned one.
  std::uint64_t id = 0;
  bool queued = false;  // the bytes are still in the writer's own store, under `id`

  // A large value fits in no message, so it is streamed. Any other is a single chunk.
  [[nodiscard]] bool large() const { return size > limits::kValueBytes; }
  [[nodiscard]] std::uint32_t chunks() const {
    return large() ? static_cast<std::uint32_t>((size - 1) / kValueChunkBytes + 1) : 1;
  }
  [[nodiscard]] bool same_value(const Stub& other) const {
    return content == other.content && size == other.size && hash == other.hash;
  }
  // Adds the next chunk of a large value.
  void extend(std::string_view chunk);
  friend bool operator==(const Stub&, const Stub&) = default;
};

[[nodiscard]] Register to_register(const Stub& stub);
// Returns nothing if the bytes are malformed.
[[nodiscard]] std::optional<Stub> decode_stub(std::string_view bytes);
// The same for its base64 form, which JSON carries.
[[nodiscard]] std::optional<Stub> parse_stub(std::string_view text);

// Returns nothing for a null pointer or an ordinary register.
[[nodiscard]] inline std::optional<Stub> stub_of(const Register* value) {
  return value != nullptr && value->content == ContentType::kDetached ? decode_stub(value->bytes)
                                                                      : std::nullopt;
}
// The content type of the value itself, also if it is detached.
[[nodiscard]] inline ContentType content_of(const Register& value) {
  const std::optional<Stub> stub = stub_of(&value);
  return stub ? stub->content : value.content;
}

}  // namespace waggle
