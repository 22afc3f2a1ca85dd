#include "base/gzip.h"

#define ZLIB_CONST
#include <zlib.h>

namespace waggle {
namespace {

constexpr int kGzipWindowBits = MAX_WBITS + 16;  // adding 16 selects the gzip wrapper
constexpr int kGzipMemoryLevel = 8;

z_stream zlib_stream(std::string_view input, std::string& output) {
  z_stream stream{};
  stream.next_in = reinterpret_cast<const Bytef*>(input.data());
  stream.avail_in = static_cast<uInt>(input.size());
  stream.next_out = reinterpret_cast<Bytef*>(output.data());
  stream.avail_out = static_cast<uInt>(output.size());
  return stream;
}

}  // namespace

std::optional<std::string> gzip_compress(std::string_view bytes, std::size_t bytes_max) {
  std::string packed(bytes_max, '\0');
  z_stream stream = zlib_stream(bytes, packed);
  if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipWindowBits, kGzipMemoryLevel,
                   Z_DEFAULT_STRATEGY) != Z_OK)
    return std::nullopt;
  const bool complete = deflate(&stream, Z_FINISH) == Z_STREAM_END;
  packed.resize(stream.total_out);
  deflateEnd(&stream);
  if (!complete) return std::nullopt;
  return packed;
}

Result<std::string> gzip_expand(std::string_view packed, std::size_t bytes_max) {
  // The last four bytes hold the expanded size, which inflate() verifies.
  std::size_t size = 0;
  for (std::size_t i = 1; i <= 4 && i <= packed.size(); ++i)
    size = (size << 8) | static_cast<unsigned char>(packed[packed.size() - i]);
  if (size > bytes_max) return failed(Code::kRejected, "packed value: the gzip data is too large");
  std::string bytes(size, '\0');
  z_stream stream = zlib_stream(packed, bytes);
  const bool complete = inflateInit2(&stream, kGzipWindowBits) == Z_OK &&
                        inflate(&stream, Z_FINISH) == Z_STREAM_END && stream.avail_in == 0;
  inflateEnd(&stream);
  if (!complete) return failed(Code::kRejected, "packed value: the gzip data is damaged");
  return bytes;
}

}  // namespace waggle
