#pragma once

// The entities of one swarm. Checks ownership, permissions and limits, and keeps durable entities
// in the ledger. All other entities exist only here.

#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/presence/markers.h"
#include "coordinator/presence/trail_gaps.h"
#include "coordinator/state/ledger.h"
#include "features/presence/matcher.h"

namespace waggle::coord {

[[nodiscard]] presence::Viewer viewer_of(const Session& session);
[[nodiscard]] presence::Owner owner_of(const Session& session);
[[nodiscard]] bool has_privacy(const presence::SettingsPtr& settings);
[[nodiscard]] Key marker_of(const std::string& space, const presence::Move& move,
                            const presence::Profile& profile);

class EntityTable {
 public:
  // `before_overwrite` is called before a change replaces a state that watches have not reported
  // yet. It may call report_changes(), but must not change the table otherwise.
  EntityTable(StepContext& step, Ledger& ledger, AccessControl& access,
              std::function<void()> before_overwrite);

  // REQUIRES: the call passed check_call(). An error changes nothing.
  [[nodiscard]] Result<presence::Response> set(const Session& session, presence::SetCall& call);
  [[nodiscard]] Result<presence::Response> remove(const Session& session,
                                                  const presence::RemoveCall& call);
  // Refuses the owner's updates of these entities until one gives privacy settings. With
  // `may_commit`, they get privacy markers if the session may write them and the state has room.
  // False if there was no room to remember them all.
  bool block(const Session& session, const presence::BlockCall& call, bool may_commit);
  // Applies a mutation of a durable entity's key: a replacement by its stored form, or a deletion
  // with a version condition. Only an administrator may do that for another owner.
  [[nodiscard]] Outcome replace(const Session& session, const Entry& entry, const Author& author);
  // A dry run of replace(): returns its refusal, or an outcome without changes. The entity limit is
  // checked against the current count plus `pending_entities`.
  [[nodiscard]] Outcome check_replacement(const Session& session, const Entry& entry,
                                          std::int64_t pending_entities);

  // Null if the space has neither entities nor trails.
  [[nodiscard]] const presence::Space* find(const std::string& space) const;
  // kNone for an empty space, unless it was geographic.
  [[nodiscard]] presence::System system_of(const std::string& space) const;
  [[nodiscard]] const std::map<std::string, presence::Space>& spaces() const { return spaces_; }
  [[nodiscard]] const TrailGaps& gaps() const { return gaps_; }
  [[nodiscard]] Instant next_expiry() const;
  // The durable entities whose timetable names a time zone that the system lacks.
  [[nodiscard]] std::size_t count_without_zone() const;

  void load_durable();
  // Removes the durable entities, and all earlier positions from trails.
  void on_clear();
  void sweep() {
    markers_.sweep();
    gaps_.sweep(spaces_);
    std::erase_if(without_zone_, [this](const auto& one) { return !lacks_zone(one); });
  }
  // The session's entities are removed by the next settle(), apart from durable ones.
  void on_owner_gone(const Session& session);

  // Removes expired and orphaned entities, and calls `changed` for every space with traces. A space
  // that is now empty is passed as null and then destroyed.
  using Changed = std::function<void(const std::string&, const presence::Space*)>;
  void settle(const Changed& changed);
  // Calls `changed` for every space with traces, and removes nothing.
  void report_changes(const Changed& changed);
  // Watches have had the chance to report the current state of every entity.
  void mark_reported() { ++generation_; }

 private:
  using SpaceAndEntity = std::pair<std::string, std::string>;
  struct Planned {
    const presence::Move* move;
    presence::Entity* entity;  // null if it is new
    presence::ProfilePtr profile;
    bool had_trail = false;  // its agent remembers a trail that the space does not have
  };
  // For a predicted update: the profile that readers see, by the real one.
  using PredictedProfiles = std::map<presence::ProfilePtr, presence::ProfilePtr>;

  [[nodiscard]] Result<std::vector<Planned>> plan(const Session& session,
                                                  const presence::SetCall& call,
                                                  presence::Space* space, presence::System system);
  // Fails if the update cannot be applied to the entity, which is null if it is new.
  [[nodiscard]] Status check_target(const presence::SetCall& call, const presence::Move& move,
                                    const presence::Entity* entity) const;
  [[nodiscard]] Result<presence::ProfilePtr> intern(const presence::Owner& owner,
                                                    const presence::SettingsPtr& settings);
  [[nodiscard]] Result<presence::ProfilePtr> make_profile(const presence::Owner& owner,
                                                          const presence::SettingsPtr& current,
                                                          const presence::SetCall& call,
                                                          presence::System system);
  [[nodiscard]] Result<PredictedProfiles> plan_prediction(const presence::SetCall& call,
                                                          const std::vector<Planned>& planned);
  // Converts the call's positions to the coordinate system of its space, and returns that system.
  [[nodiscard]] Result<presence::System> adopt_system(presence::SetCall& call,
                                                      const presence::Space* space) const;
  // Fails if the markers that the call needs cannot be stored.
  [[nodiscard]] Status commit_markers(const Session& session, const presence::SetCall& call,
                                      const std::vector<Planned>& planned, presence::System system);
  [[nodiscard]] Status check_unblocked(const presence::SetCall& call,
                                       const std::vector<Planned>& planned) const;
  // Records a private entity's settings. `giver` is zero if no agent process gave them.
  void stamp_privacy(const std::string& space, const std::string& entity,
                     const presence::Profile& profile, Incarnation giver);
  // Removes the durable entities that became private, and so stopped being durable, after the
  // snapshot from which the store was restored.
  void remove_later_private();
  // Fails if another process has replaced the privacy settings that the agent remembers.
  [[nodiscard]] Status check_remembered(const presence::Owner& owner, const presence::SetCall& call,
                                        const presence::Update& update) const;
  // Fails if the call would bring back a private entity without its privacy settings.
  [[nodiscard]] Result<std::vector<Markers::Edit>> plan_privacy_markers(
      const Session& session, const presence::SetCall& call,
      const std::vector<Planned>& planned) const;
  // Returns the entities that are withheld because their anonymizer failed, sorted.
  std::vector<std::string> apply(const presence::SetCall& call, const std::vector<Planned>& planned,
                                 const PredictedProfiles& predicted, presence::Space& space);
  // Shortens the longest trails if the swarm has too many points.
  void limit_trails();
  [[nodiscard]] Now now() const { return {step_.now(), step_.wall_millis()}; }
  // When the application made the call.
  [[nodiscard]] Now update_time(const presence::SetCall& call) const {
    return {step_.now() + Millis{-call.age.count()}, step_.wall_millis() - call.age.count()};
  }
  [[nodiscard]] bool is_unreported(const presence::Entity* entity) const {
    return entity != nullptr && entity->generation == generation_;
  }
  [[nodiscard]] Status check_write(const Session& session, Act act, const std::string& space,
                                   const std::string& entity);
  [[nodiscard]] Status check_room(const std::vector<Planned>& planned, bool new_space,
                                  std::int64_t pending_entities = 0) const;
  [[nodiscard]] Status check_commit(std::size_t entities, bool has_space) const;
  void commit(const std::string& space, const std::set<std::string>& entities);
  [[nodiscard]] Change stored_change(const std::string& space, const std::string& name);
  // The call that a durable entity's record holds, in the coordinate system of its space.
  [[nodiscard]] Result<std::pair<presence::SetCall, presence::System>> read_stored(
      const Record& record) const;
  [[nodiscard]] Status load(const Record& record);
  [[nodiscard]] bool lacks_zone(const SpaceAndEntity& name) const;
  [[nodiscard]] presence::Space* find_mutable(const std::string& space);
  presence::Space& find_or_add(const std::string& space, presence::System system);

  StepContext& step_;
  Ledger& ledger_;
  SideTables& tables_;
  AccessControl& access_;
  const std::function<void()> before_overwrite_;
  Markers markers_{step_, ledger_};
  TrailGaps gaps_{step_, tables_};
  presence::ProfilePool profiles_;  // outlives the spaces
  std::map<std::string, presence::Space> spaces_;
  std::set<presence::Owner> owners_;  // members that have set an entity
  std::set<presence::Owner> departed_;
  std::set<SpaceAndEntity> without_zone_;  // when they were loaded
  std::uint64_t noise_secret_ = 0;
  std::int64_t first_use_ = 0;  // wall-clock time; trails know nothing before it
  std::uint64_t generation_ = 1;
};

}  // namespace waggle::coord
