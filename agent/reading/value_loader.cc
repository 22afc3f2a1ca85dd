#include "agent/reading/value_loader.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "agent/limits.h"
#include "features/tasks/task.h"
#include "protocol/keys/work_keys.h"
#include "protocol/messages/session.h"
#include "protocol/values/detached.h"

namespace waggle::agent_core {
namespace {

constexpr std::size_t kReadValueBytes = std::size_t{256} << 20;
constexpr std::size_t kWaitingValueBytes = 2 * kReadValueBytes;
constexpr std::size_t kLoadsInFlight = 8;
constexpr Millis kRepeatFetch{1'000};

std::vector<ValueChunk> needed_by(const ReadDone& read) {
  std::vector<ValueChunk> needed;
  for (const Change& change : read.changes)
    for (const Stub& stub : stubs_in(change))
      if (!stub.large()) needed.push_back({change.key, stub});
  return needed;
}

bool is_offline(const SessionLink& link) {
  return link.ended() || (link.state() == Link::kLost && !link.welcomed());
}

Error not_cached(const Key& key) {
  return {Code::kUnavailable,
          fmt::format("the value of '{}' is detached and not in this agent's cache; reading it "
                      "needs a connection to the coordinator",
                      key.value())};
}

}  // namespace

ValueLoader::ValueLoader(Step& step, SessionLink& link, Follower& follower, Outbox& outbox)
    : step_(step), link_(link), follower_(follower), outbox_(outbox), cache_(step) {
  step.add_filter(*this);
}

// ---- what needs values -------------------------------------------------------------------------

Status ValueLoader::check(const ReadDone& read) {
  const bool offline = is_offline(link_);
  std::size_t bytes = 0;
  for (const auto& [key, stub, index] : needed_by(read)) {
    if (offline && cache_.find(key, stub) == nullptr) return std::unexpected(not_cached(key));
    bytes += stub.size;
  }
  if (bytes > kReadValueBytes)
    return failed(Code::kRejected,
                  fmt::format("this read has {} MiB of detached values, and the limit is {} MiB; "
                              "use \"limit\" or \"keys_only\"",
                              bytes >> 20, kReadValueBytes >> 20));
  if (bytes == 0) return {};
  for (const Load& load : loads_) bytes += load.bytes;
  if (loads_.size() >= limits::kWaitingRequests || bytes > kWaitingValueBytes)
    return failed(Code::kOverloaded, "too many pending reads; retry later");
  return {};
}

void ValueLoader::deliver(ReadDone read, Millis silence,
                          std::function<void(const ReadDone&)> on_failure) {
  const std::vector<ValueChunk> needed = needed_by(read);
  if (needed.empty()) return step_.deliver(std::move(read));
  read.loaded = true;
  start_load({std::move(read), silence, step_.in(silence.count), std::move(on_failure)}, needed);
}

void ValueLoader::note_write(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    const bool wanted = !entry.metadata.empty() && entry.metadata.contains(kDetachMetadata);
    if (put != nullptr && (wanted || is_task_key(entry.key.value())))
      cache_parts(entry.key, {put->content, put->bytes}, wanted);
  }
}

void ValueLoader::cache_parts(const Key& key, const Register& value, bool wanted) {
  std::optional<DetachedValue> split = detach(key.value(), value, {}, wanted);
  if (!split || !follower_.covers(key) || step_.options().remote_application) return;
  for (DetachedPart& part : split->parts) cache_.add(key, part.stub, std::move(part.bytes));
}

bool ValueLoader::filter(Delivery& delivery) {
  if (const auto* changed = get_if<StateChanged>(&delivery); changed && !cache_.empty()) {
    if (changed->cleared) cache_.clear();
    for (const Change& change : changed->changes)
      if (std::ranges::all_of(outbox_.writes_of(change.key), &Pending::answered))
        cache_.keep_only(change.key, stubs_in(change));
  } else if (const auto* lost = get_if<ClaimLost>(&delivery)) {
    // The grant must come first.
    const auto load = std::ranges::find_if(loads_, [&](const Load& one) {
      const auto* grant = get_if<ClaimDone>(&one.answer);
      return grant != nullptr && grant->result.token == lost->token;
    });
    if (load != loads_.end()) fail(remove(load), {});
  } else if (auto* grant = get_if<ClaimDone>(&delivery); grant && grant->result.task) {
    cache_parts(Key(grant->result.pattern), *grant->result.task, false);
    std::vector<ValueChunk> needed;
    for (const auto& [id, stub] : grant->result.detached_results)
      needed.push_back({task_key(id), stub});
    if (needed.empty()) return true;
    // The work must not begin without these results, so it waits for as long as its claim lasts.
    start_load({std::move(delivery), kLongestWait, Instant::never()}, needed);
    return false;
  }
  return true;
}

// ---- fetching ----------------------------------------------------------------------------------

void ValueLoader::start_load(Load load, const std::vector<ValueChunk>& needed) {
  for (const ValueChunk& chunk : needed) {
    load.bytes += chunk.stub.size;
    if (const std::string* bytes = cache_.find(chunk.key, chunk.stub))
      load.values[{chunk.key, chunk.stub.hash}] = *bytes;
    else
      load.missing.push_back(chunk);
  }
  if (load.missing.empty()) return complete(std::move(load));
  if (!link_.welcomed()) follower_.sync_soon();
  loads_.push_back(std::move(load));
}

void ValueLoader::finish() {
  if (!link_.welcomed()) return;
  for (Load& load : loads_ | std::views::take(kLoadsInFlight)) {
    if (step_.now() < load.send_at) continue;
    if (!load.request) load.request = step_.random().id<RequestId>();
    load.send_at = step_.now() + kRepeatFetch;
    ValueRequest request{link_.session(), load.request};
    for (const ValueChunk& chunk : load.missing | std::views::take(kChunksPerValueRequest))
      request.chunks.push_back(chunk);
    step_.count("value_fetches");
    link_.send(make_message(std::move(request)));
  }
}

bool ValueLoader::on_message(const Message& message) {
  const auto* result = get_if<ValueResult>(&message);
  const auto* error = get_if<ErrorReply>(&message);
  if (result == nullptr && (error == nullptr || error->retry_millis > 0 || !error->request))
    return false;
  const auto load = std::ranges::find(loads_, request_of(message), &Load::request);
  if (load == loads_.end()) return result != nullptr;
  const Status taken = result != nullptr ? take(*load, *result) : failed(error->code, error->text);
  if (!taken)
    fail(remove(load), taken.error());
  else if (load->missing.empty())
    complete(remove(load));
  else
    follower_.note_progress({});
  // The others wait for their turn, so this is their progress too.
  for (Load& other : loads_)
    other.deadline = std::max(other.deadline, step_.in(other.silence.count));
  return true;
}

Status ValueLoader::take(Load& load, const ValueResult& result) {
  for (const std::string& bytes : result.chunks | std::views::take(load.missing.size())) {
    const auto& [key, stub, index] = load.missing.front();
    // After a restore, the id may belong to another value.
    if (content_hash(Register{stub.content, bytes}) != stub.hash)
      return std::unexpected(value_is_gone(key));
    load.values[{key, stub.hash}] = bytes;
    // A value that was deleted meanwhile must not stay on this agent's disk.
    if (std::ranges::count(stubs_in({key, follower_.replica().find(key)}), stub) > 0)
      cache_.add(key, stub, bytes);
    load.missing.pop_front();
  }
  load.request = {};
  load.send_at = step_.now();
  return {};
}

void ValueLoader::complete(Load load) {
  const LoadPart loaded = [&](const Key& key, const Stub& stub) {
    return load.values.at({key, stub.hash});
  };
  if (auto* read = get_if<ReadDone>(&load.answer)) {
    for (Change& change : read->changes) (void)attach(change, loaded);
  } else {
    (void)attach_results(get_as<ClaimDone>(load.answer).result, loaded);
  }
  step_.deliver(std::move(load.answer));
}

// A grant still names the results that it lacks.
void ValueLoader::fail(Load load, const Error& error) {
  auto* const grant = get_if<ClaimDone>(&load.answer);
  if (load.on_failure) load.on_failure(get_as<ReadDone>(load.answer));
  if (grant == nullptr) return step_.fail(request_of(load.answer), error);
  grant->result.detached_results.clear();
  step_.deliver(std::move(load.answer));
}

ValueLoader::Load ValueLoader::remove(const Loads::iterator& load) {
  Load removed = std::move(*load);
  loads_.erase(load);
  return removed;
}

// ---- time --------------------------------------------------------------------------------------

Instant ValueLoader::deadline_of(const Load& load) const {
  // A read that began while the agent was joining fails as it would have offline.
  if (!load.request && holds_alternative<ReadDone>(load.answer) && is_offline(link_))
    return step_.now();
  return step_.after_transfers(load.deadline);
}

Instant ValueLoader::next_wake() const {
  Instant wake = Instant::never();
  for (const Load& load : loads_) wake = std::min(wake, deadline_of(load));
  if (link_.welcomed())
    for (const Load& load : loads_ | std::views::take(kLoadsInFlight))
      wake = std::min(wake, load.send_at);
  return wake;
}

void ValueLoader::tick() {
  const auto is_late = [this](const Load& load) { return step_.now() >= deadline_of(load); };
  for (auto late = std::ranges::find_if(loads_, is_late); late != loads_.end();
       late = std::ranges::find_if(loads_, is_late)) {
    Error error = not_cached(late->missing.front().key);
    if (link_.welcomed())
      error = {Code::kTimeout, "the coordinator did not send a detached value in time"};
    fail(remove(late), error);
  }
}

void ValueLoader::on_welcome(const Welcome& /*welcome*/) {
  for (Load& load : loads_) load.send_at = step_.now();
}

void ValueLoader::on_ended(const Error& error) {
  while (!loads_.empty()) fail(remove(loads_.begin()), error);
}

void ValueLoader::on_rate_limited(RequestId request, Instant retry_at) {
  const auto load = std::ranges::find(loads_, request, &Load::request);
  if (request && load != loads_.end()) load->send_at = retry_at;
}

}  // namespace waggle::agent_core
