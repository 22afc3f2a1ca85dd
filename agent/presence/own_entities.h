#pragma once

// An agent's record of its own entities. It is used to restore them in a new session and to hold
// back minor updates. It changes only after the coordinator has accepted a call.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "agent/presence/coalescing.h"
#include "features/presence/name_table.h"
#include "protocol/calls/resume.h"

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

  explicit OwnEntities(bool resumable = false) : resumable_(resumable) {}

  void begin_request(Instant now);
  // Appends the updates that are not held to `wire`. Returns nothing if the call depends on the
  // outcome of an earlier one in this request, or if a held update must be sent before it.
  // `may_hold` is false if the call unblocks entities.
  [[nodiscard]] std::optional<Plan> plan(const SetCall& call, Instant made, Instant now,
                                         SetCall& wire, bool may_hold = true);
  // REQUIRES: at least one call, all of the same space.
  void prefetch(const std::vector<const SetCall*>& calls);
  void confirm(const SetCall& call, const Plan& plan, const Response& response);
  void forget(const RemoveCall& call);

  // Makes every live entity due, to restore it.
  void begin_session(Instant now);
  [[nodiscard]] bool restoring() const { return next_due() <= session_began_; }
  [[nodiscard]] Instant next_due() const;
  // The calls, in order, that restore the next entity or send its held update. Empty if none is
  // due. The held update of a blocked entity waits for the call that unblocks it.
  [[nodiscard]] std::vector<SetCall> take_due(Instant now,
                                              const std::function<bool(const Name&)>& is_blocked);
  // Stops restoring and coalescing an entity that was refused. Keeps its settings.
  void disown(const Name& name);

  // Reports what has changed since the last call, for the application's next agent.
  using Save = std::function<void(ResumeEntry::Kind, std::string name, std::string state)>;
  void save_changes(const Now& now, const Save& save);
  // Takes what an earlier agent has saved, and adds an event for each entity that it cannot take.
  // Follow the last entry with begin_session().
  void resume(const ResumeEntry& entry, const Now& now, std::vector<WatchEvent>& lost);

 private:
  struct Held {
    EntityState state;
    Instant due;
  };
  struct Predicted {
    Move move;
    Prediction prediction;
    Instant at;
  };
  struct Entity {
    EntityState sent;  // the real state; without a position if it is new or disowned
    Instant sent_at;
    Instant ends = Instant::never();  // with its timetable
    std::unique_ptr<Held> held;
    std::unique_ptr<Predicted> predicted;  // the last update, if that was a prediction
    std::uint64_t request = 0;             // the last one that planned it
    bool unrestored = false;
    bool durable = false;

    [[nodiscard]] const EntityState& latest() const { return held ? held->state : sent; }
    [[nodiscard]] bool alive(Instant now) const;
    [[nodiscard]] bool predicting(Instant now) const;
  };

  [[nodiscard]] Entity* find(const Name& name);
  void note_change(const std::string& space, const std::string& entity, bool of_settings) {
    if (resumable_) unsaved_[{space, entity}] |= of_settings;
  }
  [[nodiscard]] static std::string encode_state(const Entity& entity, const Now& now);
  [[nodiscard]] static Result<Entity> decode_state(const ResumeEntry& entry, const Now& now);
  void hold(Entity& entity, Name name, const EntityState& state);
  // Makes the held updates of the call's entities due. False if there are none.
  bool release_held(const SetCall& call, Instant now);
  static void confirm_prediction(const SetCall& call, const Plan& plan, const Response& response);
  [[nodiscard]] static SetCall real_state_call(const Name& name, Entity& entity, Instant now);
  [[nodiscard]] static SetCall restore_call(const Name& name, const EntityState& state,
                                            Instant now);
  [[nodiscard]] static SetCall prediction_call(const Name& name, const Entity& entity, Instant now);

  std::map<std::string, NameTable<Entity>> spaces_;
  std::multimap<Instant, Name> due_;  // may have outdated entries
  Instant session_began_;
  std::uint64_t request_ = 0;
  std::size_t added_since_purge_ = 0;
  bool resumable_;
  std::map<Name, bool> unsaved_;  // true if its settings have changed too
  std::size_t resumed_bytes_ = 0;
  bool settings_lost_ = false;  // some could not be resumed
};

}  // namespace waggle::presence
