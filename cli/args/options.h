#pragma once

// The command line as the user gave it. Only options.cc and its parts know CLI11; its own
// exit codes become 2, and they add what it lacks: the nearest name to a mistyped one.

#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <vector>

#include "ops/operation.h"

namespace waggle::cli {

struct CommandLine;
struct Config;

// Runs a command and returns the exit code.
using CommandFunction = int(const CommandLine& line, const Config& config);

// Only the part of the verb that was asked for is filled.
struct CommandLine {
  CommandFunction* run = nullptr;
  bool needs_config = true;              // false: it runs even if the configuration is broken
  const Operation* operation = nullptr;  // the row that the command runs, if any
  Arguments arguments;                   // values of declared Parameters, without defaults

  // Of all commands. Empty: as configured.
  bool json = false;
  std::optional<std::string> config;
  std::optional<std::string> coordinator;
  std::optional<std::string> swarm;
  std::optional<std::int64_t> timeout_millis;
  std::optional<std::string> key;  // of `serve` the coordinator's
  std::optional<std::string> coordinator_key;
  std::vector<std::string> group_keys;
  std::optional<std::string> authorized_keys;  // of `serve` and `keys`
  std::optional<std::string> store_key;        // of what opens a store, and of snapshots

  struct Serve {
    std::optional<std::string> listen;
    std::optional<std::string> data;
    bool memory = false;
    bool insecure_listen = false;
    bool beacon = false;
    std::optional<std::uint64_t> beacon_port;
    bool accept_rollback = false;
    std::optional<std::string> access_log;
    std::optional<std::string> access_rules;
  } serve;

  struct Keys {
    std::string key;    // a file, or a public key
    std::string agent;  // to authorize it for, or whose keys to revoke
    std::string comment;
    std::vector<std::string> patterns;  // of a group key: what it is for
  } keys;

  struct AgentRun {
    std::string id;
    std::string data;
    std::string on_change;
    std::string on_proposal;
    std::string on_state_request;
    bool observer = false;
    bool changes = false;
    bool initial = false;
    bool no_stdin = false;
    bool strict = false;
    bool accept_new_store = false;
    std::optional<std::int64_t> drain_millis;
  } agent;

  struct Audit {
    std::string glob;
    bool strict = false;
  } audit;

  struct Follow {
    std::string cursor;
    std::string prefix;
    std::uint64_t count = 0;
    bool ephemeral = false;  // of tail: these too
    bool every_change = false;
  } follow;

  struct Store {
    std::string file;       // of a snapshot
    std::string directory;  // empty: as configured
    std::string file_key;   // of the snapshot to restore; empty: the store's
    bool plain = false;     // the snapshot is not encrypted, whatever key is given
    bool force = false;
  } store;
};

// The exit code when there is nothing to run: help was printed (0) or the line was wrong (2, said).
[[nodiscard]] std::expected<CommandLine, int> parse_command_line(int argc, char** argv);

}  // namespace waggle::cli
