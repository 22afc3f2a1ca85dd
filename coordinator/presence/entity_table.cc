#include "coordinator/presence/entity_table.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "features/presence/blocking.h"
#include "features/presence/checks.h"
#include "features/presence/codec.h"
#include "features/presence/limits.h"
#include "features/presence/timetable.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

std::unexpected<Error> not_the_owner(const std::string& space, const std::string& entity) {
  return failed(
      Code::kDenied,
      fmt::format(
          "entity '{}' in space '{}' belongs to another agent; only its owner may change it",
          entity, space));
}

// True if the entity comes from a restored store, or was created there, without the privacy
// settings that its agent remembers. Generation 0 means that it is still as it was stored.
bool has_lost_privacy(const presence::Entity& entity, const presence::Update& update) {
  return has_privacy(update.remembered) &&
         (entity.generation == 0 || !entity.profile->settings->privacy);
}

// A durable entity is stored as the call that creates it.
Register stored_form(const std::string& space, const presence::Entity& entity) {
  presence::SetCall call{.space = space, .settings = entity.profile->settings};
  call.updates.push_back({{*entity.name, entity.position, entity.velocity}});
  return {ContentType::kBytes, presence::encode(presence::Call{std::move(call)})};
}

presence::Catalog catalog_of(const CoordinatorOptions& options) {
  return {[&options](const std::string& name) {
            const VotingRole* role = options.policies.role(name);
            return role != nullptr ? &role->agents : nullptr;
          },
          [&options](const std::string& name) {
            const auto found = options.anonymizers.find(name);
            return found != options.anonymizers.end() ? found->second.get() : nullptr;
          }};
}

// The trail of an entity that is gone may belong to somebody else.
void erase_trails(presence::TrailLog& trails, const presence::RemoveCall& call,
                  const AgentId& agent) {
  for (const std::string& name : call.entities)
    if (const auto track = trails.tracks().find(name);
        track != trails.tracks().end() &&
        (call.force || same_owner(track->second.profile->owner.agent, agent)))
      trails.erase(name);
}

}  // namespace

presence::Viewer viewer_of(const Session& session) {
  if (session.role == Role::kClient) return {owner_name(actor_of(session)), session.rights};
  return {session.role == Role::kMember ? session.agent : principal_of(session), session.rights};
}

presence::Owner owner_of(const Session& session) {
  return {viewer_of(session).agent,
          session.role == Role::kMember ? session.process : Incarnation()};
}

EntityTable::EntityTable(StepContext& step, Ledger& ledger, AccessControl& access,
                         std::function<void()> before_overwrite)
    : step_(step),
      ledger_(ledger),
      tables_(ledger.tables()),
      access_(access),
      before_overwrite_(std::move(before_overwrite)),
      profiles_(catalog_of(step.options())) {}

const presence::Space* EntityTable::find(const std::string& space) const {
  const auto found = spaces_.find(space);
  return found == spaces_.end() ? nullptr : &found->second;
}

presence::System EntityTable::system_of(const std::string& space) const {
  if (const presence::Space* existing = find(space)) return existing->system();
  return markers_.has(geographic_marker(space)) ? presence::System::kWgs84
                                                : presence::System::kNone;
}

presence::Space* EntityTable::find_mutable(const std::string& space) {
  const auto found = spaces_.find(space);
  if (found == spaces_.end()) return nullptr;
  found->second.set_time(now());
  return &found->second;
}

presence::Space& EntityTable::find_or_add(const std::string& space, presence::System system) {
  if (noise_secret_ == 0) {
    noise_secret_ = step_.random().next();
    first_use_ = step_.wall_millis();
  }
  presence::Space& found = spaces_.try_emplace(space, system, noise_secret_, space).first->second;
  found.set_time(now());
  return found;
}

Result<presence::Response> EntityTable::set(const Session& session, presence::SetCall& call) {
  presence::Space* const existing = find_mutable(call.space);
  const Result<presence::System> system = adopt_system(call, existing);
  if (!system) return std::unexpected(system.error());
  const Result<std::vector<Planned>> planned = plan(session, call, existing, *system);
  if (!planned) return std::unexpected(planned.error());
  if (const Status unblocked = check_unblocked(call, *planned); !unblocked)
    return std::unexpected(unblocked.error());
  const Result<PredictedProfiles> predicted = plan_prediction(call, *planned);
  if (!predicted) return std::unexpected(predicted.error());
  if (const Status room = check_room(*planned, existing == nullptr || existing->size() == 0); !room)
    return std::unexpected(room.error());
  std::set<std::string> stored;
  for (const Planned& one : *planned)
    if (one.profile->durable() || (one.entity != nullptr && one.entity->profile->durable()))
      stored.insert(one.move->entity);
  if (const Status storable = check_commit(stored.size(), step_.writable()); !storable)
    return std::unexpected(storable.error());
  if (!stored.empty() && ledger_.full())
    return failed(Code::kOverloaded, ledger_.state_full_text());
  if (const Status marked = commit_markers(session, call, *planned, *system); !marked)
    return std::unexpected(marked.error());

  presence::Space& space = find_or_add(call.space, *system);
  presence::Response response{
      .system = *system,
      .count = planned->size(),
      // The agent needs it to tell when a timetable ends.
      .matches = {.entities = {}, .time = std::max<std::int64_t>(update_time(call).wall_millis, 0)},
      .withheld = apply(call, *planned, *predicted, space)};
  commit(call.space, stored);
  if (session.role == Role::kMember) owners_.insert(owner_of(session));
  step_.count("entity_updates", planned->size());
  if (!response.withheld.empty()) step_.count("anonymizer_failures", response.withheld.size());
  for (const std::string& name : stored)
    if (space.find(name)->profile->durable()) response.durable.push_back(name);
  return response;
}

Result<presence::System> EntityTable::adopt_system(presence::SetCall& call,
                                                   const presence::Space* space) const {
  using presence::System;
  System system = space != nullptr ? space->system() : System::kNone;
  for (presence::Update& update : call.updates) {
    presence::Position& position = update.move.position;
    if (system == System::kNone && position.system == System::kPair) system = system_of(call.space);
    if (const Status valid = presence::adopt_system(position, system, call.space); !valid)
      return std::unexpected(valid.error());
  }
  return system;
}

std::vector<std::string> EntityTable::apply(const presence::SetCall& call,
                                            const std::vector<Planned>& planned,
                                            const PredictedProfiles& predicted,
                                            presence::Space& space) {
  const Now when = update_time(call);
  std::set<std::string> withheld;
  // Checked first, so that watches see the call as one change unless it repeats an entity.
  if (std::ranges::any_of(planned,
                          [this](const Planned& one) { return is_unreported(one.entity); }))
    before_overwrite_();
  for (const Planned& one : planned) {
    presence::Entity& entity =
        one.entity != nullptr ? *one.entity : space.find_or_add(one.move->entity);
    if (is_unreported(&entity)) before_overwrite_();
    if (entity.profile != one.profile && one.profile->trail() != presence::Duration())
      gaps_.on_kept(call.space, *entity.name, one.profile->trail());
    if (entity.profile != one.profile && presence::gives_privacy(call))
      stamp_privacy(call.space, *entity.name, *one.profile, one.profile->owner.process);
    if (call.prediction) {
      space.predict(entity, *one.move, one.profile, predicted.at(one.profile), when,
                    presence::lifetime_of(one.profile->settings, *call.prediction));
    } else {
      space.update(entity, *one.move, one.profile, when);
    }
    entity.generation = generation_;
    if (presence::gives_privacy(call)) {
      presence::Space::set_blocked(entity, false);
      if (markers_.blocks().size() > 0 &&
          markers_.blocks().erase(marker_of(call.space, *one.move, *one.profile).value()))
        tables_.force();
    }
    if (one.had_trail) space.trails().mark_incomplete(*entity.name, first_use_ - 1);
    if (!entity.position) withheld.insert(*entity.name);
  }
  return {withheld.begin(), withheld.end()};
}

Result<EntityTable::PredictedProfiles> EntityTable::plan_prediction(
    const presence::SetCall& call, const std::vector<Planned>& planned) {
  PredictedProfiles predicted;
  if (!call.prediction) return predicted;
  for (const auto& [move, entity, real, had_trail] : planned) {
    if (real->durable() || (entity != nullptr && entity->profile->durable()))
      return failed(
          Code::kRejected,
          fmt::format("entity '{}' is durable, and takes no predicted updates", move->entity));
    if (predicted.contains(real)) continue;
    Result<presence::ProfilePtr> shown =
        intern(real->owner, presence::with_prediction(real->settings, *call.prediction));
    if (!shown) return std::unexpected(shown.error());
    predicted.emplace(real, *std::move(shown));
  }
  return predicted;
}

Status EntityTable::check_target(const presence::SetCall& call, const presence::Move& move,
                                 const presence::Entity* entity) const {
  if (entity == nullptr && call.mode == presence::SetMode::kUpdateOnly)
    return presence::no_such_entity(call.space, move.entity);
  if (move.position) return {};
  if (entity == nullptr)
    return failed(Code::kNotFound,
                  fmt::format("space '{}' has no entity '{}'; give a position to create it",
                              call.space, move.entity));
  if (entity->predicted() != nullptr && !entity->predicted()->has_real_state(step_.now()))
    return failed(
        Code::kRejected,
        fmt::format("entity '{}' has only a predicted position; give a position", move.entity));
  return {};
}

// The trail of an entity that is gone holds its profile, and must not keep live entities out.
Result<presence::ProfilePtr> EntityTable::intern(const presence::Owner& owner,
                                                 const presence::SettingsPtr& settings) {
  Result<presence::ProfilePtr> made = profiles_.intern(owner, settings);
  if (made || made.error().code != Code::kOverloaded) return made;
  for (auto& [name, space] : spaces_) space.drop_orphaned_trails();
  return profiles_.intern(owner, settings);
}

Result<presence::ProfilePtr> EntityTable::make_profile(const presence::Owner& owner,
                                                       const presence::SettingsPtr& current,
                                                       const presence::SetCall& call,
                                                       presence::System system) {
  const presence::SettingsPtr settings = presence::merged(current, call.settings);
  // The update would have no effect. A durable entity stays, and can get a new timetable later.
  const bool given = call.settings && call.settings->timetable;
  if (settings && settings->timetable && (given || !presence::is_durable(settings)) &&
      presence::end_of(*settings->timetable) <= update_time(call).wall_millis)
    return failed(Code::kRejected,
                  fmt::format("the timetable has already ended: it ends at {}, and the time is {} "
                              "(Unix milliseconds); give another timetable, or [] for none",
                              presence::end_of(*settings->timetable), step_.wall_millis()));
  Result<presence::ProfilePtr> made = intern(owner, settings);
  if (!made) return made;
  if (const Status valid = presence::check_zones(*(*made)->settings, system, call.space); !valid)
    return std::unexpected(valid.error());
  return made;
}

Result<std::vector<EntityTable::Planned>> EntityTable::plan(const Session& session,
                                                            const presence::SetCall& call,
                                                            presence::Space* space,
                                                            presence::System system) {
  const presence::Owner owner = owner_of(session);
  const bool restore = call.mode == presence::SetMode::kRestore;
  std::vector<Planned> planned;
  planned.reserve(call.updates.size());
  if (space != nullptr) space->prefetch(call.updates);
  for (const presence::Update& update : call.updates)
    planned.push_back(
        {&update.move, space != nullptr ? space->find(update.move.entity) : nullptr, {}});

  std::map<presence::SettingsPtr, presence::ProfilePtr> derived;
  for (std::size_t i = 0; i < planned.size(); ++i) {
    auto& [move, entity, profile, had_trail] = planned[i];
    const presence::Update& update = call.updates[i];
    if (entity != nullptr) entity->prefetch_leaf();
    if (const Status allowed = check_write(session, Act::kWrite, call.space, move->entity);
        !allowed)
      return std::unexpected(allowed.error());
    const bool own = entity != nullptr && entity->profile->owner == owner;
    if (entity != nullptr && !own && !same_owner(entity->profile->owner.agent, owner.agent))
      return not_the_owner(call.space, move->entity);
    if (entity == nullptr || !move->position)
      if (const Status valid = check_target(call, *move, entity); !valid)
        return std::unexpected(valid.error());
    if (own && !call.settings && !update.reapply) {
      if (!restore) profile = entity->real_profile();
      continue;
    }
    presence::SettingsPtr current = entity != nullptr ? entity->real_profile()->settings : nullptr;
    if (entity == nullptr || update.reapply || restore || has_lost_privacy(*entity, update)) {
      if (const Status valid = check_remembered(owner, call, update); !valid)
        return std::unexpected(valid.error());
      current = presence::merged(current, update.remembered);
    }
    had_trail = entity == nullptr && current && current->trail > presence::Duration() &&
                (space == nullptr || !space->trails().tracks().contains(move->entity));
    presence::ProfilePtr& known = derived[current];
    if (!known) {
      Result<presence::ProfilePtr> made = make_profile(owner, current, call, system);
      if (!made) return std::unexpected(made.error());
      known = *std::move(made);
    }
    profile = known;
  }
  std::erase_if(planned, [](const Planned& one) { return !one.profile; });
  return planned;
}

Result<presence::Response> EntityTable::remove(const Session& session,
                                               const presence::RemoveCall& call) {
  presence::Space* const space = find_mutable(call.space);
  const AgentId agent = owner_name(owner_of(session).agent);
  std::set<std::string> present;
  std::set<std::string> stored;
  std::vector<Markers::Edit> markers;
  // After a forced removal, the owner's next update must still not make the entity public.
  const bool unmark = !call.force && step_.may_delete() && markers_.any_private();
  for (const std::string& name : call.entities) {
    if (const Status allowed =
            check_write(session, call.force ? Act::kAdminister : Act::kWrite, call.space, name);
        !allowed)
      return std::unexpected(allowed.error());
    if (unmark) markers.push_back({privacy_marker(call.space, name, agent), false});
    const presence::Entity* entity = space != nullptr ? space->find(name) : nullptr;
    if (entity == nullptr) continue;
    if (!call.force && !same_owner(entity->profile->owner.agent, agent))
      return not_the_owner(call.space, name);
    present.insert(name);
    if (entity->profile->durable()) stored.insert(name);
  }
  if (const Status storable = check_commit(stored.size(), step_.may_delete()); !storable)
    return std::unexpected(storable.error());
  markers_.commit(markers);
  if (!call.force && markers_.blocks().size() > 0)
    for (const std::string& name : call.entities)
      if (markers_.blocks().erase(privacy_marker(call.space, name, agent).value())) tables_.force();
  if (space == nullptr) return presence::Response{};
  if (std::ranges::any_of(present,
                          [&](const auto& name) { return is_unreported(space->find(name)); }))
    before_overwrite_();
  for (const std::string& name : present) space->erase(*space->find(name));
  erase_trails(space->trails(), call, agent);
  commit(call.space, stored);
  if (call.force)
    access_.audit_admin(
        session, "presence",
        fmt::format("removed {} entities from space '{}'", present.size(), call.space));
  return presence::Response{.count = present.size()};
}

Status EntityTable::check_write(const Session& session, Act act, const std::string& space,
                                const std::string& entity) {
  if (session.role == Role::kObserver)
    return failed(Code::kDenied, "an observer cannot change entities; join as a member");
  if (session.rights->everything(act)) return {};
  if (Violation text = access_.check(session, act, presence::entity_key(space, entity)))
    return failed(Code::kDenied, *std::move(text));
  return {};
}

Status EntityTable::check_room(const std::vector<Planned>& planned, bool new_space,
                               std::int64_t pending_entities) const {
  // A space that has only trails does not count, because settle() drops it to make room.
  const auto has_entities = [](const auto& entry) { return entry.second.size() > 0; };
  if (new_space && spaces_.size() >= limits::kSpaces &&
      std::cmp_greater_equal(std::ranges::count_if(spaces_, has_entities), limits::kSpaces))
    return failed(Code::kOverloaded,
                  fmt::format("too many spaces: a swarm can have {}", limits::kSpaces));
  std::int64_t total = std::ranges::count(planned, nullptr, &Planned::entity);
  if (total == 0) return {};
  total += pending_entities;
  for (const auto& [name, space] : spaces_) total += static_cast<std::int64_t>(space.size());
  const std::size_t limit = step_.options().limits.entities;
  if (std::cmp_less_equal(total, limit)) return {};
  return failed(Code::kOverloaded,
                fmt::format("too many entities: the swarm would have {}, and limits.entities is {}",
                            total, limit));
}

Status EntityTable::check_commit(std::size_t entities, bool has_space) const {
  if (entities > limits::kGroupEntries)
    return failed(Code::kRejected,
                  fmt::format("one call can change at most {} durable entities, got {}",
                              limits::kGroupEntries, entities));
  if (entities > 0 && !has_space) return failed(Code::kUnavailable, step_.read_only_reason());
  return {};
}

void EntityTable::commit(const std::string& space, const std::set<std::string>& entities) {
  std::vector<Change> changes;
  changes.reserve(entities.size());
  for (const std::string& name : entities) changes.push_back(stored_change(space, name));
  if (!changes.empty()) ledger_.commit_for_session(std::move(changes));
}

Change EntityTable::stored_change(const std::string& space, const std::string& name) {
  presence::Space* const found = find_mutable(space);
  const presence::Entity* entity = found != nullptr ? found->find(name) : nullptr;
  const bool keep = entity != nullptr && entity->profile->durable();
  return {Key(presence::entity_key(space, name)),
          keep ? ledger_.system_record(stored_form(space, *entity),
                                       {{"owner", entity->profile->owner.agent.value()}})
               : ledger_.system_record(std::nullopt, {})};
}

void EntityTable::load_durable() {
  markers_.restore();
  gaps_.restore();
  for (const Key& key : ledger_.state().keys_after(presence::kEntityKeys, {}, SIZE_MAX))
    if (const RecordPtr record = ledger_.find(key);
        record->live() && !key.value().starts_with(presence::kMarkerKeys) && !load(*record))
      step_.count("entities_unreadable");
  remove_later_private();
  for (auto& [name, space] : spaces_)
    for (const auto& [entity, track] : space.trails().tracks())
      space.trails().mark_incomplete(entity, first_use_ - 1);
}

Result<std::pair<presence::SetCall, presence::System>> EntityTable::read_stored(
    const Record& record) const {
  auto calls = presence::decode_calls(register_of(&record).value_or(Register{}).bytes);
  auto* call =
      calls && calls->size() == 1 ? std::get_if<presence::SetCall>(&calls->front().what) : nullptr;
  if (call == nullptr || call->prediction || !presence::check_stored_call(calls->front()) ||
      !call->updates.front().move.position || !record.metadata.contains("owner"))
    return failed(Code::kCorrupt, "not a stored entity");
  presence::Move& move = call->updates.front().move;
  const presence::Space* existing = find(call->space);
  presence::System system = existing != nullptr ? existing->system() : presence::System::kNone;
  if (Status valid = presence::adopt_system(move.position, system, call->space); !valid)
    return std::unexpected(std::move(valid.error()));
  return std::pair(std::move(*call), system);
}

Status EntityTable::load(const Record& record) {
  const auto stored = read_stored(record);
  if (!stored) return std::unexpected(stored.error());
  const auto& [call, system] = *stored;
  const presence::Move& move = call.updates.front().move;
  const auto profile = intern({AgentId(record.metadata.at("owner"))}, call.settings);
  if (!profile) return std::unexpected(profile.error());
  presence::Space& space = find_or_add(call.space, system);
  space.update(space.find_or_add(move.entity), move, *profile,
               {step_.now(), record.commit_wall_millis});
  if (const Status known = presence::check_time_zones(*(*profile)->settings); !known) {
    if (without_zone_.empty())
      step_.deliver(Alarm{fmt::format("the timetable of '{}' in space '{}' cannot be followed: {}",
                                      move.entity, call.space, known.error().text)});
    without_zone_.emplace(call.space, move.entity);
  }
  return {};
}

bool EntityTable::lacks_zone(const SpaceAndEntity& name) const {
  const presence::Space* space = find(name.first);
  const presence::Entity* entity = space != nullptr ? space->find(name.second) : nullptr;
  return entity != nullptr && !presence::check_time_zones(*entity->profile->settings);
}

std::size_t EntityTable::count_without_zone() const {
  return std::ranges::count_if(without_zone_, [this](const auto& one) { return lacks_zone(one); });
}

void EntityTable::on_clear() {
  markers_.on_clear();
  for (auto& [name, space] : spaces_) {
    space.erase_if(&presence::Profile::durable);
    space.trails().shorten(0);
    // The other entities outlive the keys, so their markers become rows.
    for (const auto* entry : space.entries())
      if (const presence::Profile& profile = *entry->second.profile;
          has_privacy(profile.settings) || entry->second.blocked()) {
        markers_.commit({{marker_of(name, {entry->first}, profile), true, true}});
        stamp_privacy(name, entry->first, profile, {});
      }
    if (space.size() > 0 && space.system() == presence::System::kWgs84)
      markers_.commit({{geographic_marker(name), true, true}});
  }
}

void EntityTable::on_owner_gone(const Session& session) {
  departed_.insert(owners_.extract(owner_of(session)));
}

Instant EntityTable::next_expiry() const {
  Instant next = Instant::never();
  for (const auto& [name, space] : spaces_) next = std::min(next, space.next_expiry());
  return next;
}

void EntityTable::report_changes(const Changed& changed) {
  for (auto& [name, space] : spaces_) {
    if (!space.traces().empty()) changed(name, &space);
    space.clear_traces();
  }
}

void EntityTable::settle(const Changed& changed) {
  const auto orphaned = [this](const presence::Profile& profile) {
    return !profile.durable() && departed_.contains(profile.owner);
  };
  for (auto next = spaces_.begin(); next != spaces_.end();) {
    auto& [name, space] = *next;
    space.advance(now());
    if (!departed_.empty()) space.erase_if(orphaned);
    if (space.size() == 0 && spaces_.size() > limits::kSpaces) space.trails().shorten(0);
    gaps_.collect(name, space.trails());
    if (space.size() == 0 && space.trails().tracks().empty()) {
      changed(name, nullptr);
      next = spaces_.erase(next);
      continue;
    }
    if (!space.traces().empty()) changed(name, &space);
    space.clear_traces();
    ++next;
  }
  departed_.clear();
  limit_trails();
}

void EntityTable::limit_trails() {
  std::size_t points = 0;
  for (const auto& [name, space] : spaces_) points += space.trails().past_points();
  if (points <= limits::kSwarmTrailPoints) return;
  presence::TrailLog::Census census{};
  for (const auto& [name, space] : spaces_) space.trails().add_to(census);
  // Frees more than is needed, because this visits every trail.
  const std::size_t length = presence::length_that_fits(census, limits::kSwarmTrailPoints / 8 * 7);
  for (auto& [name, space] : spaces_) {
    space.trails().shorten(length);
    gaps_.collect(name, space.trails());
  }
}

}  // namespace waggle::coord
