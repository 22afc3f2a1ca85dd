#pragma once

// Queries of a swarm's operation log. The coordinator offers two: list operations, and fetch
// versions. Clients build diffs, restores and reverts from them.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/hash.h"
#include "base/ids.h"
#include "crdt/rules/author.h"

namespace waggle {

inline constexpr std::size_t kMaxOriginBytes = 64;  // of a user or device name
inline constexpr std::size_t kMaxVersionsPerQuery = 1024;

// Who made a write. Only `agent` is authenticated, and only if keys are in use.
struct WriteOrigin {
  AgentId agent;
  std::string user;
  std::string device;
};
using WriteOriginPtr = std::shared_ptr<const WriteOrigin>;

// The end of a log entry.
struct LogPosition {
  Revision revision;         // the newest revision up to here
  std::uint64_t offset = 0;  // bytes ever appended to the log
};

// One change of one key.
struct LogOperation {
  Key key;
  Revision revision;
  Revision parent;  // the version that it replaced; 0 if the key was absent
  std::string verb;
  bool deleted = false;
  WriteOrigin origin;
  std::int64_t wall_millis = 0;
  Hash128 checksum;  // content hash of the resulting value
};

// Lists the operations after `since`, oldest first. Empty filters match everything.
struct LogQuery {
  Key key{};
  std::string prefix{};
  AgentId by{};
  Revision since{};
  bool from_oldest = false;  // skip what is no longer kept, instead of failing
  Revision until{};          // inclusive; 0 means the head
  LogPosition after{};       // LogPage::end of the previous page
};

// A page may be empty even though QueryResult::more is set.
struct LogPage {
  Revision oldest;  // the oldest revision whose state can be read
  LogPosition end;
  std::vector<LogOperation> operations;
};

struct KeyVersion {
  Key key;
  Revision version;
};
// Answered in QueryResult::changes, in order, as far as one reply holds. A version that is not
// kept has a null record.
struct VersionsQuery {
  std::vector<KeyVersion> versions;
};

// Finds the version of a key that a write was based on: the newest one that its author had seen or
// written. Answered in QueryResult::changes. Only the coordinator asks this; it has no wire form.
struct AncestorQuery {
  Key key;
  Revision current;  // the key's version, where the search starts
  Author author;
  bool only_own = false;  // find nothing if someone else has changed the key since that version
};

// A query that the core has authorized, for the store to answer.
struct HistoryRead {
  SwarmId swarm;
  std::variant<LogQuery, VersionsQuery, AncestorQuery> query;
  std::function<bool(std::string_view key)> readable{};  // empty allows every key
};

}  // namespace waggle
