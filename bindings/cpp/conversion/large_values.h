#pragma once

// Keeps a read-modify-write from mistaking a large value for an empty one. A read downloads the
// value or fails. A callback cannot wait for a download, so it gets only the stub, and the put that
// would replace the unseen value fails instead.
//
// Thread-safe. An agent has one swarm, and passes an empty name for it.

#include <functional>
#include <iosfwd>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <waggle/group.h>
#include <waggle/types.h>

#include "base/mutex.h"
#include "base/status.h"

namespace waggle {

// True if the group replaces the key with a value that is not a stream.
[[nodiscard]] bool replaces_with_put(const WriteGroup& group, const std::string& key);
[[nodiscard]] std::unexpected<Error> value_not_loaded(const std::string& key);

class UnloadedValues {
 public:
  // Reads a key again, and calls note().
  using GetStream = std::function<Expected<StateItem>(const std::string&, std::ostream&)>;

  [[nodiscard]] Expected<StateItem> load(const std::string& swarm, Expected<StateItem> item,
                                         const GetStream& get_stream);
  // Repeats `list_stubs` if a value is replaced before its download, so the list is of one
  // revision.
  [[nodiscard]] Expected<ItemList> list(const std::string& swarm, bool stubs_only,
                                        const std::function<Expected<ItemList>()>& list_stubs,
                                        const GetStream& get_stream);
  // Call this for what the application receives. `loaded`: it gets the bytes of the stub too.
  void note(const std::string& swarm, const StateItem& item, bool loaded = false);
  void note(const std::string& swarm, const std::vector<StateItem>& items) {
    for (const StateItem& item : items) note(swarm, item);
  }
  // Refuses a put to a key whose value the application last received without bytes. A stream or a
  // deletion replaces that key on purpose. Call it after the streams have been read.
  [[nodiscard]] Status admit(const std::string& swarm, const WriteGroup& group);

 private:
  struct Received {
    std::string hash;
    bool loaded = false;
  };
  Mutex mutex_;
  std::map<std::pair<std::string, std::string>, Received> keys_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
