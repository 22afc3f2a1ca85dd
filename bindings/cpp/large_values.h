#pragma once

// Keeps a read-modify-write from mistaking a large value for an empty one. A read downloads the
// value if it can. It does not fail otherwise, since its caller may want only the size and hash.
// The write that would replace the unseen value fails instead.
//
// Thread-safe. An agent has one swarm, and passes an empty name for it.

#include <functional>
#include <iosfwd>
#include <set>
#include <string>
#include <utility>

#include <waggle/group.h>
#include <waggle/types.h>

#include "base/mutex.h"
#include "base/status.h"

namespace waggle {

class UnloadedValues {
 public:
  // `get_stream` reads the item's key again.
  [[nodiscard]] StateItem load(const std::string& swarm, StateItem item,
                               const std::function<Expected<StateItem>(std::ostream&)>& get_stream);
  void forget(const std::string& swarm, const std::string& key);
  // Refuses a put to a key whose last read returned no bytes. A stream or a deletion
  // replaces that key on purpose. Call it after the streams have been read.
  [[nodiscard]] Status admit(const std::string& swarm, const WriteGroup& group);

 private:
  Mutex mutex_;
  std::set<std::pair<std::string, std::string>> keys_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
