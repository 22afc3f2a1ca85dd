#include "memory/snapshot/encrypted_snapshot.h"

#include <algorithm>
#include <cstring>
#include <tuple>
#include <utility>

#include <sodium.h>

#include "base/bytes.h"
#include "memory/encryption/file_cipher.h"

namespace waggle {
namespace {

constexpr std::size_t kFrameBytes = std::size_t{64} << 10;  // of text
constexpr std::size_t kFrameExtra = crypto_secretstream_xchacha20poly1305_ABYTES;
constexpr unsigned char kLast = crypto_secretstream_xchacha20poly1305_TAG_FINAL;
static_assert(std::tuple_size_v<CipherNonce> == crypto_secretstream_xchacha20poly1305_HEADERBYTES);

}  // namespace

struct SnapshotEncryption::Stream {
  crypto_secretstream_xchacha20poly1305_state state;
};
struct SnapshotDecryption::Stream {
  crypto_secretstream_xchacha20poly1305_state state;
};

// ---- writing -----------------------------------------------------------------------------------

SnapshotEncryption::SnapshotEncryption(const StoreKeyPtr& key, SnapshotSink sink)
    : sink_(std::move(sink)), stream_(key ? std::make_unique<Stream>() : nullptr) {
  if (!key) return;
  CipherNonce nonce{};
  const StoreKeyPtr own = derived_key(*key, CipherUse::kSnapshot);
  crypto_secretstream_xchacha20poly1305_init_push(&stream_->state, nonce.data(),
                                                  own->bytes().data());
  head_ = cipher_head(*key, CipherUse::kSnapshot, nonce);
}

SnapshotEncryption::~SnapshotEncryption() {
  if (stream_) sodium_memzero(&stream_->state, sizeof stream_->state);
}

Status SnapshotEncryption::write(std::string_view bytes) {
  if (!stream_) return sink_(bytes);
  while (!bytes.empty()) {
    const std::size_t part = std::min(bytes.size(), kFrameBytes - waiting_.size());
    waiting_ += bytes.substr(0, part);
    bytes.remove_prefix(part);
    if (waiting_.size() < kFrameBytes) return {};
    if (Status written = write_frame(false); !written) return written;
  }
  return {};
}

Status SnapshotEncryption::finish() {
  return stream_ ? write_frame(true) : Status();
}

Status SnapshotEncryption::write_frame(bool last) {
  const std::size_t length = waiting_.size() + kFrameExtra;
  std::string frame = std::exchange(head_, {});
  for (int shift = 0; shift < 32; shift += 8) frame.push_back(static_cast<char>(length >> shift));
  const std::size_t at = frame.size();
  frame.resize(at + length);
  crypto_secretstream_xchacha20poly1305_push(&stream_->state, writable_octets(frame) + at, nullptr,
                                             octets(waiting_), waiting_.size(), nullptr, 0,
                                             last ? kLast : 0);
  waiting_.clear();
  return sink_(frame);
}

// ---- reading -----------------------------------------------------------------------------------

SnapshotDecryption::SnapshotDecryption(std::string name, StoreKeyPtr key, SnapshotSource source)
    : name_(std::move(name)), key_(std::move(key)), source_(std::move(source)) {}

SnapshotDecryption::~SnapshotDecryption() {
  if (stream_) sodium_memzero(&stream_->state, sizeof stream_->state);
}

Result<std::size_t> SnapshotDecryption::read(char* bytes, std::size_t size) {
  if (!begun_)
    if (Status begun = begin(); !begun) return std::unexpected(begun.error());
  while (given_ == ready_.size()) {
    if (!stream_) return source_(bytes, size);
    if (over_) return 0;
    if (Status next = next_frame(); !next) return std::unexpected(next.error());
  }
  const std::size_t part = std::min(size, ready_.size() - given_);
  std::memcpy(bytes, ready_.data() + given_, part);
  given_ += part;
  return part;
}

Status SnapshotDecryption::begin() {
  begun_ = true;
  Result<std::string> head = take(kCipherHeadBytes);
  if (!head) return std::unexpected(head.error());
  switch (check_head(*head, CipherUse::kSnapshot, key_.get())) {
    case HeadState::kPlain:
      if (key_)
        return failed(Code::kDenied, name_ +
                                         ": is not encrypted, so the given key cannot authenticate "
                                         "it; pass --plain if it was saved without a key");
      ready_ = std::move(*head);
      return {};
    case HeadState::kDamaged:
      return damaged("invalid header");
    case HeadState::kOtherKey:
      return failed(
          Code::kDenied,
          name_ +
              (key_ ? ": is encrypted with another key; pass the matching key file with --store-key"
                    : ": is encrypted; pass its key file with --store-key"));
    case HeadState::kFits:
      break;
  }
  stream_ = std::make_unique<Stream>();
  const StoreKeyPtr own = derived_key(*key_, CipherUse::kSnapshot);
  if (crypto_secretstream_xchacha20poly1305_init_pull(&stream_->state, nonce_of(*head).data(),
                                                      own->bytes().data()) != 0)
    return damaged("invalid header");
  return {};
}

Status SnapshotDecryption::next_frame() {
  const Result<std::string> prefix = take(4);
  if (!prefix) return std::unexpected(prefix.error());
  std::size_t length = 0;
  for (std::size_t i = prefix->size(); i-- > 0;)
    length = length << 8 | static_cast<unsigned char>((*prefix)[i]);
  if (prefix->size() < 4) return damaged("the file is truncated");
  if (length < kFrameExtra || length > kFrameBytes + kFrameExtra)
    return damaged("invalid frame length");
  Result<std::string> frame = take(length);
  if (!frame) return std::unexpected(frame.error());
  if (frame->size() < length) return damaged("the file is truncated");
  ready_.resize(length - kFrameExtra);
  given_ = 0;
  unsigned char tag = 0;
  if (crypto_secretstream_xchacha20poly1305_pull(&stream_->state, writable_octets(ready_), nullptr,
                                                 &tag, octets(*frame), frame->size(), nullptr,
                                                 0) != 0) {
    ready_.clear();
    return damaged("a frame was modified or reordered");
  }
  over_ = tag == kLast;
  if (!over_) return {};
  const Result<std::string> behind = take(1);
  if (!behind) return std::unexpected(behind.error());
  return behind->empty() ? Status() : damaged("unexpected data after the end");
}

Result<std::string> SnapshotDecryption::take(std::size_t size) {
  std::string bytes(size, '\0');
  std::size_t at = 0;
  while (at < size) {
    const Result<std::size_t> got = source_(bytes.data() + at, size - at);
    if (!got) return std::unexpected(got.error());
    if (*got == 0) break;
    at += *got;
  }
  bytes.resize(at);
  return bytes;
}

std::unexpected<Error> SnapshotDecryption::damaged(std::string_view text) const {
  return failed(Code::kCorrupt, name_ + ": the encrypted snapshot is damaged: " +
                                    std::string(text) + "; " + std::string(kSnapshotRemedy));
}

}  // namespace waggle
