#pragma once

// What the application may have received of the keys that ReceivedVersions no longer has, because
// the agent has restarted or has reached a limit. `if_unchanged` refers to these versions.
//
// Safety: no version here is newer than the one that the application received, so a lost update
// causes at worst a needless conflict. With a data directory, the most recent keys have a row each.
// One version, the floor, stands for all that are forgotten.

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/step.h"
#include "protocol/storage/row.h"

namespace waggle::agent_core {

struct EarlierVersion {
  Cursor seen;
  bool absent = false;
  std::vector<std::string> field = {};  // if only this field was read
  friend bool operator==(const EarlierVersion&, const EarlierVersion&) = default;
};

void layout(Fields& fields, EarlierVersion& version);

class EarlierVersionStore {
 public:
  // `replica`: the cursor of the stored replica.
  EarlierVersionStore(Step& step, const Cursor& replica);

  // Null if the application cannot have received the key.
  [[nodiscard]] const EarlierVersion* find(const Key& key) const;

  // Keeps the version for the next process. REQUIRES: the agent has a data directory.
  void save(const Key& key, EarlierVersion version);
  // Lowers only the next process's floor, for a version that this process still knows.
  void save_floor(const EarlierVersion& version);
  // Lowers the floor, unless the key is saved. The empty key stands for a listing.
  void forget(const Key& key, const EarlierVersion& version);
  // Moves the versions to `epoch`, whose history includes each earlier one up to `end_of`.
  void rebase(Epoch epoch, const std::function<Revision(Epoch)>& end_of);
  // Stores the updates that could wait.
  void flush();

 private:
  struct Saved {
    EarlierVersion version;
    std::optional<Cursor> stored = {};  // what its row says
    bool dirty = false;
  };

  void store(const Key& key, Saved& saved);
  void write_row(const Key& key, const EarlierVersion& version);
  void forget_older_half();

  Step& step_;
  std::map<Key, Saved> saved_;
  std::size_t bytes_ = 0;
  bool any_dirty_ = false;
  std::optional<EarlierVersion> floor_;
  std::optional<EarlierVersion> stored_floor_;
};

}  // namespace waggle::agent_core
