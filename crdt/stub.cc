#include "crdt/stub.h"

#include <utility>

#include "base/base64.h"
#include "base/bytes.h"

namespace waggle {

void Stub::extend(std::string_view chunk) {
  CanonicalBytes link;
  link.u8(std::to_underlying(content));
  for (const Hash128& part : {hash, hash128(chunk)}) {
    link.u64(part.high);
    link.u64(part.low);
  }
  hash = link.hash();
  size += chunk.size();
}

Register to_register(const Stub& stub) {
  ByteWriter out;
  out.u8(std::to_underlying(stub.content));
  out.number(stub.size);
  out.fixed64(stub.hash.high);
  out.fixed64(stub.hash.low);
  out.number(stub.id);
  out.u8(stub.queued ? 1 : 0);
  return {ContentType::kDetached, out.take()};
}

std::optional<Stub> decode_stub(std::string_view bytes) {
  ByteReader in("stub", bytes);
  const Stub stub{in.enumerator(ContentType::kSealed),
                  in.number(kStoredValueBytes),
                  {in.fixed64(), in.fixed64()},
                  in.number(),
                  in.number(1) == 1};
  return in.finish() && stub.content >= ContentType::kText ? std::optional(stub) : std::nullopt;
}

std::optional<Stub> parse_stub(std::string_view text) {
  return decode_stub(from_base64(text).value_or(""));
}

}  // namespace waggle
