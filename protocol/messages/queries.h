#pragma once

// Reads that the coordinator answers.

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/key_scan.h"
#include "protocol/message.h"
#include "protocol/queries/await.h"
#include "protocol/queries/history.h"
#include "protocol/queries/inspection.h"
#include "protocol/rounds/schedule.h"
#include "protocol/writes/conflict.h"
#include "protocol/writes/mutation.h"
#include "protocol/writes/receipt.h"

namespace waggle {

struct GetQuery {
  std::vector<Key> keys;
  Revision at_least;
};
struct ListQuery {
  std::string glob;  // `*` any text, `?` one byte; empty: all
  Key after;
  std::uint32_t limit = 0;  // 0: as many as fit a chunk
  Revision at_least;
  bool with_shares = false;  // protocol/values/counter_shares.h
  // See KeyScan for the first two.
  bool reverse = false;
  bool escaped = false;
  bool keys_only = false;  // every record of the result is null

  [[nodiscard]] KeyScan scan() const { return {glob, after, reverse, escaped}; }
};
struct StatusQuery {};
struct AgentsQuery {
  AgentId owner{};  // only this agent and its instances; empty: all
  AgentId after{};
  std::uint32_t limit = 0;  // 0: limits::kListedAgents
};
struct ConflictsQuery {
  std::string glob;  // of the keys; empty: all
  ConflictId id;     // 0: all, else that one
  ConflictId after;
};
struct ReceiptsQuery {
  Key key;  // empty: of all keys
  std::optional<ReceiptPlace> after;
  std::uint32_t limit = 0;  // 0: a page
};
struct SchedulesQuery {};
using Ask =
    std::variant<GetQuery, ListQuery, StatusQuery, AgentsQuery, ConflictsQuery, ReceiptsQuery,
                 SchedulesQuery, LogQuery, VersionsQuery, InspectQuery, AwaitQuery>;
struct Query {
  static constexpr MessageKind kKind{20, "query"};
  SessionId session;
  RequestId request;
  Ask ask;
};
struct AgentInfo {
  AgentId agent;
  Role role = Role::kMember;
  Health health = Health::kHealthy;
  bool attached = false;  // its broadcast leg is live
  Cursor cursor;
  std::int64_t heard_millis_ago = 0;
  SessionId session;
  std::uint64_t over_limit = 0;  // messages and writes refused to this session by a limit
};
struct SwarmInfo {
  SwarmId swarm;
  Revision head;
  Revision floor;
  Hash128 digest;
  std::uint64_t keys = 0;
  std::uint64_t tombstones = 0;
  std::uint64_t state_bytes = 0;
  std::uint64_t agents = 0;
  std::uint64_t open_rounds = 0;
  std::string channel;
};
struct QueryResult {
  static constexpr MessageKind kKind{21, "query_result"};
  SessionId session;
  RequestId request;
  Code code = Code::kCommitted;
  std::string text;
  Cursor at;  // the state that was read
  bool more = false;
  std::vector<Change> changes;  // a key that is absent comes with a null record
  std::vector<AgentInfo> agents;
  std::vector<SwarmInfo> swarms;
  std::vector<NamedCount> counters;
  std::string version;
  std::int64_t uptime_millis = 0;
  Level level = Level::kNone;
  bool writable = true;
  std::vector<ParkedConflict> conflicts;
  std::vector<ReceiptRow> receipts;  // `more`: go on after the last one's place
  std::vector<ScheduleInfo> schedules = {};
  LogPage log = {};
  std::string document = {};  // JSON; answers an InspectQuery, or lists a status's relays
};

}  // namespace waggle
