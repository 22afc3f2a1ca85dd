#include "coordinator/realtime/category.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "base/text.h"
#include "features/realtime/checks.h"
#include "features/realtime/delta.h"
#include "protocol/sessions/actor.h"
#include "resolver/validation.h"

namespace waggle::realtime {
namespace {

bool holds_claim(const Session& session, const Claim& claim) {
  return claim.holder.agent == session.agent && claim.holder.process == session.process;
}

// The name under which policies, access rules and claims see a key.
std::string full_key(const std::string& pattern, const std::string& key) {
  return pattern.substr(0, pattern.size() - 1) + key;
}

// The rules for an update and for each write of a step function.
Status check_storable(const coord::StepContext& step, const std::string& key, std::size_t bytes) {
  if (const Policy& policy = step.policy(key);
      policy.sealed || policy.signed_writes || policy.vote_permille != 0)
    return failed(Code::kDenied, fmt::format("'{}' must be {}, and real-time values cannot be", key,
                                             policy.sealed          ? "sealed"
                                             : policy.signed_writes ? "signed"
                                                                    : "written by a vote"));
  if (const std::size_t limit = step.options().limits.small_value_bytes(); bytes > limit)
    return failed(
        Code::kRejected,
        fmt::format("the value has {} bytes; this coordinator's limit is {}", bytes, limit));
  return {};
}

// A real-time state carries no content type.
ContentType content_of_state(const std::string& state) {
  if (parse_json_document(state)) return ContentType::kJson;
  return is_utf8(state) ? ContentType::kText : ContentType::kBytes;
}

Status check_step_writes(coord::StepContext& step, const std::string& pattern,
                         const Writes& writes) {
  for (const auto& [name, state] : writes) {
    if (!state) continue;
    const std::string key = full_key(pattern, name);
    if (Status allowed = check_storable(step, key, state->size()); !allowed) return allowed;
    const Policy& policy = step.policy(key);
    if (!policy.validates()) continue;
    const Status valid =
        ValueChecker().check(policy, Key(key), Register{content_of_state(*state), *state});
    if (valid) continue;
    step.count("invalid_values_refused");
    return failed(Code::kRejected,
                  fmt::format("the step function wrote an invalid value for '{}': {}", key,
                              valid.error().text));
  }
  return {};
}

// Encodes the latest frame of a history once for each base that agents have acknowledged.
class Deltas {
 public:
  explicit Deltas(const Timeline& history) : history_(history) {}

  // A tick that the history lacks gives the full state.
  const std::string& since(std::uint64_t tick) {
    const Table* base = history_.find(tick);
    std::string& delta = by_base_[base];
    if (delta.empty()) delta = encode_delta(base != nullptr ? *base : empty_, *history_.latest());
    return delta;
  }

 private:
  const Timeline& history_;
  const Table empty_{};
  std::map<const Table*, std::string> by_base_;
};

}  // namespace

Category::Category(std::string name, coord::StepContext& step, coord::AccessControl& access,
                   const Claims& claims, std::uint64_t version)
    : name_(std::move(name)),
      pattern_(claim_pattern(name_)),
      step_(step),
      access_(access),
      claims_(claims),
      store_(version) {
  const auto found = step.options().simulations.find(name_);
  if (found == step.options().simulations.end()) return;
  embedded_ = found->second;
  authority_ = kCoordinatorName;
  simulated_ = true;
  timing_ = embedded_->timing;
}

void Category::on_packet(const Session& session, RequestId request, UpPacket packet, Instant now) {
  now_ = last_packet_ = wake_ = now;
  PeerStream& stream =
      streams_.try_emplace(session.id, session.id, session.peer, now).first->second;
  if (!stream.on_packet(packet, request, now)) return;
  update_authority();
  store_.expire_predictions({now.millis});
  for (const auto& [number, result] : packet.results)
    if (session.id == host_ && jobs_.is_next(number)) finish(jobs_.pop(), result);
  for (auto& [sequence, update] : packet.updates)
    if (stream.accept(sequence, now)) on_update(session, sequence, std::move(update));
}

const Session* Category::find_host() const {
  const Claim* claim = claims_.find(pattern_);
  if (claim == nullptr) return nullptr;
  const auto can_host = [&](SessionId id) -> const Session* {
    const auto stream = streams_.find(id);
    const Session* const session = step_.sessions().by_id(id);
    if (stream == streams_.end() || session == nullptr) return nullptr;
    const bool able = stream->second.timing() && holds_claim(*session, *claim) &&
                      session->rights->covers(Act::kWrite, pattern_);
    return able ? session : nullptr;
  };
  if (const Session* current = can_host(host_)) return current;
  for (const auto& [id, stream] : streams_)
    if (const Session* session = can_host(id)) return session;
  return nullptr;
}

void Category::update_authority() {
  if (embedded_) return;
  const Session* host = find_host();
  if (host == nullptr || host->id != host_) {
    if (!jobs_.empty()) refuse_jobs("the authority changed");
    host_ = {};
    authority_.clear();
  }
  if (host == nullptr) return;
  host_ = host->id;
  authority_ = host->agent.value();
  simulated_ = true;
  store_.drop_predictions();  // players must see what the authority rewinds to
  timing_ = *streams_.at(host_).timing();
}

void Category::refuse_jobs(const std::string& why) {
  while (!jobs_.empty())
    finish(jobs_.pop(), {Error{Code::kUnavailable, why + "; the input was not applied"}});
}

void Category::on_update(const Session& session, std::uint64_t sequence, Update update) {
  if (update.kind == UpdateKind::kSnapshot) return on_snapshot(streams_.at(session.id), sequence);
  if (update.tick == 0) update.tick = tick();
  Status valid = check_update(update);
  if (valid) valid = check_permission(session, update);
  if (valid) valid = check_ticks(update, tick(), timing_);
  if (valid) valid = check_authority(update);
  if (valid && update.kind == UpdateKind::kInput)
    return on_input(session, sequence, std::move(update));
  if (!valid) return answer(session.id, sequence, update.key, refusal(valid.error()));
  const std::string agent = session.holder_id().value();
  answer(session.id, sequence, update.key,
         update.predicted ? store_.predict(update, agent, {now_.millis})
                          : store_.apply(update, agent, tick()));
}

void Category::on_snapshot(PeerStream& stream, std::uint64_t sequence) {
  UpdateReply reply;
  reply.snapshot = store_.snapshot(tick());
  reply.snapshot->authority = authority_;
  if (!store_.predictions().empty())
    reply.predictions = encode_delta({}, store_.predictions().table());
  stream.reply(sequence, std::move(reply), now_);
}

Status Category::check_permission(const Session& session, const Update& update) {
  if (session.role == Role::kObserver)
    return failed(Code::kDenied, "an observer cannot write; start the agent with --role member");
  const std::string key = full_key(pattern_, update.key);
  if (const coord::Violation denied = access_.check(session, Act::kWrite, key))
    return failed(Code::kDenied, *denied);
  if (Status allowed = check_storable(step_, key, update.data.size()); !allowed) return allowed;
  if (update.kind != UpdateKind::kInput && step_.policy(key).validates())
    return failed(Code::kDenied, fmt::format("'{}' must be validated, and real-time values cannot "
                                             "be unless a step function writes them",
                                             key));
  const Claim* claim = claims_.over(key);
  if (claim == nullptr || holds_claim(session, *claim)) return {};
  if (update.kind == UpdateKind::kInput && claim->pattern == pattern_) return {};
  return failed(Code::kDenied, fmt::format("'{}' is claimed by '{}'", key,
                                           actor_name(claim->holder.agent).value()));
}

Status Category::check_authority(const Update& update) const {
  if (update.kind != UpdateKind::kInput) {
    if (!simulated_) return {};
    return failed(Code::kDenied,
                  fmt::format("only the step function changes '{}'; send an input", name_));
  }
  if (authority_.empty())
    return failed(Code::kUnavailable,
                  fmt::format("'{}' has no authority; an agent with a step function and write "
                              "permission must join it and claim '{}'",
                              name_, pattern_));
  if (jobs_.full())
    return failed(Code::kOverloaded, "too many inputs are waiting for the authority");
  return {};
}

void Category::on_input(const Session& session, std::uint64_t sequence, Update update) {
  const Rewind rewind =
      streams_.at(session.id).latency().rewind(update.view_tick, {now_.millis}, timing_);
  Input input{coord::actor_of(session).value(), std::move(update.key), std::move(update.data),
              update.tick};
  QueuedJob queued{session.id, sequence, {std::move(input), rewind.view_tick}, rewind.compensation};
  if (embedded_) {
    finish(queued, run_step(*embedded_, queued.job.input, store_.table(), store_.history(),
                            {rewind.view_tick, timing_.interpolation_delay}));
  } else {
    jobs_.push(std::move(queued));
    streams_.at(host_).request_frame();
  }
}

void Category::finish(const QueuedJob& queued, const StepResult& result) {
  const Status allowed = check_step_writes(step_, pattern_, result.writes);
  Answer outcome =
      allowed ? store_.commit(result, queued.job.input, tick()) : refusal(allowed.error());
  outcome.compensation = queued.compensation;
  answer(queued.session, queued.sequence, queued.job.input.key, std::move(outcome));
}

void Category::answer(SessionId session, std::uint64_t sequence, const std::string& key,
                      Answer answer) {
  step_.count(answer.ok() ? "realtime_updates" : "realtime_refused");
  if (answer.conflict) step_.count("realtime_conflicts");
  if (answer.compensation.clamped) step_.count("realtime_rewinds_clamped");
  answer.server_tick = tick();
  if (const Entity* entity = store_.table().find(key)) {
    answer.version = entity->version;
    answer.state = entity->state;
    answer.clock = entity->clock;
  }
  if (const auto stream = streams_.find(session); stream != streams_.end())
    stream->second.reply(sequence, {std::move(answer)}, now_);
}

Instant Category::flush(Instant now, std::vector<Send>& out) {
  if (now < wake_) return wake_;
  now_ = now;
  update_authority();
  store_.expire_predictions({now.millis});
  if (now >= next_frame()) queue_frames();
  wake_ = Instant::never();
  for (auto& [id, stream] : streams_) {
    stream.flush(name_, now, step_.random(), out);
    wake_ = std::min(wake_, stream.next_probe());
  }
  wake_ = std::min({wake_, next_frame(), next_expiry()});
  return wake_;
}

Instant Category::next_expiry() const {
  const PredictedTable& predictions = store_.predictions();
  return predictions.empty() ? Instant::never() : Instant{} + predictions.next_expiry();
}

std::uint64_t Category::next_frame_tick(bool with_repeats) const {
  const std::uint64_t earliest = store_.history().latest_tick() + 1;
  std::uint64_t due = store_.has_unsealed_changes() ? earliest : UINT64_MAX;
  for (auto it = streams_.begin(); it != streams_.end() && due > earliest; ++it)
    if (with_repeats || it->second.has_news(store_.version()))
      due = std::min(due, it->second.next_frame_tick(store_.version()).value_or(due));
  return std::max(due, earliest);
}

// A tick has one frame. A mere repeat waits until its tick is over, so that the first change in a
// quiet tick leaves at once.
Instant Category::next_frame() const {
  const std::uint64_t due = next_frame_tick(/*with_repeats=*/true);
  if (due == UINT64_MAX) return Instant::never();
  return Instant{} + start_of_tick(std::min(next_frame_tick(/*with_repeats=*/false), due + 1));
}

// Frames are made only when the state is sealed, so that `applied` and the jobs match the state.
void Category::queue_frames() {
  const std::uint64_t sealed =
      next_frame_tick(/*with_repeats=*/false) <= tick() ? tick() : tick() - 1;
  drop_ended_sessions();  // their read permission may have been revoked
  store_.seal(sealed);
  Deltas deltas(store_.history());
  Deltas predictions(store_.prediction_history());
  for (auto& [id, stream] : streams_) {
    if (stream.next_frame_tick(store_.version()).value_or(UINT64_MAX) > sealed) continue;
    const std::uint64_t base = stream.acknowledged_frame();
    Frame frame{.tick = sealed,
                .base = store_.history().find(base) != nullptr ? base : 0,
                .interpolation_delay = timing_.interpolation_delay,
                .delta = deltas.since(base)};
    if (!store_.predictions().empty()) frame.predictions = predictions.since(base);
    if (id == host_) frame.jobs = jobs_.numbered();
    stream.queue_frame(std::move(frame), store_.version());
  }
}

void Category::drop_ended_sessions() {
  std::erase_if(streams_,
                [&](const auto& entry) { return !step_.sessions().all().contains(entry.first); });
}

void Category::clear(Instant now) {
  now_ = wake_ = now;
  store_.clear();
  refuse_jobs("the swarm was cleared");
  simulated_ = !authority_.empty();
}

bool Category::vacant(Instant now) const {
  const bool timed_out = now - last_packet_ > kCallTimeout;
  return store_.empty() && jobs_.empty() && std::ranges::all_of(streams_, [&](const auto& entry) {
           return !entry.second.watching() && (timed_out || entry.second.settled());
         });
}

bool Category::expired(Instant now) const {
  if (streams_.empty() && store_.unused()) return true;
  return now - last_packet_ > (store_.unused() ? kCallTimeout : kIdleLifetime) &&
         std::ranges::none_of(streams_, [](const auto& entry) { return entry.second.watching(); });
}

}  // namespace waggle::realtime
