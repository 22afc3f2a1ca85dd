#pragma once

// An agent's record of its own entities. It is used to restore them in a new session and to hold
// back minor updates. It changes only after the coordinator has accepted a call.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/presence/coalescing.h"
#include "presence/name_table.h"

namespace waggle::presence {

class OwnEntities {
  struct Entity;

 public:
  using Name = std::pair<std::string, std::string>;  // space, entity

  // The effect of one SetCall. It is valid until the next begin_request().
  struct Plan {
    struct Item {
      Entity* entity;
      EntityState state;
      bool held;
    };
    std::vector<Item> items;
  };

  void begin_request(Instant now);
  // Appends the updates that are not held to `wire`. Returns nothing if the call depends on the
  // outcome of an earlier one in this request.
  [[nodiscard]] std::optional<Plan> plan(const SetCall& call, Instant made, Instant now,
                                         SetCall& wire);
  // REQUIRES: at least one call, all of the same space.
  void prefetch(const std::vector<const SetCall*>& calls);
  void confirm(const SetCall& call, const Plan& plan, const Response& response);
  void forget(const RemoveCall& call);

  // Makes every live entity due, to restore it.
  void begin_session(Instant now);
  [[nodiscard]] bool restoring() const { return next_due() <= session_began_; }
  [[nodiscard]] Instant next_due() const;
  // The next restoration or held update, as a call for one entity.
  [[nodiscard]] std::optional<SetCall> take_due(Instant now);
  // Stops restoring and coalescing an entity that was refused. Keeps its settings.
  void disown(const Name& name);

 private:
  struct Held {
    EntityState state;
    Instant due;
  };
  struct Entity {
    EntityState sent;  // without a position if it is new or disowned
    Instant sent_at;
    std::unique_ptr<Held> held;
    std::uint64_t request = 0;  // the last one that planned it
    bool unrestored = false;
    bool durable = false;

    [[nodiscard]] const EntityState& latest() const { return held ? held->state : sent; }
    [[nodiscard]] bool alive(Instant now) const;
  };

  [[nodiscard]] Entity* find(const Name& name);
  void hold(Entity& entity, Name name, const EntityState& state);

  std::map<std::string, NameTable<Entity>> spaces_;
  std::multimap<Instant, Name> due_;  // may have outdated entries
  Instant session_began_;
  std::uint64_t request_ = 0;
  std::size_t added_since_purge_ = 0;
};

}  // namespace waggle::presence
