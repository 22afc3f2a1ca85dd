// Encoding of vector clocks and per-key merge state.

#include "capnp/parts.h"

namespace waggle::codec {
namespace {

void write_share(wire::OfferedTotal::Builder to, MergeState::Shares::const_reference share) {
  to.setPath(share.first.first);
  to.setAgent(text_of(share.first.second));
  to.setTotal(share.second.total);
  to.setRun(share.second.run);
  to.setRefused(share.second.refused);
}

void write_stamp(wire::MergeEntry::Builder to, const std::pair<const PathHash, Hlc>& stamp) {
  to.setPath(stamp.first);
  to.setNumber(stamp.second.bits);
}

}  // namespace

void write(wire::MergeEntry::Builder to, const VectorClock::value_type& entry) {
  to.setName(text_of(entry.first));
  to.setNumber(entry.second);
}

VectorClock read_clock(capnp::List<wire::MergeEntry>::Reader list) {
  VectorClock clock;
  for (const auto entry : list)
    clock[read_text(entry.getName(), "vector clock name", limits::kIdBytes)] = entry.getNumber();
  return clock;
}

void write(wire::MergeState::Builder to, const MergeState& state) {
  write_list(state.shares, [&](unsigned size) { return to.initShares(size); }, write_share);
  write_list(state.stamps, [&](unsigned size) { return to.initStamps(size); }, write_stamp);
  write_list(state.clock, [&](unsigned size) { return to.initClock(size); }, write);
}

MergeState read(wire::MergeState::Reader from) {
  MergeState state;
  std::vector<MergeState::Shares::value_type> shares;
  for (const auto share : from.getShares())
    shares.push_back({{share.getPath(), read_agent(share.getAgent())},
                      {share.getTotal(), share.getRun(), share.getRefused()}});
  state.set_shares(std::move(shares));
  for (const auto stamp : from.getStamps()) state.stamps[stamp.getPath()] = {stamp.getNumber()};
  state.clock = read_clock(from.getClock());
  return state;
}

std::optional<ValueType> read_optional_type(std::uint8_t number) {
  const std::optional<ValueType> type = value_type_of(number);
  if (!type && number != 0) refuse_unsupported(fmt::format("unknown value type {}", number));
  return type;
}

}  // namespace waggle::codec
