#pragma once

// A relay carries many agents to a coordinator or cluster, so that their connections, encryption,
// queues and broadcasts cost the coordinator nothing. It has no store and decides nothing.
//
//   agents <--> ROUTER <--> RelaySessions <--> Forwarder <--> one link to each owner
//   agents <--- XPUB   <--- Fanout        <--- XSUB      <--- each swarm's broadcast socket

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/status.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/keys/keys.h"
#include "runtime/io/local_users.h"

namespace waggle {

struct RelayOptions {
  std::string name;
  std::vector<Endpoint> coordinators;  // not empty
  bool default_address = false;        // the user named no coordinator
  Endpoint listen;
  LocalUsers users;  // who may connect without keys
  LinkKeysPtr keys;  // the relay shows its own key to both sides; null without keys
  std::uint16_t channel_port_low = 0;
  std::uint16_t channel_port_high = 0;
  std::size_t peer_queue_bytes = limits::kPeerQueueBytes;
  int io_threads = 1;
  // All of these must be set, and must not block.
  std::function<void(const Endpoint& bound)> on_ready;
  std::function<void(const std::string&)> on_warning;  // on any thread
  std::function<void(const std::string&)> on_recovery;
  std::function<bool()> should_stop;
};

// Waits until the coordinator accepts the relay, and then listens and serves until it should stop.
// Fails if it is refused before that, or cannot listen. Later failures are retried.
[[nodiscard]] Status run_relay(const RelayOptions& options);

}  // namespace waggle
