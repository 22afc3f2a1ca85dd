#include "coordinator/presence/presence_service.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "coordinator/admission/rate_limiter.h"
#include "coordinator/presence/entity_table.h"
#include "coordinator/presence/presence_reader.h"
#include "features/presence/blocking.h"
#include "features/presence/checks.h"
#include "features/presence/codec.h"
#include "features/presence/limits.h"
#include "features/presence/region.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

// After examining this many entities, the rest of a request is left for the agent to send again.
constexpr std::size_t kScanBudget = 100'000;
// After examining this many entities for routes, watches skip a request's intermediate states.
constexpr std::size_t kRoutingBudget = 200'000;

Result<std::vector<presence::Call>> calls_of(const PresenceRequest& request) {
  Result<std::vector<presence::Call>> calls = presence::decode_calls(request.payload);
  if (!calls) return calls;
  std::uint64_t writes = 0;
  for (const presence::Call& call : *calls) writes += presence::writes_in(call);
  if (calls->empty() || writes != request.writes)
    return failed(Code::kRejected, "the presence request is empty or miscounts its writes");
  return calls;
}

std::int64_t period_start(std::int64_t since, presence::Duration max_age, std::int64_t now) {
  return max_age == presence::Duration() ? since : std::max(since, now - max_age.count());
}

}  // namespace

struct PresenceService::Parts {
  using CallResult = Result<presence::Response>;

  Parts(StepContext& context, Ledger& swarm_ledger, AccessControl& rules)
      : step(context),
        ledger(swarm_ledger),
        access(rules),
        entities(context, swarm_ledger, rules, [this] { collect_events(); }) {}

  CallResult run(const Session& session, presence::SetCall& call) {
    return entities.set(session, call);
  }
  CallResult run(const Session& session, const presence::RemoveCall& call) {
    return entities.remove(session, call);
  }
  CallResult run(const Session& session, const presence::BlockCall& call) {
    if (entities.block(session, call, /*may_commit=*/true)) return presence::Response{};
    return presence::Response{Code::kOverloaded, "there is no room to block the entities"};
  }
  CallResult run(const Session& session, presence::QueryCall& call);
  CallResult run(const Session& session, const presence::TrailQuery& call);
  CallResult run(const Session& session, presence::WatchCall& call);
  CallResult run(const Session& session, const presence::UnwatchCall& call);
  static CallResult run(const Session&, const presence::PauseCall&) {
    return failed(Code::kRejected, "only an agent handles this call");
  }
  presence::Response respond(const Session& session, presence::Call& call);
  Status check_read(const Session& session, const std::string& space);
  presence::Viewer past_viewer_of(const Session& session) {
    presence::Viewer viewer = viewer_of(session);
    viewer.past = access.history().of(session, principal_of(session));
    return viewer;
  }
  // Visits the entities that the session can see in the region.
  Status visit_region(
      const Session& session, std::string_view region,
      const std::function<void(const std::string&, const presence::Entity&)>& visit);
  EntityTable::Changed notify_watchers();
  void settle();
  // Lets watches report a state that is about to be replaced.
  void collect_events();

  StepContext& step;
  Ledger& ledger;
  AccessControl& access;
  EntityTable entities;
  std::map<SessionId, PresenceReader> readers;
  std::map<SessionId, PresenceReader*> watchers;  // the readers that are not idle
  std::size_t scanned = 0;                        // by the current request
  std::size_t routing_cost = 0;                   // of watches, during the current request
  bool collected = false;                         // watchers may hold events of the current request
};

presence::Response PresenceService::Parts::respond(const Session& session, presence::Call& call) {
  const Status valid = presence::check_call(call);
  CallResult outcome = valid ? std::visit([&](auto& what) { return run(session, what); }, call.what)
                             : CallResult(std::unexpected(valid.error()));
  if (outcome) return *std::move(outcome);
  step.count("presence_refused");
  if (const auto block = presence::block_on_failure(call);
      block && !entities.block(session, *block, /*may_commit=*/true))
    outcome.error() = presence::with_unblocked_warning(outcome.error());
  return {outcome.error().code, outcome.error().text};
}

// A reader with rights to only some entities gets filtered results instead of an error.
Status PresenceService::Parts::check_read(const Session& session, const std::string& space) {
  const std::string pattern = presence::entity_key(space, "*");
  if (session.rights->allows_some(Act::kRead, pattern)) return {};
  return failed(Code::kDenied, access.check_pattern(session, Act::kRead, pattern).value_or(""));
}

Result<presence::Response> PresenceService::Parts::run(const Session& session,
                                                       presence::QueryCall& call) {
  presence::Selector& selector = call.selector;
  if (const Status allowed = check_read(session, selector.space); !allowed)
    return std::unexpected(allowed.error());
  step.count("entity_queries");
  const presence::Space* space = entities.find(selector.space);
  if (space == nullptr && !selector.around.empty())
    return presence::no_such_entity(selector.space, selector.around);
  const std::int64_t now = step.wall_millis();
  const bool past = selector.past;
  const bool has_gap =
      past && entities.gaps().has_gap(selector.space, {},
                                      period_start(selector.since, selector.max_age, now));
  if (space == nullptr) return presence::Response{.matches = {{}, has_gap, now}};
  const auto matcher = presence::Matcher::make(*space, std::move(selector),
                                               past ? past_viewer_of(session) : viewer_of(session));
  if (!matcher) return std::unexpected(matcher.error());
  presence::Response response{.matches = past ? matcher->visitors(call.nearest, now, scanned)
                                              : matcher->nearest(call.nearest, now, scanned)};
  response.matches.truncated = response.matches.truncated || has_gap;
  return response;
}

Result<presence::Response> PresenceService::Parts::run(const Session& session,
                                                       const presence::TrailQuery& call) {
  if (const Status allowed = check_read(session, call.space); !allowed)
    return std::unexpected(allowed.error());
  step.count("entity_queries");
  const presence::Space* space = entities.find(call.space);
  if (space == nullptr) return presence::no_such_entity(call.space, call.entity);
  const auto matcher = presence::Matcher::make(
      *space,
      {.space = call.space, .max_age = call.max_age, .since = call.since, .until = call.until},
      past_viewer_of(session));
  if (!matcher) return std::unexpected(matcher.error());
  Result<presence::Trail> trail =
      matcher->trail(call.entity, call.limit, step.wall_millis(), scanned);
  if (!trail) return std::unexpected(trail.error());
  std::int64_t since = period_start(call.since, call.max_age, step.wall_millis());
  if (const auto track = space->trails().tracks().find(call.entity);
      track != space->trails().tracks().end())
    since = period_start(since, track->second.length, step.wall_millis());
  trail->truncated = trail->truncated || entities.gaps().has_gap(call.space, call.entity, since);
  return presence::Response{.trail = *std::move(trail)};
}

Result<presence::Response> PresenceService::Parts::run(const Session& session,
                                                       presence::WatchCall& call) {
  if (session.role == Role::kClient)
    return failed(Code::kRejected, "only a member or an observer can watch");
  if (const Status allowed = check_read(session, call.selector.space); !allowed)
    return std::unexpected(allowed.error());
  const presence::Space* space = entities.find(call.selector.space);
  if (space != nullptr) {
    if (const Status valid = presence::adopt_system(call.selector, space->system()); !valid)
      return std::unexpected(valid.error());
    scanned += space->size();
  }
  PresenceReader& reader = readers.at(session.id);
  std::size_t total = 0;
  for (const auto& [id, watcher] : watchers) total += watcher->watch_count();
  const bool replaced = reader.unwatch(call.name);
  if (!replaced && (total >= limits::kWatches || reader.watch_count() >= limits::kWatchesPerAgent))
    return failed(Code::kOverloaded,
                  fmt::format("too many watches: the limits are {} per agent and {} per swarm",
                              limits::kWatchesPerAgent, limits::kWatches));
  reader.watch(std::move(call), viewer_of(session), space);
  watchers.emplace(session.id, &reader);
  return presence::Response{};
}

Result<presence::Response> PresenceService::Parts::run(const Session& session,
                                                       const presence::UnwatchCall& call) {
  if (readers.at(session.id).unwatch(call.name)) return presence::Response{};
  return failed(Code::kNotFound, fmt::format("this agent has no watch '{}'", call.name));
}

Status PresenceService::Parts::visit_region(
    const Session& session, std::string_view region,
    const std::function<void(const std::string&, const presence::Entity&)>& visit) {
  const Result<presence::Selector> area = presence::parse_region(region, presence::System::kPair);
  if (!area) return std::unexpected(area.error());
  if (Status allowed = check_read(session, area->space); !allowed) return allowed;
  settle();  // a time window may have closed since the last group
  const presence::Space* space = entities.find(area->space);
  if (space == nullptr) return {};
  auto matcher = presence::Matcher::make(*space, *area, viewer_of(session));
  if (!matcher) return std::unexpected(matcher.error());
  matcher->ignore_broadcast_radius();
  for (const presence::Entity* entity : matcher->all(step.wall_millis()))
    visit(area->space, *entity);
  return {};
}

EntityTable::Changed PresenceService::Parts::notify_watchers() {
  return [this](const std::string& name, const presence::Space* space) {
    for (const auto& [id, watcher] : watchers) routing_cost += watcher->on_changed(name, space);
  };
}

void PresenceService::Parts::settle() {
  access.history().advance();
  entities.settle(notify_watchers());
}

void PresenceService::Parts::collect_events() {
  if (watchers.empty() || routing_cost > kRoutingBudget) return;
  entities.report_changes(notify_watchers());
  for (const auto& [id, watcher] : watchers) watcher->collect();
  entities.mark_reported();
  collected = true;
}

PresenceService::PresenceService(StepContext& step, Ledger& ledger, AccessControl& access)
    : parts_(std::make_unique<Parts>(step, ledger, access)) {}

PresenceService::~PresenceService() = default;

std::size_t PresenceService::on_request(const Session& session, const PresenceRequest& request) {
  Result<std::vector<presence::Call>> calls = calls_of(request);
  if (!calls) {
    parts_->step.send_error(session, request.request, calls.error().code, calls.error().text);
    return 0;
  }
  PresenceReader& reader =
      parts_->readers.try_emplace(session.id, parts_->step, session).first->second;
  if (!reader.stream().begin_request(request.request))
    return reader.stream().unacknowledged_bytes();
  parts_->settle();
  // An agent sends only one kind of call in a request.
  if (std::holds_alternative<presence::QueryCall>(calls->front().what)) reader.deliver(true);

  std::string payload;
  parts_->scanned = 0;
  parts_->routing_cost = 0;
  parts_->ledger.set_cause(&session, nullptr);
  for (presence::Call& call : *calls) {
    payload += presence::encode(parts_->respond(session, call));
    if (payload.size() >= presence::kPayloadBytes || parts_->scanned >= kScanBudget) break;
  }
  parts_->ledger.set_cause(nullptr, nullptr);
  if (std::exchange(parts_->collected, false))
    for (const auto& [id, watcher] : parts_->watchers) watcher->send_collected();
  const std::size_t cost = payload.size() + parts_->scanned * kBytesPerItemScanned;
  reader.stream().send(request.request, std::move(payload));
  return cost;
}

void PresenceService::on_rate_limited(const Session& session, const PresenceRequest& request) {
  // An agent retries, and remembers its own failures. A client makes one call per request.
  if (session.role != Role::kClient || request.writes == 0) return;
  // A request that is resent because its reply was lost has already run.
  if (const auto reader = parts_->readers.find(session.id);
      reader != parts_->readers.end() && reader->second.stream().has_begun(request.request))
    return;
  const Result<std::vector<presence::Call>> calls = calls_of(request);
  if (const auto block = calls ? presence::block_on_failure(calls->front()) : std::nullopt)
    parts_->entities.block(session, *block, /*may_commit=*/false);
}

void PresenceService::on_ack(const PresenceAck& ack) {
  if (const auto reader = parts_->readers.find(ack.session); reader != parts_->readers.end())
    reader->second.stream().acknowledge(ack.number);
}

std::map<std::string, presence::System> PresenceService::visible_spaces(
    const Session& session, std::size_t& scanned) const {
  std::map<std::string, presence::System> visible;
  parts_->settle();  // a time window may have closed since the last group
  for (const auto& [name, space] : parts_->entities.spaces()) {
    if (!session.rights->allows_some(Act::kRead, presence::entity_key(name, "*"))) continue;
    // An origin lets the search stop early.
    auto matcher = presence::Matcher::make(space, {name, {space.system(), {}}}, viewer_of(session));
    if (!matcher) continue;
    matcher->ignore_broadcast_radius();
    if (!matcher->nearest(1, parts_->step.wall_millis(), scanned).entities.empty())
      visible.emplace(name, space.system());
  }
  return visible;
}

Result<std::set<AgentId>> PresenceService::agents_in(const Session& session,
                                                     std::string_view region) const {
  std::set<AgentId> agents;
  const Status visited = parts_->visit_region(
      session, region, [&](const std::string&, const presence::Entity& entity) {
        agents.insert({entity.profile->owner.agent, owner_name(entity.profile->owner.agent)});
      });
  if (!visited) return std::unexpected(visited.error());
  return agents;
}

bool PresenceService::is_public(const Session& session, std::string_view region) const {
  const RightsPtr everyone = parts_->access.public_rights(parts_->ledger.id());
  bool restricted = false;
  const Status visited = parts_->visit_region(
      session, region, [&](const std::string& space, const presence::Entity& entity) {
        const std::optional<presence::Privacy>& privacy = entity.profile->settings->privacy;
        restricted =
            restricted ||
            (privacy && (privacy->allow || !privacy->deny.empty() || !privacy->rules.empty())) ||
            !everyone->allows(Act::kRead, presence::entity_key(space, *entity.name));
      });
  return visited && !restricted;
}

std::size_t PresenceService::count_without_zone() const {
  return parts_->entities.count_without_zone();
}

std::size_t PresenceService::entity_count() const {
  std::size_t count = 0;
  for (const auto& [name, space] : parts_->entities.spaces()) count += space.size();
  return count;
}

Status PresenceService::check_region(std::string_view region) const {
  Result<presence::Selector> area = presence::parse_region(region);
  if (!area) return std::unexpected(area.error());
  const presence::System system = parts_->entities.system_of(area->space);
  if (system == presence::System::kNone) return {};
  Status valid = presence::adopt_system(*area, system);
  if (!valid && system == presence::System::kWgs84)
    valid.error().text += "; claim the region with --wgs84";
  return valid;
}

bool PresenceService::owns(std::string_view key) const {
  return presence::is_entity_key(key);
}

Outcome PresenceService::apply(const Session& session, const Mutation& mutation,
                               const Author& author) {
  return parts_->entities.replace(session, mutation.entries.front(), author);
}

Outcome PresenceService::check_replacement(const Session& session, const Entry& entry,
                                           std::int64_t pending_entities) {
  return parts_->entities.check_replacement(session, entry, pending_entities);
}

void PresenceService::restore() {
  parts_->entities.load_durable();
}

Instant PresenceService::next_wake() const {
  Instant wake = parts_->entities.next_expiry();
  for (const auto& [id, watcher] : parts_->watchers) wake = std::min(wake, watcher->next_wake());
  return wake;
}

// Clients leave without a call to on_session_ended().
void PresenceService::sweep() {
  const auto gone = [this](const auto& entry) {
    return !parts_->step.sessions().all().contains(entry.first);
  };
  std::erase_if(parts_->watchers, gone);
  std::erase_if(parts_->readers, gone);
  parts_->entities.sweep();
}

void PresenceService::on_session_ended(const Session& ended, const Session* successor) {
  parts_->watchers.erase(ended.id);
  parts_->readers.erase(ended.id);
  if (!is_reconnect(ended, successor)) parts_->entities.on_owner_gone(ended);
}

void PresenceService::on_clear() {
  parts_->entities.on_clear();
}

void PresenceService::flush() {
  parts_->settle();
  for (const auto& [id, watcher] : parts_->watchers) watcher->deliver(false);
  parts_->entities.mark_reported();
  parts_->routing_cost = 0;
  std::erase_if(parts_->watchers, [](const auto& entry) { return entry.second->idle(); });
}

}  // namespace waggle::coord
