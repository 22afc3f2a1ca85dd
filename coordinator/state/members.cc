#include "coordinator/state/members.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/mail/limits.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

constexpr Millis kMinute{60'000};
// After so long, an absent agent gets no more broadcasts. The shorter time is for instances.
constexpr Millis kAbsenceMax{std::int64_t{24} * 3600 * 1000};
constexpr Millis kShortAbsenceMax{600'000};
// If this many members return between two checks, the others are probably queued behind them.
constexpr std::int64_t kRejoinStormMembers = 500;
constexpr std::int64_t kMembersScannedPerMilli = 10;  // while all are healthy
// An overloaded coordinator hears everyone late, and a row for each would slow it further. A member
// whose silence is not stored is only awaited longer after a restart.
constexpr std::size_t kSilencesStoredPerScan = 1'000;

// A session can lose its broadcast connection, and is then no longer attached.
bool has_attached(const Session& session) {
  return session.role == Role::kMember && (session.attached || session.leg_lost);
}

}  // namespace

// ---- the roster --------------------------------------------------------------------------------

std::vector<AgentId> Members::roster() const {
  const auto counts = [this](Instant heard) {
    return step_.options().beat.health(step_.now() - heard) < Health::kCritical;
  };
  std::vector<AgentId> members;
  for (const Session* session : step_.sessions().of_swarm(ledger_.id()))
    if (session->role == Role::kMember && session->attached && counts(session->heard))
      members.push_back(session->agent);
  const auto attached = std::ssize(members);
  for (const auto& [agent, heard] : awaited_)
    if (counts(heard)) members.push_back(agent);
  std::ranges::inplace_merge(members, members.begin() + attached);
  return members;
}

bool Members::is_out_of_reach(const Session& session) const {
  return session.leg_lost || step_.sessions().health(session, step_.now()) >= Health::kCritical;
}

bool Members::keeps_vote(const Session& session) const {
  const auto entry = entries_.find(session.agent);
  return session.parting != Parting::kGoodbye && !session.revoked && entry != entries_.end() &&
         entry->second.removed_when_heard != session.heard;
}

std::set<AgentId> Members::absent_voters(const std::vector<AgentId>& counted) const {
  std::set<AgentId> voters;
  const auto add = [&](const AgentId& member) {
    if (knows(member)) voters.insert(voter_of(member));
  };
  for (const auto& [member, heard] : vanished_) add(member);
  for (const auto& [member, heard] : awaited_) add(member);
  // The end of a session is announced only when its group ends.
  for (const Session& ended : step_.sessions().ended())
    if (ended.swarm == ledger_.id() && has_attached(ended) && keeps_vote(ended)) add(ended.agent);
  // Usually every session is counted.
  if (step_.sessions().holder_count(ledger_.id()) != counted.size() || !voters.empty())
    for (const Session* session : step_.sessions().of_swarm(ledger_.id()))
      if (has_attached(*session) && is_out_of_reach(*session) && keeps_vote(*session))
        add(session->agent);
  for (auto member = counted.begin(); member != counted.end() && !voters.empty(); ++member)
    voters.erase(voter_of(*member));
  return voters;
}

const Session* Members::session_of(const AgentId& agent) const {
  const Session* holder = step_.sessions().holder(ledger_.id(), agent);
  return holder != nullptr && holder->role == Role::kMember ? holder : nullptr;
}

bool Members::is_connected(const AgentId& agent) const {
  return session_of(agent) != nullptr || awaited_.contains(agent);
}

AgentId Members::voter_of(const AgentId& member) const {
  AgentId owner = owner_of_instance(member);
  if (owner == member) return owner;
  const auto entry = entries_.find(member);
  const bool shares = (entry != entries_.end() && entry->second.state.authenticated) ||
                      is_connected(owner) || vanished_.contains(owner);
  return shares ? owner : member;
}

Status Members::check_positions_known() const {
  const auto publisher = std::ranges::find_if(
      awaited_, [this](const auto& one) { return entries_.at(one.first).state.publishes; });
  if (publisher == awaited_.end() && step_.now() >= positions_known_at_) return {};
  return failed(Code::kUnavailable,
                fmt::format("{} is reconnecting, so it is not yet known who is in the area",
                            publisher == awaited_.end() ? "a member" : publisher->first.value()));
}

void Members::note_publisher(const Session& session) {
  if (session.role == Role::kMember && knows(session.agent))
    update(session.agent, [](MemberState& state) { state.publishes = true; });
}

void Members::on_attached(const Session& member) {
  if (!vanished_.empty()) {
    update(member.agent, [&](MemberState& state) { set_vanished(member.agent, state, {}); });
    next_drop_ = step_.now();
  }
  if (awaited_.erase(member.agent) == 0) return;
  ++returned_;
  if (entries_.at(member.agent).state.publishes) positions_known_at_ = step_.now() + kRepublishTime;
}

void Members::on_session_opened(const Session& session) {
  note(session.agent);
  update(session.agent, [&](MemberState& state) {
    state.joined = state.connected = true;
    state.authenticated = session.who != nullptr;
    state.assigned_name = session.options.assigned_name;
    state.silent_millis = 0;
  });
}

// A member that was lost still gets broadcasts until it expires, as it is expected back.
void Members::on_session_ended(const Session& ended, const Session* /*successor*/) {
  const auto entry = entries_.find(ended.agent);
  if (ended.role != Role::kMember || entry == entries_.end()) return;
  const Session* const successor = session_of(ended.agent);
  if (successor != nullptr && successor->attached) return;
  if (successor != nullptr || ended.rejoins) {
    if (has_attached(ended)) awaited_.try_emplace(ended.agent, ended.heard);
    return;
  }
  const bool had_vote = awaited_.erase(ended.agent) > 0 || has_attached(ended);
  update(ended.agent, [&](MemberState& state) {
    if (!keeps_vote(ended))
      set_vanished(ended.agent, state, {});
    else if (had_vote)
      set_vanished(ended.agent, state, ended.heard);
    state.connected = state.publishes = false;
    state.joined = !ended.left && !ended.revoked;
    mark_present(state, /*receives=*/false);
  });
}

void Members::set_vanished(const AgentId& agent, MemberState& state, std::optional<Instant> heard) {
  state.vanished = heard.has_value();
  if (!heard) {
    vanished_.erase(agent);
    return;
  }
  vanished_[agent] = *heard;
  next_drop_ = std::min(next_drop_, *heard + Millis{step_.options().beat.critical()});
}

// Members that were cut off together time out one by one, so only healthy ones count as present.
void Members::drop_vanished() {
  const Beat& beat = step_.options().beat;
  const std::vector<AgentId> members = roster();
  std::set<AgentId> voters = absent_voters({});
  std::set<AgentId> present;
  for (const AgentId& member : members) {
    voters.insert(voter_of(member));
    if (!awaited_.contains(member) &&
        step_.sessions().health(*session_of(member), step_.now()) == Health::kHealthy)
      present.insert(voter_of(member));
  }
  const bool has_majority = 2 * present.size() > voters.size();
  std::vector<AgentId> dropped;
  next_drop_ = Instant::never();
  for (const auto& [agent, heard] : vanished_) {
    const Instant times_out = heard + Millis{beat.critical()};
    if (step_.now() < times_out)
      next_drop_ = std::min(next_drop_, times_out);
    else if (has_majority || entries_.at(agent).state.assigned_name)
      dropped.push_back(agent);
  }
  for (const AgentId& agent : dropped)
    update(agent, [&](MemberState& state) { set_vanished(agent, state, {}); });
  // A silent member may recover, and each count goes through all members.
  const Instant again = step_.now() + Millis{beat.interval_millis};
  if (!vanished_.empty() && !members.empty()) next_drop_ = again;
  if (!dropped.empty() && !has_majority) next_drop_ = step_.now();
}

Instant Members::next_wake() const {
  return std::min(next_drop_, awaited_.empty() ? Instant::never() : next_check_);
}

void Members::tick() {
  if (step_.now() >= next_drop_) drop_vanished();
  if (step_.now() < next_check_) return;
  const Millis period{step_.options().beat.interval_millis / 2 + 1};
  next_check_ = step_.now() + period;
  if (std::exchange(returned_, 0) >= kRejoinStormMembers) on_stall(period);
  if (awaited_.empty() && step_.now() < next_scan_) return;
  const Millis degraded{step_.options().beat.degraded()};
  next_scan_ =
      step_.now() + std::min(degraded, Millis{std::ssize(entries_) / kMembersScannedPerMilli});
  // Both lists are sorted, so a member that stays healthy needs no search for its session.
  const std::vector<const Session*> sessions = step_.sessions().of_swarm(ledger_.id());
  auto next = sessions.begin();
  const auto has_session = [&](const AgentId& agent) {
    while (next != sessions.end() && (*next)->agent < agent) ++next;
    return next != sessions.end() && (*next)->agent == agent && (*next)->role == Role::kMember &&
           !awaited_.contains(agent);
  };
  std::size_t silent = 0;
  for (const auto& [agent, known] : entries_) {
    if (known.state.connected && known.state.silent_millis == 0 && has_session(agent)) {
      const Instant degrades_at = (*next)->heard + degraded;
      next_scan_ = std::min(next_scan_, degrades_at);
      if (step_.now() < degrades_at || silent >= kSilencesStoredPerScan) continue;
    }
    if (known.state.connected) {
      ++silent;
      next_scan_ = step_.now();
      update(agent, [&](MemberState& state) { check_silence(agent, state); });
    } else if (known.state.joined && step_.now() >= next_expiry_ &&
               absence(known.state) > (is_instance(agent) ? kShortAbsenceMax : kAbsenceMax)) {
      update(agent, [](MemberState& state) { state.joined = false; });
    }
  }
}

void Members::check_silence(const AgentId& agent, MemberState& state) {
  const Beat& beat = step_.options().beat;
  if (const auto awaited = awaited_.find(agent); awaited != awaited_.end()) {
    state.silent_millis = (step_.now() - awaited->second).count;
    if (state.silent_millis < beat.critical()) return;
    set_vanished(agent, state, awaited->second);
    awaited_.erase(awaited);
  }
  if (const Session* session = session_of(agent)) {
    const std::int64_t silent = (step_.now() - session->heard).count;
    state.silent_millis = silent < beat.degraded() ? 0 : silent;
  } else {
    state.connected = state.publishes = false;
    mark_present(state, /*receives=*/false);
  }
}

void Members::on_stall(Millis duration) {
  for (auto& [agent, heard] : awaited_) heard = std::min(heard + duration, step_.now());
}

// ---- recipients of messages --------------------------------------------------------------------

bool Members::has_left(const AgentId& agent) const {
  const auto entry = entries_.find(agent);
  return is_instance(agent) && (entry == entries_.end() || !entry->second.state.joined) &&
         !is_connected(agent);
}

bool Members::is_present(const AgentId& agent) const {
  const auto entry = entries_.find(agent);
  return entry != entries_.end() &&
         (is_connected(agent) ||
          (entry->second.state.receives && absence(entry->second.state) <= kShortAbsenceMax));
}

std::vector<AgentId> Members::with_instances(const AgentId& agent) const {
  std::vector<AgentId> agents;
  for (auto next = entries_.lower_bound(agent);
       next != entries_.end() && next->first.value().starts_with(agent.value()); ++next)
    if (next->first == agent || owner_of_instance(next->first) == agent)
      agents.push_back(next->first);
  return agents;
}

std::vector<AgentId> Members::audience(const std::string& capability) const {
  std::vector<AgentId> agents;
  for (const auto& [agent, known] : entries_)
    if ((capability.empty() ? known.state.joined || known.capabilities
                            : known.capabilities && known.capabilities->contains(capability)) &&
        (known.state.joined || !has_left(agent)))
      agents.push_back(agent);
  return agents;
}

bool Members::note(const AgentId& agent) {
  if (entries_.size() >= limits::kMailboxes && !knows(agent)) {
    evict_idle();
    if (entries_.size() >= limits::kMailboxes && !is_connected(agent)) return false;
  }
  const auto [entry, added] = entries_.try_emplace(agent);
  entry->second.last_used = ++uses_;
  if (added) changed_.insert(agent);
  return true;
}

bool Members::note_active(const AgentId& agent) {
  if (!note(agent)) return false;
  if (!is_instance(agent) || is_connected(agent)) return true;
  update(agent, [this](MemberState& state) {
    state.joined = true;
    mark_present(state, state.receives);
  });
  return true;
}

bool Members::note_receiver(const AgentId& agent) {
  if (!note(agent)) return false;
  update(agent, [&](MemberState& state) {
    state.joined = !is_reserved_agent(agent);
    mark_present(state, /*receives=*/true);
  });
  return true;
}

void Members::set_capabilities(const AgentId& agent, std::set<std::string> capabilities) {
  entries_[agent].capabilities = std::move(capabilities);
}

void Members::forget(const AgentId& agent) {
  const auto entry = entries_.find(agent);
  if (entry == entries_.end()) return;
  if (const Session* session = session_of(agent)) {
    if (is_out_of_reach(*session)) entry->second.removed_when_heard = session->heard;
    return entry->second.capabilities.reset();
  }
  changed_.erase(agent);
  ledger_.tables().erase(AuxTable::kMembers, agent.value());
  awaited_.erase(agent);
  if (vanished_.erase(agent) > 0) next_drop_ = step_.now();
  entries_.erase(entry);
}

// A tenth at a time, so that the scan is rare. Those with a vote go last.
void Members::evict_idle() {
  std::vector<std::tuple<bool, std::uint64_t, AgentId>> idle;
  for (const auto& [agent, known] : entries_)
    if (!known.capabilities && !has_mail_(agent) && !is_connected(agent))
      idle.emplace_back(known.state.vanished, known.last_used, agent);
  std::ranges::sort(idle);
  idle.resize(std::min(idle.size(), limits::kMailboxes / 10));
  for (const auto& [vanished, used, agent] : idle) forget(agent);
}

void Members::on_clear() {
  std::vector<AgentId> absent;
  for (auto& [agent, known] : entries_) {
    known.capabilities.reset();
    if (!is_connected(agent) && !known.state.vanished) absent.push_back(agent);
  }
  for (const AgentId& agent : absent) forget(agent);
}

// ---- storage -----------------------------------------------------------------------------------

void Members::update(const AgentId& agent, const std::function<void(MemberState&)>& change) {
  MemberState& state = entries_.at(agent).state;
  const MemberState before = state;
  change(state);
  if (state != before) changed_.insert(agent);
}

// To the minute, so that an agent that polls for messages rarely changes its row.
void Members::mark_present(MemberState& state, bool receives) const {
  state.receives = receives;
  state.present_wall_minutes = step_.wall_millis() / kMinute.count;
}

Millis Members::absence(const MemberState& state) const {
  return Millis{(step_.wall_millis() / kMinute.count - state.present_wall_minutes) * kMinute.count};
}

void Members::store() {
  // The members of a deleted swarm have been evicted, but some may have been away.
  if (ledger_.state().row().deleted)
    for (auto* away : {&awaited_, &vanished_})
      for (const auto& [agent, heard] : std::exchange(*away, {})) forget(agent);
  for (const AgentId& agent : std::exchange(changed_, {}))
    ledger_.tables().put(AuxTable::kMembers, agent.value(),
                         encode_fields(entries_.at(agent).state));
}

void Members::restore() {
  // After an outage, agents that receive by command get time to show up before they expire.
  next_expiry_ = step_.now() + kMinute;
  next_check_ = step_.now() + Millis{step_.options().beat.interval_millis / 2};
  const auto take = [this](const std::string& name, MemberState state) {
    if (!check_agent_id(name)) return false;
    const AgentId agent(name);
    if (state.connected) awaited_.emplace(agent, step_.now() + Millis{-state.silent_millis});
    if (state.vanished) set_vanished(agent, state, step_.now());
    return entries_.emplace(agent, Known{state}).second;
  };
  ledger_.tables().restore<MemberState>(AuxTable::kMembers, take);
}

}  // namespace waggle::coord
