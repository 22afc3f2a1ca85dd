#pragma once

// Publishes the positions of an agent's entities and finds those of others; see
// docs/features/presence.md.
//
//   Presence world(*agent);
//   world.set("yard", {"r1", presence::Position::xy(3, 4)});
//   auto nearby = world.query({.space = "yard", .around = "r1", .radius = 5});
//
// Thread-safe. Calls wait for the coordinator for up to 10 s, and cannot be made from a callback.
// Invalid input fails with kRejected and changes nothing.

#include <cstddef>
#include <string>
#include <vector>

#include <waggle/presence_types.h>
#include <waggle/subscriptions.h>
#include <waggle/types.h>

namespace waggle {

class SwarmAgent;

class Presence {
 public:
  // The agent must outlive this object. Entities and watches belong to the agent.
  explicit Presence(SwarmAgent& agent) : agent_(agent) {}

  // Creates or updates an entity. Fails with kDenied if another agent owns it.
  Expected<void> set(std::string space, presence::Move move,
                     const presence::Settings& settings = {});
  // Updates up to 10,000 entities atomically, in one round trip.
  Expected<void> set_many(std::string space, std::vector<presence::Move> moves,
                          const presence::Settings& settings = {});
  // Publishes predicted states. When the prediction expires, an entity returns to its last real
  // state, or is removed if it has none. `settings` are real, and stay. Fails with kRejected for a
  // durable entity.
  Expected<void> predict(std::string space, std::vector<presence::Move> moves,
                         presence::Prediction prediction, const presence::Settings& settings = {});
  // Also erases their trails. Returns how many of the entities existed.
  Expected<std::size_t> remove(std::string space, std::vector<std::string> entities);

  // Returns all matches, or only the `nearest` ones.
  [[nodiscard]] Expected<presence::Matches> query(presence::Selector selector,
                                                  std::size_t nearest = 0);
  // Returns the recent positions of an entity that has Settings::trail. Fails with kNotFound if the
  // entity is unknown or hidden from this agent, and with kRejected if it keeps no trail.
  [[nodiscard]] Expected<presence::Trail> trail(presence::TrailQuery query);

  // Starts a watch, or replaces the one of that name. Its events go to AgentEvents::on_presence.
  Expected<void> watch(std::string name, presence::Selector selector,
                       const SubscriptionOptions& options = {});
  Expected<void> unwatch(std::string name);

 private:
  SwarmAgent& agent_;
};

}  // namespace waggle
