#pragma once

// Lets a thread read this node's copy of a shard that another thread keeps. Thread-safe.

#include <cstdint>
#include <map>
#include <string_view>

#include "base/mutex.h"
#include "memory/replicated/shard_copy.h"

namespace waggle::cluster {

class CopyRegistry {
 public:
  // Borrows the copy until it is replaced, or withdrawn with a null pointer.
  void publish(std::int64_t shard, ShardCopy* copy) {
    const MutexLock lock(mutex_);
    copies_[shard] = copy;
  }

  // See ShardCopy::read_rows().
  [[nodiscard]] Result<RowPage> read_rows(std::int64_t shard, std::string_view family,
                                          const RowRange& range) {
    const MutexLock lock(mutex_);
    ShardCopy* const copy = copies_[shard];
    if (copy == nullptr) return failed(Code::kUnavailable, "the copy is not open");
    return copy->read_rows(family, range);
  }

 private:
  Mutex mutex_;
  std::map<std::int64_t, ShardCopy*> copies_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle::cluster
