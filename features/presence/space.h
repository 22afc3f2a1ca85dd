#pragma once

// The entities of one space. Only disclosed positions enter the index, so no search can depend on a
// position that privacy hides.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "features/presence/broadcast_index.h"
#include "features/presence/entity.h"
#include "features/presence/name_table.h"
#include "features/presence/point_index.h"
#include "features/presence/trail_log.h"

namespace waggle::presence {

// An entity changed in a way that may concern the watches that cover one of the two points.
struct Trace {
  std::string entity;
  Vector from;
  Vector to;
};

class Space {
 public:
  // `secret` seeds the noise.
  Space(System system, std::uint64_t secret, std::string name = {})
      : system_(system), secret_(secret), name_(std::move(name)) {}
  // Entities refer to its containers.
  Space(const Space&) = delete;
  Space& operator=(const Space&) = delete;

  [[nodiscard]] System system() const { return system_; }
  [[nodiscard]] std::size_t size() const { return entities_.size(); }
  [[nodiscard]] const PointIndex& index() const { return index_; }
  // Null until an entity has asked for propagation.
  [[nodiscard]] const BroadcastIndex* broadcasts() const { return broadcasts_.get(); }
  [[nodiscard]] const TrailLog& trails() const { return trails_; }
  [[nodiscard]] TrailLog& trails() { return trails_; }
  [[nodiscard]] const Entity* find(const std::string& name) const { return entities_.find(name); }
  [[nodiscard]] Entity* find(const std::string& name) { return entities_.find(name); }
  [[nodiscard]] auto entries() const { return entities_.entries(); }
  void prefetch(const std::vector<Update>& updates) const {
    entities_.prefetch(updates, Update::name_of);
  }

  // The time at which the following changes are disclosed.
  void set_time(const Now& now);

  // A new entity must be given a position with update() or predict() before any other call.
  Entity& find_or_add(const std::string& name);
  // `when` is the time at which the owner made the update.
  void update(Entity& entity, const Move& move, const ProfilePtr& profile, const Now& when);
  // Shows the move and the profile `predicted` instead of the real state for `duration`. For both
  // calls, a move without a position REQUIRES that the entity has a real one.
  void predict(Entity& entity, const Move& move, const ProfilePtr& real,
               const ProfilePtr& predicted, const Now& when, Millis duration);
  static void set_blocked(Entity& entity, bool blocked);
  // Its trail stays, unless it is durable.
  void erase(Entity& entity);
  void erase_if(const std::function<bool(const Profile&)>& selected);
  // Drops the trails that have outlived their entity, which releases their profiles.
  void drop_orphaned_trails();

  [[nodiscard]] Instant next_expiry() const;
  // Applies what has become due: expiry, the end of predictions, timetables and time windows.
  void advance(const Now& now);

  [[nodiscard]] const std::vector<Trace>& traces() const { return traces_; }
  void clear_traces() { traces_.clear(); }

 private:
  void apply(Entity& entity, const Move& move, const ProfilePtr& profile, const Now& when,
             Millis lifetime);
  void change_profile(Entity& entity, const ProfilePtr& profile);
  void index_broadcasts();
  [[nodiscard]] bool expires(const Entity& entity) const {
    return entity.deadline != deadlines_.end();
  }
  [[nodiscard]] std::unique_ptr<Entity::Predicted> save_real_state(const Entity& entity) const;
  void withdraw_prediction(Entity& entity);
  void disclose_obscured(Entity& entity, const Position& position, const Vector& velocity);
  void evaluate_context(Entity& entity);
  [[nodiscard]] bool has_ended(const Entity& entity) const;
  // Shows or hides the entity according to its current state. `regroup`: it changed its cell.
  void publish(Entity& entity, bool regroup);
  void join_group(Entity& entity, std::string group);
  void leave_group(Entity& entity);
  void show(Entity& entity);
  void hide(Entity& entity);

  System system_;
  std::uint64_t secret_;
  std::string name_;
  Now now_;
  bool clock_stepped_back_ = false;
  bool may_have_orphaned_trails_ = false;
  NameTable<Entity> entities_;
  PointIndex index_;
  std::unique_ptr<BroadcastIndex> broadcasts_;
  TrailLog trails_;
  Entity::Deadlines deadlines_;
  Entity::Alarms alarms_;
  // Entities that ask for k-anonymity, by cell and privacy settings.
  std::map<std::string, std::set<std::string>> groups_;
  std::vector<Trace> traces_;
};

}  // namespace waggle::presence
