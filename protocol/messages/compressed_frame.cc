#include "protocol/messages/compressed_frame.h"

#include <algorithm>
#include <optional>

#include "base/bytes.h"
#include "base/limits.h"

namespace waggle {
namespace {

constexpr std::string_view kCompressedMark = "WGZ1";
constexpr std::size_t kMaxCompressionRatio = 32;

ByteReader after_compressed_mark(std::string_view frame) {
  return {"compressed frame", frame.substr(kCompressedMark.size())};
}

}  // namespace

std::string compress_frame(std::string frame, Packing packing) {
  if (packing == Packing::kNone || frame.size() > limits::kFrameBytes) return frame;
  const std::optional<std::string> packed = pack(frame, {}, packing);
  if (!packed) return frame;
  ByteWriter out;
  out.raw(kCompressedMark);
  out.number(frame.size());
  out.string(*packed);
  std::string wrapped = out.take();
  wrapped.resize(std::max(wrapped.size(), frame.size() / kMaxCompressionRatio + 1));
  if (wrapped.size() * 10 > frame.size() * 7) return frame;
  return wrapped;
}

bool is_compressed_frame(std::string_view frame) {
  return frame.starts_with(kCompressedMark);
}

std::size_t expanded_size(std::string_view frame) {
  return is_compressed_frame(frame) ? after_compressed_mark(frame).number() : frame.size();
}

Result<std::string> expand_frame(std::string_view frame) {
  ByteReader in = after_compressed_mark(frame);
  const std::size_t size =
      in.number(std::min(limits::kFrameBytes, frame.size() * kMaxCompressionRatio));
  const std::string_view packed = in.string(size);
  if (in.failed()) return std::unexpected(in.finish().error());
  Result<std::string> plain = unpack(packed, size);
  if (plain && (plain->size() != size || is_compressed_frame(*plain)))
    return failed(Code::kRejected, "compressed frame: expected a plain frame of the declared size");
  return plain;
}

}  // namespace waggle
