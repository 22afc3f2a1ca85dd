#include "protocol/rounds/answer_delta.h"

#include <utility>

#include "protocol/messages/rounds.h"
#include "protocol/rounds/offer.h"

namespace waggle {

Hash128 answer_hash(const Answer& answer) {
  CanonicalBytes bytes;
  bytes.text(answer.key.value());
  bytes.u8(std::to_underlying(answer.kind));
  if (answer.kind != AnswerKind::kOffer) return bytes.hash();
  const Offer& offer = answer.offer;
  bytes.u8(std::to_underlying(offer.value.content));
  bytes.text(offer.value.bytes);
  bytes.u64(offer.based_on.value());
  bytes.u64(offer.hlc.bits);
  bytes.u8(offer.hints.crdt ? std::to_underlying(*offer.hints.crdt) : 0);
  bytes.u8((offer.hints.timestamp ? 1 : 0) | std::to_underlying(offer.hints.total) << 1);
  bytes.u64(offer.hints.timestamp.value_or(Hlc{}).bits);
  for (const auto& [name, count] : offer.hints.clock) {
    bytes.text(name);
    bytes.u64(count);
  }
  if (offer.basis != OfferBasis{}) {
    bytes.u8(std::to_underlying(offer.basis.source) | (offer.basis.put_since ? 0x80 : 0));
    bytes.u64(offer.basis.absent_at.value());
    bytes.u64(offer.basis.own.incarnation.value());
    bytes.u64(offer.basis.own.seq.value());
  }
  if (offer.basis.since != Hlc{} || offer.serial != Hlc{}) {
    bytes.u64(offer.basis.since.bits);
    bytes.u64(offer.basis.since_head.value());
    bytes.u64(offer.serial.bits);
  }
  return bytes.hash();
}

std::uint64_t scope_of(bool all, const std::vector<Key>& keys) {
  CanonicalBytes bytes;
  bytes.u8(all ? 1 : 0);
  for (const Key& key : keys) bytes.text(key.value());
  return bytes.hash().low;
}

}  // namespace waggle
