#pragma once

// A whole coordinator: store, core, sockets and loop put together. The program `waggle serve` and
// the public StateSynchronizer are two faces of it.
//
//   open()   store (RocksDB, or in memory without a data directory) -> recovered state -> core;
//            listens; nothing is answered yet
//   run()    the loop, on the calling thread, until stop() or until the host stopped by itself
//   stop()   from any thread or a signal's watcher: takes no more, drains, persists, closes
//
// While it is open, `waggle snapshot save` gets snapshots of its store, see
// runtime/io/snapshot_socket.h.
//
// Once a second the free space of the data directory is looked at: below `disk_reserve_bytes`
// writes other than deletions are refused with `unavailable`, reads go on, and writes resume when
// space returns. That is an alarm, and so are a full state, a lack of memory or descriptors, and a
// failing background task.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "coordinator/coordinator.h"
#include "memory/log/history_limits.h"
#include "runtime/io/local_peers.h"
#include "runtime/io/local_users.h"
#include "runtime/server/server.h"

namespace waggle {

struct ShardBinding;

struct CoordinatorRuntimeOptions {
  std::string listen = "tcp://127.0.0.1:4600";
  bool allow_remote = false;  // without keys too
  LocalUsers users;           // who may connect to a local endpoint without keys
  // With a secret key (runtime/io/keys/keys.h) every connection is encrypted, and only keys of the
  // file `authorized_keys` are let in; it may be absent at first. Empty: no keys.
  std::string key;
  std::string authorized_keys;
  std::uint16_t channel_port_low = 0;  // of the broadcast sockets; 0: any free port
  std::uint16_t channel_port_high = 0;
  std::string data;       // the store's directory; empty: in memory
  std::string store_key;  // a secret key file, for the store's files; empty: they are not encrypted
  bool sync = true;       // false: acknowledged writes may be lost by a power failure
  bool accept_rollback = false;
  HistoryLimits history;
  std::uint64_t disk_reserve_bytes = std::uint64_t{256} << 20;
  // The state does not grow while the process uses more. 0: a share of its limit. An application
  // that embeds the coordinator has its own uses for memory, so by default there is no budget.
  std::uint64_t memory_budget_bytes = UINT64_MAX;
  std::size_t peer_queue_bytes = limits::kPeerQueueBytes;  // unsent, for one slow peer
  std::vector<std::string> accept_relays;  // names; with keys, those of authorized keys
  int io_threads = 1;                      // 0: by the number of cores
  // Called on the loop's thread with what a person should know; must not block.
  std::function<void(const std::string&)> on_alarm;
  std::function<void(const std::string&)> on_alarm_over;  // likewise, and for routine notices
  // Called with who was not let in, and what was administered; on any thread, must not block.
  std::function<void(const AccessNote&)> on_access;
  // The ids of the valid HTTP tokens, asked at each start of a core. Empty without tokens.
  std::function<std::set<std::string>()> token_ids;
  // Further status counters. Called on the loop's thread once a second; must not block.
  std::function<std::map<std::string, std::uint64_t>()> counters;
  CoordinatorOptions core;  // seed, level, new_epoch and version are set by open()
  // Borrowed. If set, it supplies the store and the keys, and the port is chosen like a channel's.
  const ShardBinding* shard = nullptr;
};

class CoordinatorRuntime final : public Server {
 public:
  // Errors: of parse_listen(), of the keys' files, of open_rocksdb(), or the address is in use
  // (kUnavailable).
  [[nodiscard]] static Result<std::unique_ptr<CoordinatorRuntime>> open(
      const CoordinatorRuntimeOptions& options);
  ~CoordinatorRuntime() override;

  CoordinatorRuntime(const CoordinatorRuntime&) = delete;
  CoordinatorRuntime& operator=(const CoordinatorRuntime&) = delete;

  [[nodiscard]] std::string endpoint() const override;
  // Of the coordinator's public key, and how many keys are let in; empty and 0 without keys.
  [[nodiscard]] std::string fingerprint() const override;
  [[nodiscard]] std::size_t authorized() const override;
  [[nodiscard]] Level level() const;
  [[nodiscard]] Epoch epoch() const;
  // Since the store was created, restored or rolled back.
  [[nodiscard]] Epoch first_epoch() const;
  // As recovered: for the ready line.
  struct SwarmHead {
    SwarmId swarm;
    Revision head;
    std::uint64_t keys = 0;
  };
  [[nodiscard]] std::vector<SwarmHead> recovered() const;
  // What people should know about how it was opened (rollback accepted, disk full), the last time
  // where it started again by itself; may be empty. Thread-safe.
  [[nodiscard]] std::string notice() const;
  // The destructor also does this. REQUIRES: run() has returned.
  void close_store();

  // Why it ended, when not by stop().
  [[nodiscard]] Status run() override;
  void stop() override;
  // Reads the authorized keys again: whose key is gone is told, ended and heard no more.
  // Thread-safe. Errors: those of the file; all stays as it was then.
  [[nodiscard]] Status reload() override;
  // Ends the sessions of keys that are no longer admitted. Thread-safe.
  [[nodiscard]] Status revoke(const std::vector<IdentityPtr>& ended) override;
  // From now on these rules hold; null: none. Everybody joins again. Thread-safe. Errors: the
  // coordinator does not run.
  [[nodiscard]] Status set_access(AccessRulesPtr rules) override;
  // A peer of this process, for RequestClient. Thread-safe.
  [[nodiscard]] std::unique_ptr<LocalPort> local_port();
  // For gateways. Valid as long as this runtime.
  [[nodiscard]] Backend backend() override;

 private:
  struct Parts;
  explicit CoordinatorRuntime(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
