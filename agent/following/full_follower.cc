#include "agent/following/full_follower.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "base/patience.h"
#include "features/claims/claim_record.h"
#include "protocol/values/detached.h"
#include "resolver/returned_value.h"

namespace waggle::agent_core {
namespace {

constexpr std::int64_t kPullJitterMillis = 100;
// A reply usually overtakes the broadcast of the same commit by far less than this.
constexpr std::int64_t kBroadcastGraceMillis = 20;
// A large commit takes longer to reach all agents, and their pulls would send it a second time. It
// gets a millisecond for each change, up to this.
constexpr std::int64_t kBroadcastGraceMillisMax = 1'000;
constexpr std::int64_t kChunkResendMillisMax = 8'000;
constexpr Millis kChunkPatience{1'000};
// A pull that is past its first head after this many chunks cannot keep up.
constexpr std::uint64_t kBehindChunks = 64;

std::size_t update_bytes(const StateUpdate& update) {
  std::size_t size = 64;
  for (const Change& change : update.changes) size += wire_size(change);
  return size;
}

bool ends_at(Revision to, const std::vector<Change>& changes) {
  return std::ranges::all_of(changes, [&](const Change& one) { return one.record->version <= to; });
}

// As completed(), but also for a value that the agent has put itself.
Result<Change> with_value(const Change& change, const Record* held, const Outbox& outbox) {
  if (!change.delta || change.delta->from) return completed(change, held);
  const Writer& writer = change.record->writer;
  const Pending* const write = outbox.find(writer.incarnation, writer.seq);
  if (write == nullptr) return failed(Code::kStale, "the write is no longer in the outbox");
  const Entry* const entry = write->entry_of(change.key);
  if (std::optional<Register> put = entry != nullptr ? register_in(entry->op) : std::nullopt) {
    auto whole = std::make_shared<Record>(*change.record);
    whole->value = *std::move(put);
    if (content_hash(*whole->value) == whole->content) return Change{change.key, std::move(whole)};
  }
  return failed(Code::kStale, "the write has committed another value");
}

}  // namespace

FullFollower::FullFollower(const Parts& parts, const HeldState& stored)
    : Follower(parts, stored.view), held_scope_(stored.scope) {}

std::optional<Revision> FullFollower::cursor_of(const Key& /*key*/) const {
  return replica_.cursor().revision;
}

Status FullFollower::check_held(const Key& key) const {
  return replica_.holds_state() && incomplete() ? not_arrived(key) : Status();
}

bool FullFollower::is_current(Revision head) const {
  return settled() && !rolled_back() && same_view() && replica_.cursor().revision == head;
}

bool FullFollower::caught_up() const {
  return link_.state() == Link::kAttached && !pull_ && replica_.holds_state() && buffered_.empty();
}

bool FullFollower::holds_every_key() const {
  return link_.welcome().view == 0 && same_view() && !incomplete() && !step_.options().changes_only;
}

bool FullFollower::await_revision(const Key& /*key*/, Revision revision) {
  return replica_.cursor().revision >= revision;
}

void FullFollower::reach(Revision revision, std::size_t changes) {
  awaited_ = std::max(awaited_, revision);
  link_.note_head(revision);
  if (!link_.attached() || pull_ || reached(awaited_)) return;
  if (link_.polls() || !buffered_.empty()) return begin_pull();
  const std::int64_t grace = std::clamp(static_cast<std::int64_t>(changes), kBroadcastGraceMillis,
                                        kBroadcastGraceMillisMax);
  pull_at_ = std::min(pull_at_, step_.in(grace));
}

Result<std::optional<Revision>> FullFollower::await_read(const ReadCommand& /*read*/,
                                                         RequestId /*begun*/) {
  return replica_.cursor().revision;
}

// ---- verification ------------------------------------------------------------------------------

AnswerKind FullFollower::compare(const StateRequest& request, const AskedKey& asked) const {
  if (!settled()) return AnswerKind::kBehind;
  const RecordPtr held = replica_.find(asked.key);
  if (held && held->version == asked.version)
    return held->content == asked.content ? AnswerKind::kSame : AnswerKind::kDiffers;
  if (!held && !asked.version) return AnswerKind::kAbsent;
  return replica_.cursor().revision == request.head ? AnswerKind::kDiffers : AnswerKind::kBehind;
}

AnswerKind FullFollower::compare_all(const StateRequest& request) const {
  if (!settled() || replica_.cursor().revision != request.head) return AnswerKind::kBehind;
  const bool comparable = holds_every_key() && !link_.welcome().private_keys;
  return !comparable || replica_.digest() == request.digest ? AnswerKind::kSame
                                                            : AnswerKind::kDiffers;
}

void FullFollower::verify(Revision head, const Hash128& digest) {
  if (!holds_every_key() || pull_ || replica_.cursor() != Cursor{link_.epoch(), head}) return;
  if (digest == replica_.digest()) return step_.count("digests_equal");
  repair();
}

void FullFollower::repair() {
  step_.count("digest_mismatches");
  step_.deliver(DigestMismatch{replica_.cursor().revision});
  if (link_.attached() && !pull_) begin_pull(true);
}

// ---- updates -----------------------------------------------------------------------------------

void FullFollower::handle_update(const MessagePtr& message) {
  const auto& update = get_as<StateUpdate>(*message);
  if (!link_.welcomed()) return step_.count("ignored_before_welcome");
  if (!link_.accept_broadcast(update.start, update.broadcast)) return;
  if (update.epoch != link_.epoch()) return step_.count("ignored_foreign_epoch");
  if (!ends_at(update.to, update.changes)) return step_.count("ignored_odd_update");
  link_.note_head(update.to);
  // No update applies to an abandoned history, whatever its revisions are.
  if (pull_ || !same_epoch() || rolled_back()) return buffer(message);
  if (apply_update(update)) return apply_buffered();
  step_.count(update.from > replica_.cursor().revision ? "holes" : "private_updates");
  buffer(message);
  schedule_pull();
}

bool FullFollower::apply_update(const StateUpdate& update) {
  const Cursor from = replica_.cursor();
  if (update.to <= from.revision) return true;
  if (update.from > from.revision) return false;
  // Private keys are not broadcast.
  if (link_.welcome().private_keys && update.elided > 0) return false;
  StateChanged change;
  change.from = from;
  change.to = {link_.epoch(), update.to};
  change.round = update.round;
  change.cleared = update.cleared;
  change.changes.reserve(update.changes.size());
  for (const Change& one : update.changes) replica_.prefetch(one.key);
  for (const Change& one : update.changes) {
    if (one.record->version <= from.revision) continue;
    if (!one.delta) {
      change.changes.push_back(one);
      continue;
    }
    Result<Change> whole = with_value(one, replica_.find(one.key).get(), outbox_);
    if (!whole) {
      on_missing_base(whole.error());
      return false;
    }
    change.changes.push_back(*std::move(whole));
  }
  if (update.cleared) {
    replica_.clear();
    store_cursor(change.to, true);
  }
  std::vector<WriteOverruled> overruled;
  for (const Change& one : change.changes) {
    note_overruled(one, overruled);
    apply(one);
  }
  for (const Applied& applied : update.applied)
    if (applied.agent == step_.options().agent)
      step_.notify(&Component::on_writes_applied,
                   OwnThrough{applied.incarnation, applied.seq_through}, update.to);
  publish(std::move(change), std::move(overruled));
  return true;
}

// A result with the wrong hash means that the replica itself is damaged.
void FullFollower::on_missing_base(const Error& error) {
  step_.count("delta_bases_missed");
  needs_whole_records_ = true;
  if (error.code != Code::kCorrupt) return;
  step_.count("deltas_damaged");
  needs_snapshot_ = true;
}

void FullFollower::apply(const Change& change) {
  replica_.apply(change);
  if (!step_.options().stored) return;
  step_.rows().emplace_back(
      ReplicaRow{change.key, change.record->live() ? change.record : nullptr});
}

void FullFollower::store_cursor(const Cursor& cursor, bool wiped) {
  if (step_.options().stored)
    step_.rows().emplace_back(
        ReplicaCursorRow{cursor, wiped, held_view(), held_scope_, link_.welcome().level});
}

void FullFollower::publish(StateChanged change, std::vector<WriteOverruled> overruled) {
  store_cursor(change.to, false);
  advance(change.to);
  // The broadcast that reach() waited for has arrived.
  if (awaited_ && reached(awaited_)) {
    awaited_ = {};
    if (buffered_.empty() && link_.head() <= change.to.revision) pull_at_ = Instant::never();
  }
  // Even a first state that `start_from_head` hides can hold a claim that was just handed over.
  std::vector<Change> claims;
  for (const Change& one : change.changes)
    if (is_claim_key(one.key.value())) claims.push_back(one);
  deliver(std::move(change));
  for (const Change& one : claims) step_.notify(&Component::on_claim_record, one);
  step_.notify(&Component::on_replica_changed);
  for (WriteOverruled& one : overruled) step_.deliver(std::move(one));
}

void FullFollower::buffer(const MessagePtr& message) {
  buffered_.push_back(message);
  buffered_bytes_ += update_bytes(get_as<StateUpdate>(*message));
  while (buffered_bytes_ > limits::kHeldUpdateBytes && buffered_.size() > 1) {
    buffered_bytes_ -= update_bytes(get_as<StateUpdate>(*buffered_.front()));
    buffered_.pop_front();
    step_.count("held_updates_dropped");
  }
}

void FullFollower::apply_buffered() {
  std::ranges::stable_sort(
      buffered_, {}, [](const MessagePtr& message) { return get_as<StateUpdate>(*message).from; });
  while (!buffered_.empty()) {
    const MessagePtr message = buffered_.front();
    const auto& update = get_as<StateUpdate>(*message);
    const bool applies = update.epoch == link_.epoch() && update.start == link_.welcome().start;
    if (applies && !apply_update(update)) return schedule_pull();
    buffered_bytes_ -= update_bytes(update);
    buffered_.pop_front();
  }
}

// ---- pulls -------------------------------------------------------------------------------------

void FullFollower::begin_session(bool current) {
  if (current) interrupted_.reset();
  if (current && catch_up_requests() == 0) return reach(awaited_, 0);
  if (pull_) return;
  if (rolled_back()) step_.count("coordinator_rolled_back");
  begin_pull(rolled_back());
}

void FullFollower::on_session_lost() {
  if (pull_ && pull_->chunks > 0) interrupted_ = std::move(pull_);
  pull_.reset();
  awaited_ = {};
  pull_at_ = Instant::never();
  buffered_.clear();
  buffered_bytes_ = 0;
}

void FullFollower::on_catch_up_requested() {
  if (link_.attached() && !pull_) begin_pull();
}

void FullFollower::catch_up_to(Revision head) {
  if (link_.attached() && head > replica_.cursor().revision) schedule_pull();
}

// The jitter spreads the load when many agents have missed the same update.
void FullFollower::schedule_pull() {
  if (link_.attached() && !pull_ && !reached(awaited_)) pull_at_ = step_.now();
  if (link_.polls() || pull_ || pull_at_ != Instant::never()) return;
  pull_at_ = step_.in(step_.random().between(0, kPullJitterMillis));
}

void FullFollower::begin_pull(bool snapshot) {
  pull_at_ = Instant::never();
  note_catch_up_begun();
  Pull pull;
  pull.snapshot = std::exchange(needs_snapshot_, false) || snapshot || !replica_.holds_state() ||
                  !same_view() || incomplete();
  const bool changes_only = step_.options().changes_only;
  pull.accepts_deltas = !std::exchange(needs_whole_records_, false) && !changes_only;
  pull.from = replica_.cursor();
  if (pull.snapshot) {
    pull.base = link_.head();
    if (changes_only) pull.since = pull.base;
  } else {
    pull.since = replica_.cursor().revision;
  }
  std::optional<Pull> earlier = std::exchange(interrupted_, std::nullopt);
  const bool resumes = earlier && earlier->from == pull.from && pull.accepts_deltas &&
                       (earlier->snapshot || !pull.snapshot);
  step_.count(resumes ? "pulls_resumed" : pull.snapshot ? "snapshots" : "deltas");
  if (resumes) pull = *std::move(earlier);
  pull.request = step_.random().id<RequestId>();
  pull.awaited = awaited_;
  pull.asked = step_.now();
  pull_ = std::move(pull);
  request_chunk();
}

// A repeated request keeps its id, so either reply will do.
void FullFollower::request_chunk() {
  pull_->resend_at = step_.in_about(pull_->resend_millis);
  DeltaRequest request;
  request.session = link_.session();
  request.request = pull_->request;
  // Until the first chunk arrives, the cursor may belong to an earlier epoch.
  const bool first = !pull_->snapshot && pull_->chunks == 0;
  request.cursor = {first ? pull_->from.epoch : link_.epoch(), pull_->since};
  request.base = pull_->base;
  request.bytes_max = step_.options().chunk_bytes;
  request.holds = pull_->accepts_deltas;
  // The estimate costs a scan, so it is renewed only once half of it has arrived.
  request.measure = pull_->bytes >= pull_->measure_at;
  link_.send(make_message(request));
}

void FullFollower::handle(const DeltaChunk& chunk) {
  if (!pull_ || chunk.request != pull_->request || chunk.epoch != link_.epoch())
    return step_.count("ignored_old_chunk");
  link_.note_head(chunk.head);
  if (chunk.reset) {
    step_.count("resets");
    link_.reset_head(chunk.head);
    // A pull that crossed a clear: its broadcast reports the clear as such, and saves the snapshot.
    const auto below_floor = [&] { return replica_.cursor().revision < chunk.floor; };
    if (pull_->snapshot || !same_epoch() || rolled_back() || !below_floor())
      return begin_pull(true);
    apply_buffered();
    return begin_pull(below_floor());
  }
  if (chunk.from != pull_->since || chunk.to < chunk.from || !ends_at(chunk.to, chunk.changes))
    return step_.count("ignored_odd_chunk");
  if (!stage(chunk)) return begin_pull(pull_->snapshot);
  if (chunk.complete) return complete_pull(chunk);
  note_partial_catch_up();
  if (pull_->chunks > kBehindChunks && pull_->since >= pull_->base && !pull_->reported_behind) {
    pull_->reported_behind = true;
    link_.report(Link::kBehind, Code::kOverloaded,
                 "changes arrive faster than they can be fetched; reads use the old state until "
                 "the agent catches up");
  }
  pull_->request = step_.random().id<RequestId>();
  request_chunk();
}

bool FullFollower::stage(const DeltaChunk& chunk) {
  std::vector<Change> whole;
  whole.reserve(chunk.changes.size());
  for (const Change& change : chunk.changes) {
    Result<Change> one = with_value(change, staged_or_held(change.key).get(), outbox_);
    if (!one) {
      on_missing_base(one.error());
      return false;
    }
    whole.push_back(*std::move(one));
    pull_->bytes += wire_size(change);
  }
  ++pull_->chunks;
  pull_->resend_millis = patience_after(step_.now() - pull_->asked, kChunkPatience).count;
  pull_->asked = step_.now();
  pull_->changes += whole.size();
  for (Change& change : whole) {
    if (pull_->snapshot && !change.record->live()) {
      pull_->staged.erase(change.key);
    } else {
      pull_->staged.insert_or_assign(change.key, std::move(change.record));
    }
  }
  pull_->since = chunk.to;
  if (chunk.remaining > 0) {
    pull_->bytes_expected = pull_->bytes + chunk.remaining;
    pull_->measure_at = pull_->bytes + chunk.remaining / 2;
  }
  return true;
}

std::optional<Progress> FullFollower::progress() const {
  if (!pull_) return std::nullopt;
  return Progress{pull_->bytes, pull_->bytes_expected};
}

RecordPtr FullFollower::staged_or_held(const Key& key) const {
  const auto staged = pull_->staged.find(key);
  if (staged != pull_->staged.end()) return staged->second;
  return pull_->snapshot ? nullptr : replica_.find(key);
}

// Keys that the snapshot lacks are reported as deleted.
std::vector<Change> FullFollower::snapshot_changes(const Pull& pull, Revision at) const {
  std::vector<Change> changes;
  auto tombstone = std::make_shared<Record>();
  tombstone->version = at;
  for (const auto& [key, held] : replica_.records())
    if (!pull.staged.contains(key)) changes.push_back({key, tombstone});
  for (const auto& [key, record] : pull.staged) {
    const RecordPtr held = replica_.find(key);
    if (!held || held->version != record->version || held->content != record->content)
      changes.push_back({key, record});
  }
  return changes;
}

void FullFollower::complete_pull(const DeltaChunk& chunk) {
  const Pull pull = *std::exchange(pull_, std::nullopt);
  const bool first_state = !replica_.holds_state();
  StateChanged change;
  change.from = replica_.cursor();
  change.to = {link_.epoch(), chunk.to};
  change.source = pull.snapshot ? ChangeSource::kSnapshot : ChangeSource::kDelta;
  std::vector<WriteOverruled> overruled;
  for (const auto& [key, record] : pull.staged) note_overruled({key, record}, overruled);
  // Only this reply proves that the welcome belonged to a live session.
  adopt_history(chunk.to, chunk.applied);
  if (pull.snapshot) {
    if (!first_state) on_reload();
    change.changes = snapshot_changes(pull, chunk.to);
    replica_.clear();
    adopt_view();
    held_scope_ = 0;
    store_cursor(change.to, true);
  }
  for (const auto& [key, record] : pull.staged) {
    apply({key, record});
    if (!pull.snapshot) change.changes.push_back({key, record});
  }
  for (const OwnThrough& applied : chunk.applied)
    step_.notify(&Component::on_writes_applied, applied, chunk.to);

  const CaughtUp caught_up{{}, pull.from, change.to, pull.snapshot, pull.changes, pull.bytes};
  publish(std::move(change), std::move(overruled));
  step_.notify(&Component::on_state_loaded);
  report_caught_up(caught_up);
  apply_buffered();
  if (catch_up_requests() > 0) on_catch_up_requested();
  // A pull that began earlier than the reply may have ended short of its revision.
  if (awaited_ == pull.awaited) awaited_ = {};
  reach(awaited_, 0);
}

void FullFollower::on_rate_limited(RequestId request, Instant retry_at) {
  if (pull_ && pull_->request == request) pull_->resend_at = retry_at;
}

Instant FullFollower::next_wake() const {
  return pull_ ? std::min(pull_at_, pull_->resend_at) : pull_at_;
}

void FullFollower::tick() {
  if (step_.now() >= pull_at_) {
    pull_at_ = Instant::never();
    const bool behind = link_.head() > replica_.cursor().revision || !buffered_.empty();
    if (link_.attached() && !pull_ && behind) begin_pull();
  }
  if (pull_) pull_->resend_at = step_.after_transfers(pull_->resend_at);
  if (pull_ && step_.now() >= pull_->resend_at) {
    pull_->resend_millis =
        std::max(pull_->resend_millis, std::min(pull_->resend_millis * 2, kChunkResendMillisMax));
    step_.count("pulls_repeated");
    request_chunk();
  }
}

}  // namespace waggle::agent_core
