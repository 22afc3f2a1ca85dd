#pragma once

// Earlier records of keys that readers may still hold, so that what they miss can travel as a delta
// to what they have. Nothing is said by a reader but its revision: the record that it holds is the
// newest one at or below it.
//
// After a restart, recovery supplies the versions that it replayed from the log. Bound: kPerKey
// versions of a key and kBytesMax of all keys together, the oldest go first.

#include <cstddef>
#include <vector>

#include "base/ids.h"
#include "coordinator/state/version_chains.h"
#include "protocol/values/record.h"

namespace waggle {

class EarlierVersions {
 public:
  static constexpr std::size_t kPerKey = 512;
  static constexpr std::size_t kBytesMax = std::size_t{32} << 20;

  // True if a delta from this record can be smaller than a whole value.
  [[nodiscard]] static bool is_useful_base(const Record& record);

  // The record is no longer the newest of its key. Kept where a delta to it can pay; else what was
  // kept of the key goes, so that the versions of a key have no gap.
  void add(const Key& key, RecordPtr record);
  // Like add(), but does not keep the record. Readers who hold it get whole values.
  void skip(const Key& key, const Record& record);
  void forget(const Key& key);
  void forget_all() { chains_.clear(); }

  // What a reader at `since` holds of a key that became `later`; null: it holds that one, none, or
  // one that is not kept.
  [[nodiscard]] RecordPtr held_at(const Key& key, Revision since, const Record& later) const;

 private:
  VersionChains chains_{kBytesMax};
  std::vector<VersionChains::Dropped> dropped_;  // nobody asks
};

}  // namespace waggle
