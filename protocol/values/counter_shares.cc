#include "protocol/values/counter_shares.h"

#include <iterator>
#include <memory>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/limits.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

// Early exports can have this in place of the shares.
constexpr const char* kTooManyShares = "too many";
// A share takes fewer bytes here than in MergeState::bytes(), and each becomes two digits.
constexpr std::size_t kMaxSharesBytes = 2 * limits::kMergeStateBytes;

}  // namespace

RecordPtr attach_shares(const RecordPtr& record) {
  if (!record || !record->merge_state || record->merge_state->shares.empty()) return record;
  ByteWriter out;
  for (const auto& [owner, share] : record->merge_state->shares) {
    out.number(owner.first);
    out.string(owner.second.value());
    out.signed_number(share.total);
    if (share == OfferedTotal{share.total}) continue;
    out.number(share.run);
    out.string({});
    out.number(share.refused);
  }
  auto copy = std::make_shared<Record>(*record);
  copy->metadata[kSharesName] = hex_of(out.take());
  return copy;
}

Status check_metadata_with_shares(const Metadata& metadata) {
  const auto shares = metadata.find(kSharesName);
  if (shares == metadata.end()) return check_metadata(metadata);
  if (shares->second.size() > kMaxSharesBytes || !is_utf8(shares->second))
    return failed(Code::kRejected, "counter shares: expected at most 2 MiB of hexadecimal digits");
  Metadata others(metadata.begin(), shares);
  others.insert(std::next(shares), metadata.end());
  return check_metadata(others);
}

Result<MergeStatePtr> read_shares(const Metadata& metadata) {
  const auto found = metadata.find(kSharesName);
  if (found == metadata.end()) return MergeStatePtr();
  if (found->second == kTooManyShares)
    return failed(Code::kRejected, "the export lacks this value's counter shares; export it again");
  std::vector<std::uint8_t> decoded(found->second.size() / 2);
  if (!from_hex(found->second, decoded))
    return failed(Code::kRejected, "counter shares: expected hexadecimal digits");
  const std::string bytes(decoded.begin(), decoded.end());
  ByteReader in("counter shares", bytes);
  std::vector<MergeState::Shares::value_type> shares;
  while (!in.at_end()) {
    const PathHash path = in.number();
    const AgentId agent(in.string(limits::kIdBytes));
    if (agent.empty() && !shares.empty()) {
      shares.back().second.run = path;
      shares.back().second.refused = in.number();
      continue;
    }
    if (const Status valid = check_agent_id(agent.value()); !valid) in.fail(valid.error().text);
    shares.push_back({{path, agent}, {in.signed_number()}});
  }
  MergeState state;
  state.set_shares(std::move(shares));
  if (const Status whole = in.finish(); !whole) return std::unexpected(whole.error());
  if (state.bytes() > limits::kMergeStateBytes)
    return failed(Code::kRejected, "counter shares: there are more than a key can hold");
  return share_state(std::move(state));
}

}  // namespace waggle
