#include "memory/rows/state_digest.h"

#include <fmt/format.h>

namespace waggle {

void DigestCheck::add(const RecordRow& row) {
  Sum& sum = sums_[row.swarm];
  sum.digest += digest_part(row.key, *row.record);
  ++sum.records;
  if (row.record->version <= sum.newest) return;
  sum.newest = row.record->version;
  sum.newest_key = row.key;
}

Status DigestCheck::finish(const std::vector<SwarmRow>& swarms) {
  for (const SwarmRow& row : swarms) {
    const Sum& found = sums_[row.swarm];
    if (!row.digest) continue;
    if (found.newest > row.head)
      return failed(Code::kCorrupt,
                    fmt::format("key '{}' of swarm '{}' has version {}, but the head is {}",
                                found.newest_key.value(), row.swarm.value(), found.newest.value(),
                                row.head.value()));
    if (found.digest != *row.digest)
      return failed(Code::kCorrupt,
                    fmt::format("the {} records of swarm '{}' have the digest {}, expected {} at "
                                "head {}: records are missing or stale",
                                found.records, row.swarm.value(), to_hex(found.digest),
                                to_hex(*row.digest), row.head.value()));
  }
  return {};
}

Status check_digests(const CoordinatorState& state) {
  DigestCheck check;
  for (const RecordRow& row : state.records) check.add(row);
  return check.finish(state.swarms);
}

}  // namespace waggle
