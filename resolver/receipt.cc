#include "resolver/receipt.h"

#include <fmt/format.h>

#include "base/limits.h"
#include "crdt/value.h"

namespace waggle {

ChainHash hash_of(const Receipt& receipt) {
  CanonicalBytes bytes;
  bytes.text(receipt.key.value());
  bytes.u64(receipt.version.value());
  bytes.u64(receipt.round.value());
  bytes.text(receipt.rule);
  bytes.u64(receipt.inputs.size());
  for (const ReceiptInput& input : receipt.inputs) {
    bytes.text(input.agent.value());
    bytes.u64(input.version.value());
    bytes.u64(input.hlc.bits);
    bytes.u64(input.content.high);
    bytes.u64(input.content.low);
    bytes.u8(input.ancestor ? 2 : input.committed ? 1 : 0);
  }
  bytes.u64(receipt.output.high);
  bytes.u64(receipt.output.low);
  bytes.text({reinterpret_cast<const char*>(receipt.previous.data()), receipt.previous.size()});
  bytes.u64(static_cast<std::uint64_t>(receipt.wall_millis));
  // Votes came later: a receipt without them has the hash that it always had.
  if (receipt.electorate != 0) {
    bytes.u64(receipt.electorate);
    for (const ReceiptInput& input : receipt.inputs) bytes.u64(input.weight);
  }
  return chain_hash(bytes.bytes());
}

ReceiptInput input_of(const AgentId& agent, Revision version, Hlc hlc,
                      const std::optional<Register>& value, bool committed) {
  ReceiptInput input;
  input.agent = agent;
  input.version = version;
  input.hlc = hlc;
  input.committed = committed;
  if (!value) return input;
  input.content = content_hash(*value);
  if (value->bytes.size() <= limits::kReceiptValueBytes && value->content != ContentType::kDetached)
    input.value = value;
  return input;
}

ReceiptInput input_of(const Record& standing) {
  ReceiptInput input = input_without_merge_state(standing);
  if (standing.merge_state) input.merge_state = *standing.merge_state;
  return input;
}

ReceiptInput input_without_merge_state(const Record& standing) {
  std::optional<Register> value;
  if (const auto* reg = register_in(&standing)) value = *reg;
  ReceiptInput input =
      input_of(standing.writer.agent, standing.version, standing.stamp(), value, true);
  if (!value && standing.live() && size_of(*standing.value) <= limits::kReceiptValueBytes)
    input.typed_value = standing.value;
  input.content = standing.content;
  return input;
}

ReceiptInput input_of(const AgentId& agent, const Offer& offer) {
  ReceiptInput input = input_of(agent, offer.based_on, offer.stamp(), offer.value, false);
  input.crdt = offer.hints.crdt;
  input.merge_state->clock = offer.hints.clock;
  return input;
}

std::string to_hex(const ChainHash& hash) {
  std::string text;
  for (const std::uint8_t byte : hash) text += fmt::format("{:02x}", byte);
  return text;
}

}  // namespace waggle
