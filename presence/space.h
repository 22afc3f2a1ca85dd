#pragma once

// The entities of one space. Only disclosed positions enter the index, so no search can depend on a
// position that privacy hides.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "presence/name_table.h"
#include "presence/point_index.h"
#include "presence/profile.h"

namespace waggle::presence {

// An entity is not indexed while k-anonymity withholds it.
struct Entity : PointIndex::Item {
  // Kept for entities whose position is obscured. Never sent to readers.
  struct Undisclosed {
    Position position;
    Vector velocity{};
    Position cell;
    std::string group;  // its anonymity group; empty if it needs none
  };
  using Deadlines = std::multimap<Instant, Entity*>;

  const std::string* name = nullptr;
  ProfilePtr profile;
  Position position;
  Vector velocity{};
  std::int64_t updated = 0;
  std::uint64_t generation = 0;  // of its last update; see EntityTable
  std::unique_ptr<Undisclosed> undisclosed;
  std::optional<Deadlines::iterator> deadline;
};

// An entity changed in a way that may concern the watches that cover one of the two points.
struct Trace {
  std::string entity;
  Vector from;
  Vector to;
};

class Space {
 public:
  // `secret` seeds the noise.
  Space(System system, std::uint64_t secret) : system_(system), secret_(secret) {}

  [[nodiscard]] System system() const { return system_; }
  [[nodiscard]] std::size_t size() const { return entities_.size(); }
  [[nodiscard]] const PointIndex& index() const { return index_; }
  [[nodiscard]] const Entity* find(const std::string& name) const { return entities_.find(name); }
  [[nodiscard]] Entity* find(const std::string& name) { return entities_.find(name); }
  void prefetch(const std::vector<Update>& updates) const {
    entities_.prefetch(updates, Update::name_of);
  }

  // A new entity must be given a position with update() before any other call.
  Entity& find_or_add(const std::string& name);
  // `when` is the time at which the owner made the update.
  void update(Entity& entity, const Move& move, const ProfilePtr& profile, const Now& when);
  void erase(Entity& entity);
  void erase_if(const std::function<bool(const Profile&)>& selected);

  [[nodiscard]] Instant next_expiry() const;
  void expire(Instant now);

  [[nodiscard]] const std::vector<Trace>& traces() const { return traces_; }
  void clear_traces() { traces_.clear(); }

 private:
  void disclose_obscured(Entity& entity, const Position& position, const Vector& velocity);
  void join_group(Entity& entity, std::string group);
  void leave_group(Entity& entity);
  void show(Entity& entity);
  void hide(Entity& entity);

  System system_;
  std::uint64_t secret_;
  NameTable<Entity> entities_;
  PointIndex index_;
  Entity::Deadlines deadlines_;
  // Entities that ask for k-anonymity, by cell and privacy settings.
  std::map<std::string, std::set<std::string>> groups_;
  std::vector<Trace> traces_;
};

}  // namespace waggle::presence
