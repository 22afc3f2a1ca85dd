#pragma once

// Prepares the writes that one restore has lost for being sent again. Each keeps its timestamp, and
// as much of its base as the restored history has, so that the key's policy protects what was
// written since.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/following/replica.h"
#include "agent/writing/stored_write.h"

namespace waggle::agent_core {

class LostWrites {
 public:
  // `replica` still has the records of the lost history. `complete`: no lost write was forgotten.
  LostWrites(AgentId agent, const Replica& replica, bool complete)
      : agent_(std::move(agent)), replica_(replica), complete_(complete) {}

  // Call it in the order of the commits. `shared` is the current epoch, and the newest revision
  // that it shares with the write's base.
  void prepare(StoredWrite& write, Mutation mutation, const Cursor& shared);

 private:
  struct KeyHistory {
    std::uint64_t writes = 0;
    Revision last;      // the commit of the last of them
    bool known = true;  // each of them was made on top of those before it
    // By field: the first lost edit of another writer.
    std::map<std::vector<std::string>, std::optional<Revision>> first_foreign = {};
  };

  [[nodiscard]] bool keeps_positions(const Mutation& mutation, const Entry& entry, Revision shared);

  const AgentId agent_;
  const Replica& replica_;
  const bool complete_;
  std::map<Key, KeyHistory> keys_;
};

}  // namespace waggle::agent_core
