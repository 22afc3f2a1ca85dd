// EntityTable: the markers, stamps and blocks that keep an entity from losing its privacy.

#include <algorithm>

#include <fmt/format.h>

#include "coordinator/presence/entity_table.h"
#include "features/presence/blocking.h"
#include "features/presence/codec.h"
#include "features/presence/limits.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

// DO NOT CHANGE: the result is stored. The high half identifies the privacy settings, and the low
// half the process.
std::uint64_t privacy_stamp(const presence::Settings& settings, Incarnation process) {
  return hash128(presence::encode(presence::Settings{.privacy = settings.privacy})).low << 32 |
         hash128(std::to_string(process.value())).low >> 32;
}

// Stands for an owner with a block that did not fit. All its new entities need privacy settings.
// The hash bounds their number, and a collision only makes another owner give `privacy` too.
std::string owner_bucket(const AgentId& owner) {
  return std::to_string(static_cast<std::uint16_t>(hash128(owner.value()).low));
}

}  // namespace

Key marker_of(const std::string& space, const presence::Move& move,
              const presence::Profile& profile) {
  return privacy_marker(space, move.entity, owner_name(profile.owner.agent));
}

bool has_privacy(const presence::SettingsPtr& settings) {
  return settings && settings->privacy && *settings->privacy != presence::Privacy{};
}

// A full state stops neither the private entities of agents nor new spaces: their markers overflow.
Status EntityTable::commit_markers(const Session& session, const presence::SetCall& call,
                                   const std::vector<Planned>& planned, presence::System system) {
  Result<std::vector<Markers::Edit>> markers = plan_privacy_markers(session, call, planned);
  if (!markers) return std::unexpected(markers.error());
  const auto changes_stamp = [&](const Planned& one) {
    const std::uint64_t last = markers_.stamp(marker_of(call.space, *one.move, *one.profile));
    return last != 0 && last >> 32 != privacy_stamp(*one.profile->settings, {}) >> 32;
  };
  if (!step_.may_delete() && has_privacy(call.settings) &&
      std::ranges::any_of(planned, changes_stamp))
    return failed(Code::kUnavailable,
                  "a change of privacy cannot be recorded: " + step_.read_only_reason());
  if (session.role == Role::kMember) markers_.plan_overflow(*markers);
  const bool full = !step_.writable() || ledger_.full();
  if (full && !std::ranges::all_of(*markers, &Markers::Edit::overflows))
    return step_.writable() ? failed(Code::kOverloaded, ledger_.state_full_text())
                            : failed(Code::kUnavailable, step_.read_only_reason());
  const bool geographic = system == presence::System::kWgs84;
  if (geographic || (find(call.space) == nullptr && step_.may_delete()))
    if (Markers::Edit edit{geographic_marker(call.space), geographic, geographic && full};
        markers_.is_due(edit))
      markers->push_back(std::move(edit));
  const Status room = markers_.check_room(*markers);
  if (room) markers_.commit(*markers);
  return room;
}

// A privacy marker covers the time when the entity does not exist.
bool EntityTable::block(const Session& session, const presence::BlockCall& call, bool may_commit) {
  if (session.role == Role::kObserver) return true;
  const AgentId agent = owner_name(owner_of(session).agent);
  presence::Space* const space = find_mutable(call.space);
  std::vector<std::pair<Key, bool>> markers;  // and whether the session may write the entity
  std::vector<Markers::Edit> edits;
  for (const std::string& name : call.entities) {
    presence::Entity* entity = space != nullptr ? space->find(name) : nullptr;
    if (entity != nullptr && same_owner(entity->profile->owner.agent, agent))
      presence::Space::set_blocked(*entity, true);
    const bool may_write =
        session.rights->allows(Act::kWrite, presence::entity_key(call.space, name));
    markers.emplace_back(privacy_marker(call.space, name, agent), may_write);
    if (may_commit && may_write) edits.push_back({markers.back().first, true});
  }
  markers_.plan_overflow(edits);
  std::erase_if(edits, std::mem_fn(&Markers::Edit::overflows));
  markers_.commit(edits);
  StoredNames& blocks = markers_.blocks();
  bool complete = true;
  for (const auto& [marker, may_write] : markers) {
    if (markers_.has(marker) || blocks.find(marker.value()) != nullptr) continue;
    // A reader must not be able to take the room that protects writers.
    const bool fits = blocks.size() < limits::kBlockedEntities / (may_write ? 1 : 10);
    complete = complete && fits;
    if (!fits && blocks.find(owner_bucket(agent)) != nullptr) continue;
    blocks.put(fits ? marker.value() : owner_bucket(agent), {step_.wall_millis()});
    tables_.force();
  }
  return complete && step_.may_delete();
}

void EntityTable::stamp_privacy(const std::string& space, const std::string& entity,
                                const presence::Profile& profile, Incarnation giver) {
  if (has_privacy(profile.settings))
    markers_.set_stamp(marker_of(space, {entity}, profile),
                       privacy_stamp(*profile.settings, giver));
}

void EntityTable::remove_later_private() {
  StoredNames later(tables_, AuxTable::kLaterPrivacy);
  later.restore();
  if (later.size() == 0) return;
  for (auto& [name, space] : spaces_) {
    std::set<std::string> removed;
    for (const auto* entry : space.entries())
      if (later.find(marker_of(name, {entry->first}, *entry->second.profile).value()) != nullptr)
        removed.insert(entry->first);
    for (const std::string& entity : removed) {
      space.erase(*space.find(entity));
      space.trails().erase(entity);
      commit(name, {entity});
    }
  }
  later.erase_if([](const StoredNames::Note& note) { return note.number != 0; });
}

// The process that gave the settings knows best: it may have missed the reply, or the store may
// come from a backup.
Status EntityTable::check_remembered(const presence::Owner& owner, const presence::SetCall& call,
                                     const presence::Update& update) const {
  if (presence::gives_privacy(call) || !has_privacy(update.remembered)) return {};
  const std::uint64_t last =
      markers_.stamp(privacy_marker(call.space, update.move.entity, owner_name(owner.agent)));
  const std::uint64_t own = privacy_stamp(*update.remembered, owner.process);
  const bool same_settings = last >> 32 == own >> 32;
  const bool same_process = last << 32 == own << 32;
  if (last == 0 || same_settings || same_process) return {};
  return failed(Code::kRejected, fmt::format("another process changed the privacy of entity '{}' "
                                             "in space '{}'; give its privacy settings again",
                                             update.move.entity, call.space));
}

Status EntityTable::check_unblocked(const presence::SetCall& call,
                                    const std::vector<Planned>& planned) const {
  if (presence::gives_privacy(call)) return {};
  const StoredNames& blocks = markers_.blocks();
  for (const Planned& one : planned) {
    const bool is_new = one.entity == nullptr;
    bool blocked = !is_new && one.entity->blocked();
    // A restart loads a durable entity without its flag.
    if (!blocked && blocks.size() > 0 && (is_new || one.entity->profile->durable()))
      blocked =
          blocks.find(marker_of(call.space, *one.move, *one.profile).value()) != nullptr ||
          (is_new && blocks.find(owner_bucket(owner_name(one.profile->owner.agent))) != nullptr);
    if (blocked) return presence::update_blocked(call.space, one.move->entity);
  }
  return {};
}

Result<std::vector<Markers::Edit>> EntityTable::plan_privacy_markers(
    const Session& session, const presence::SetCall& call,
    const std::vector<Planned>& planned) const {
  const std::string& space = call.space;
  std::vector<Markers::Edit> edits;
  const auto may_change_marker = [&](const Planned& one) {
    return one.entity == nullptr || one.entity->profile != one.profile || one.entity->blocked() ||
           one.profile->durable();
  };
  // Spares the moves of an agent a lookup each. A marker is renewed only daily.
  const auto updated_today = [this](const presence::Entity& entity) {
    return entity.updated / Markers::kRenewMillis == step_.wall_millis() / Markers::kRenewMillis;
  };
  const bool only_moves = session.role == Role::kMember && !presence::gives_privacy(call);
  const bool any_marked = std::ranges::any_of(planned, may_change_marker) && markers_.any_private();
  for (const Planned& one : planned) {
    const bool is_private = has_privacy(one.profile->settings);
    if (is_private ? only_moves && !may_change_marker(one) && updated_today(*one.entity)
                   : !any_marked || !may_change_marker(one))
      continue;
    Key marker = marker_of(space, *one.move, *one.profile);
    if (!markers_.is_due({marker, is_private})) continue;
    if (!is_private && !presence::gives_privacy(call))
      return failed(
          Code::kRejected,
          fmt::format("entity '{}' in space '{}' was private or meant to be, but has no privacy "
                      "settings after a failed call, its expiry or a restart; give its privacy "
                      "settings again, or empty ones (--privacy '{{}}') to make it public",
                      one.move->entity, space));
    edits.push_back({std::move(marker), is_private});
  }
  return edits;
}

}  // namespace waggle::coord
