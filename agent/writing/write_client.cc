#include "agent/writing/write_client.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/remote_context.h"
#include "base/check.h"
#include "crdt/extensions.h"
#include "features/claims/claim_record.h"
#include "protocol/writes/shape.h"
#include "resolver/apply.h"
#include "resolver/own_view.h"
#include "resolver/patch_targets.h"

namespace waggle::agent_core {
namespace {

constexpr const char* kPrefixesRow = "prefixes";

struct SignedPrefixes {
  std::vector<std::string> prefixes;
  friend void layout(Fields& fields, SignedPrefixes& row) {
    fields.list(row.prefixes, SIZE_MAX, [&](std::string& prefix) { fields.string(prefix); });
  }
};

bool needs_current_value(const Entry& entry) {
  return is_edit(entry.op) || std::holds_alternative<ExpectUnchanged>(entry.expect);
}

bool is_blind(const Entry& entry, const Follower& follower) {
  return !follower.covers(entry.key) && !is_edit(entry.op) && !entry.base.online &&
         std::holds_alternative<std::monostate>(entry.expect);
}

bool has_room(const Outbox& outbox, std::size_t writes, std::size_t bytes) {
  return outbox.unanswered() + writes <= limits::kOutboxEntries + outbox.resends() &&
         outbox.size() + writes <= 2 * limits::kOutboxEntries + outbox.resends() &&
         outbox.bytes() + bytes <= limits::kOutboxBytes;
}

// Such a write is sent again after a restore.
bool is_unanswered(const Writer& writer, const Outbox& outbox) {
  const Pending* const write = outbox.find(writer.incarnation, writer.seq);
  return write != nullptr && !write->answered;
}

const WriteStart* start_of(const WriteCommand& command) {
  return command.start && command.start->captured ? command.start.get() : nullptr;
}

// Null unless a remote application names the bases. A value that this agent has computed refers to
// what this agent has read.
const RemoteCall* naming_bases(const WriteCommand& command, const WriteOptions& options) {
  return command.remote && command.remote->write.is_author &&
                 options.kind != MutationKind::kComputed
             ? command.remote.get()
             : nullptr;
}

bool fits_its_base(const Entry& entry) {
  const BaseDetails& base = entry.base;
  if (std::holds_alternative<BaseDetails::Overwrite>(base.subject)) return overwrites(entry.op);
  if (std::holds_alternative<BaseDetails::Positions>(base.subject))
    return is_edit(entry.op) && !base.given;
  return std::holds_alternative<std::monostate>(base.subject) ||
         (!overwrites(entry.op) && (base.targets().empty() || is_patch_list(entry.op)));
}

// Decided once, so that later changes of the subscriptions do not alter what the write means.
void note_session(Pending& pending, SessionId session, const Follower& follower) {
  pending.made_in = session;
  if (follower.subscriptions() == nullptr || pending.mutation.remote.is_author) return;
  for (const Entry& entry : pending.mutation.entries)
    pending.blind.push_back(is_blind(entry, follower));
}

}  // namespace

void WriteClient::on_welcome(const Welcome& welcome) {
  first_.on_welcome(welcome);
  if (!step_.options().sign || signed_prefixes_ == welcome.signed_prefixes) return;
  signed_prefixes_ = welcome.signed_prefixes;
  step_.tables().put(AuxTable::kSignatures, kPrefixesRow,
                     encode_fields(SignedPrefixes{signed_prefixes_}));
}

bool WriteClient::must_sign(const Key& key) const {
  return step_.options().sign &&
         std::ranges::any_of(signed_prefixes_, [&](const std::string& prefix) {
           return key.value().starts_with(prefix);
         });
}

void WriteClient::start() {
  step_.tables().restore<SignedPrefixes>(AuxTable::kSignatures,
                                         [this](const std::string&, SignedPrefixes row) {
                                           signed_prefixes_ = std::move(row.prefixes);
                                           return true;
                                         });
  first_.start();
  outbox_.for_each([this](const Pending& pending) {
    if (!pending.has_context) first_.note_stored_write(pending.mutation.hlc);
  });
}

void WriteClient::capture(WriteStart& start) {
  if (!follower_.replica().holds_state()) first_.note_write();
  WriteStart::Captured captured;
  for (const Entry& entry : start.entries) {
    if (follower_.replica().holds_state())
      captured.bases.push_back(received_.received_basis(entry));
    observe_timestamp(entry.key);
  }
  if (!start.keeps_order && !claims_.precedes(start.entries, step_.next_call()))
    captured.fence = fence_for(start.entries, {}).value_or(FenceToken());
  captured.timestamp = step_.write_timestamp();
  captured.next_write = {outbox_.incarnation(), outbox_.last().next()};
  start.captured = std::move(captured);
}

void WriteClient::write(const WriteCommand& command, const WriteOptions& options) {
  Status added =
      options.derived ? Status() : received_.callers().check(command.caller, command.entries);
  if (added) added = add(command, options);
  if (!added) step_.fail(command.request, std::move(added.error()));
}

Status WriteClient::add(const WriteCommand& command, const WriteOptions& options) {
  if (Status valid = check(command.entries); !valid) return valid;
  if (!has_room(outbox_, 1, 1))
    return failed(Code::kOverloaded,
                  fmt::format("the outbox is full: {} writes ({} bytes) are pending; retry when "
                              "the agent has caught up with the coordinator",
                              outbox_.size(), outbox_.bytes()));
  const WriteStart* const start = start_of(command);
  const FenceToken given =
      command.fence || start == nullptr ? command.fence : start->captured->fence;
  const std::uint64_t call = step_.next_call();
  // Its fencing token depends on the answer to that request.
  const bool awaits_claim = claims_.precedes(command.entries, call);
  const Result<FenceToken> fence = awaits_claim ? given : fence_for(command.entries, given);
  if (!fence) return std::unexpected(fence.error());

  Mutation mutation;
  mutation.fence = *fence;
  mutation.attempt = command.attempt;
  mutation.entries = command.entries;
  mutation.kind = options.kind;
  if (command.remote) mutation.remote = command.remote->write;
  if (Status based = set_bases(mutation, command, options); !based) return based;
  supersede_offers(mutation, options);
  mutation.hlc = start != nullptr ? start->captured->timestamp : step_.write_timestamp();
  if (const RemoteCall* remote = naming_bases(command, options); remote && remote->made_at)
    mutation.hlc = shifted(mutation.hlc, (*remote->made_at - step_.now()).count);

  const std::int64_t claim_millis = awaits_claim ? 0 : claims_.own().reports(mutation, step_.now());
  Pending& pending = queue(std::move(mutation), command, options);
  pending.call = call;
  pending.awaits_claim = awaits_claim;
  pending.stale_token = given && claims_.has_stale_token(pending.mutation);
  any_awaits_claim_ = any_awaits_claim_ || awaits_claim;
  for (const Entry& entry : pending.mutation.entries) {
    WAGGLE_CHECK(fits_its_base(entry));
    received_.callers().note_write(command.caller, entry);
  }
  note_write(pending, options.fetched);
  step_.require_sync();
  step_.deliver(WriteQueued{command.request, pending.mutation.incarnation, pending.mutation.seq,
                            claim_millis});
  submitter_.request_submit();
  return {};
}

// This and basis_of() are the rows of the table in docs/internals/writes.md.
Status WriteClient::set_bases(Mutation& mutation, const WriteCommand& command,
                              const WriteOptions& options) {
  if (const RemoteCall* remote = naming_bases(command, options); remote && !command.as_of)
    return set_remote_context(*remote, link_, outbox_, mutation);
  const bool is_chosen = !options.derived;
  Status done;
  if (command.as_of)
    done = apply_as_of(*command.as_of, mutation);
  else if (is_chosen)
    done = check_unambiguous(mutation.entries);
  // Before the first state, on_state_loaded() does this.
  if (done && !command.as_of && follower_.replica().holds_state())
    done = set_context(mutation, options, start_of(command));
  if (done && is_chosen && naming_bases(command, options) == nullptr)
    done = submitter_.rebuilder().doubts().check(mutation);
  return done;
}

Status WriteClient::check_unambiguous(const std::vector<Entry>& entries) const {
  for (const Entry& entry : entries)
    if (is_condition(entry) && !entry.base.given && received_.is_ambiguous(entry))
      return failed(Code::kConflict,
                    fmt::format(R"('{}' has changed since it was read, and that event may have )"
                                R"(crossed this write; read it again, or use "if_version")",
                                entry.key.value()));
  return {};
}

void WriteClient::supersede_offers(Mutation& mutation, const WriteOptions& options) {
  for (Entry& entry : mutation.entries)
    if (overwrites(entry.op) && !options.derived)
      entry.base.describe({entry.base.own_put(), offers_.supersede(entry.key)}, {}, {});
    else
      offers_.note_edit(entry.key);
}

Pending& WriteClient::queue(Mutation mutation, const WriteCommand& command,
                            const WriteOptions& options) {
  const bool has_state = follower_.replica().holds_state();
  if (!has_state) first_.note_write();
  Intent intent = options.intent;
  if (intent.patch.size() > limits::kValueBytes) intent.patch.clear();
  if (mutation.kind != MutationKind::kAppend &&
      std::ranges::any_of(mutation.entries, is_edit, &Entry::op))
    intent.left_view = outbox_.left_view();
  Pending& pending =
      outbox_.add(std::move(mutation), command.request, has_state, step_.rows(), std::move(intent));
  submitter_.rebuilder().note_added(pending);
  pending.remake = options.remake;
  pending.applied = options.applied;
  pending.remote = command.remote;
  pending.derived = options.derived;
  const WriteStart* const start = start_of(command);
  const bool began_offline =
      start != nullptr && start->captured->bases.empty() && first_.was_offline();
  if (link_.attached() && has_state && !began_offline)
    note_session(pending, link_.session(), follower_);
  return pending;
}

// An operation on the JSON in a register takes in the whole document, as a patch does.
void WriteClient::note_write(const Pending& write, const RecordPtr& fetched) {
  for (const Entry& entry : write.mutation.entries) {
    if (!overwrites(entry.op) || !write.derived) received_.note_write(write.mutation, entry);
    received_.edit_document(write.mutation, entry);
    if (overwrites(entry.op) && !write.derived) continue;
    const RecordPtr base = fetched ? fetched : follower_.replica().find(entry.key);
    if (overwrites(entry.op) || std::holds_alternative<PatchOp>(entry.op) ||
        register_in(base.get()) != nullptr)
      received_.note_derived(write.mutation, entry, base.get());
  }
}

Status WriteClient::check(const std::vector<Entry>& entries) const {
  if (Status allowed = link_.check_can_write(); !allowed) return allowed;
  if (Status valid = check_entries(entries); !valid) return valid;
  for (const Entry& entry : entries) {
    if (is_claim_key(entry.key.value()))
      return failed(
          Code::kRejected,
          fmt::format("'{}': keys that begin with '{}' are reserved; use the claim operations",
                      entry.key.value(), kClaimKeys));
    if (!needs_current_value(entry) || is_remote(entry.key)) continue;
    if (Status held = follower_.check_held(entry.key); !held) return held;
  }
  return {};
}

// The agent never had a key outside its subscriptions, so it cannot bring back a deleted one.
bool WriteClient::creates_blindly(const Entry& entry) const {
  return !follower_.covers(entry.key) && grows(entry.op);
}

Result<FenceToken> WriteClient::fence_for(const std::vector<Entry>& entries,
                                          FenceToken given) const {
  return given || step_.options().explicit_tokens ? given : claims_.own().fence_of(entries);
}

Status WriteClient::check_all(const std::vector<std::vector<Entry>>& writes, FenceToken fence) {
  // Upper bounds of what the outbox counts besides keys and values.
  constexpr std::size_t kWriteOverhead = 2'048;
  constexpr std::size_t kEntryOverhead = 128;
  std::size_t bytes = 0;
  for (const std::vector<Entry>& entries : writes) {
    if (Status valid = check(entries); !valid) return valid;
    if (const auto own = fence_for(entries, fence); !own) return std::unexpected(own.error());
    bytes += kWriteOverhead;
    for (const Entry& entry : entries) bytes += input_bytes(entry) + kEntryOverhead;
  }
  if (!has_room(outbox_, writes.size(), bytes))
    return failed(Code::kOverloaded, "the outbox has no room for this edit; retry after a sync");
  return {};
}

Status WriteClient::set_base(Entry& entry, const Basis& basis, const WriteOptions& options) const {
  const std::string& key = entry.key.value();
  if (basis.undone && needs_current_value(entry) && !entry.base.given)
    return failed(
        Code::kConflict,
        fmt::format("the value of '{}' that this write refers to is no longer known, because "
                    "of a restore, a rejoin or reads of many fields; read it and write again",
                    key));
  entry.seen = basis.seen.revision;
  entry.base.online = basis.behind && is_remote(entry.key);
  entry.saw_absent =
      basis.absent || (creates_blindly(entry) && !(entry.base.online && depends_on_version(entry)));
  if (entry.base.given) entry.saw_absent = !*entry.base.given;
  if (!is_remote(entry.key) || basis.behind) {
    describe_subject(entry, basis, options);
    return {};
  }
  if (is_condition(entry))
    return failed(Code::kRejected,
                  fmt::format(R"("if_unchanged" needs a recent read of '{}'; read it first, )"
                              R"(or use "if_version")",
                              key));
  // Its positions count in the current value, as a command's do.
  if (is_edit(entry.op)) entry.seen = kSeenEverything;
  return {};
}

void WriteClient::describe_subject(Entry& entry, const Basis& basis,
                                   const WriteOptions& options) const {
  if (overwrites(entry.op)) return entry.base.describe({basis.own_put}, {}, {});
  const bool is_chosen = !options.derived && !entry.base.given;
  const RecordPtr held = follower_.replica().find(entry.key);
  BaseDetails::DocumentPart part{
      entry.base.of_document() ||
          (!std::holds_alternative<PutOp>(entry.op) && adds_to_document(entry.op, held.get()) &&
           (!outbox_.has_removal(entry.key) || register_in(view_.find(entry.key).get()))),
      {std::from_range, entry.base.targets()}};
  if (is_chosen && is_patch_list(entry.op)) {
    RecordPtr seen = received_.received_document(entry);
    if (!seen && !basis.behind) seen = view_.find(entry.key);
    if (const Register* document = register_in(seen.get()))
      part.targets = PatchTargets(entry.op, document).hashes();
  }
  const auto* edit = std::get_if<EditOp>(&op_at_path(entry.op));
  const bool counts = is_chosen && edit != nullptr && !is_empty_edit(*edit) &&
                      !is_one_of<ExpectVersion, ExpectMine>(entry.expect);
  entry.base.describe({}, std::move(part), {counts ? received_.counted_at(entry) : Revision()});
}

// Under last-writer-wins, a write is later than the commits that have arrived before its call.
void WriteClient::observe_timestamp(const Key& key) {
  if (const RecordPtr held = follower_.replica().find(key))
    (void)step_.hlc().observe(std::max(held->hlc, held->stamp()), step_.wall_millis());
}

Basis WriteClient::captured_basis(const WriteStart& start, const std::vector<Entry>& entries,
                                  const Entry& entry) const {
  const Replica& replica = follower_.replica();
  const WriteStart::Captured& captured = *start.captured;
  if (start.keeps_order && received_.known_version(entry.key).received)
    return received_.received_basis(entry);
  if (captured.bases.empty())
    return {.seen = {replica.cursor().epoch, first_.base_of(entry, MutationKind::kPlain)},
            .absent = follower_.check_held(entry.key) && !replica.find(entry.key),
            .behind = true};
  Basis basis = captured.bases.at(static_cast<std::size_t>(&entry - entries.data()));
  basis.behind = true;
  if (basis.seen.epoch != replica.cursor().epoch &&
      basis.seen.revision > link_.end_of(basis.seen.epoch))
    basis.undone = true;
  // Another thread may have written the key since, on top of a version that this write has missed.
  const auto is_later = [&](const auto& write) {
    return write.incarnation == captured.next_write.incarnation &&
           write.seq >= captured.next_write.seq;
  };
  const RecordPtr held = replica.find(entry.key);
  const auto newest =
      std::ranges::find_last(outbox_.hoped_for(entry.key), captured.next_write.incarnation,
                             [](const Pending* write) { return write->mutation.incarnation; });
  if (!basis.unknown_from && !start.keeps_order &&
      ((held && is_later(held->writer)) || (newest && is_later(newest.front()->mutation))))
    basis.unknown_from = captured.next_write;
  return basis;
}

Basis WriteClient::basis_of(const std::vector<Entry>& entries, const Entry& entry,
                            const WriteOptions& options, const WriteStart* start) const {
  if (entry.base.given) {
    const Cursor& held = follower_.replica().cursor();
    return {.seen = {held.epoch, std::min(*entry.base.given, held.revision)}, .behind = true};
  }
  if (options.basis && &entry == &entries.front()) return *options.basis;
  if (start != nullptr) return captured_basis(*start, entries, entry);
  return options.derived ? received_.view_basis(entry.key) : received_.received_basis(entry);
}

// The context names the oldest basis of the entries, and each entry with a newer one names its own.
// A basis that is too old causes at worst a needless conflict, except for the positions of an edit.
Status WriteClient::set_context(Mutation& mutation, const WriteOptions& options,
                                const WriteStart* start) {
  const Replica& replica = follower_.replica();
  Context& context = mutation.context;
  context.epoch = replica.cursor().epoch;
  context.seen = kSeenEverything;
  std::optional<Cursor> older_history;
  std::vector<OwnThrough> unknown;
  bool behind = false;
  bool edits_in_this_history = false;
  for (Entry& entry : mutation.entries) {
    Basis basis = basis_of(mutation.entries, entry, options, start);
    if (options.seen_at_most && *options.seen_at_most < basis.seen.revision) {
      basis.seen.revision = *options.seen_at_most;
      basis.behind = true;
    }
    if (Status valid = set_base(entry, basis, options); !valid) return valid;
    context.seen = std::min(context.seen, basis.seen.revision);
    if (basis.seen.epoch != context.epoch) older_history = basis.seen;
    if (basis.seen.epoch == context.epoch && is_edit(entry.op)) edits_in_this_history = true;
    if (basis.unknown_from) unknown.push_back(*basis.unknown_from);
    if (!basis.behind) continue;
    behind = true;
    observe_timestamp(entry.key);
  }
  if (edits_in_this_history && (older_history || !unknown.empty()))
    return failed(Code::kUnavailable,
                  "the group's keys were read at revisions that cannot be combined; read them "
                  "again and retry");
  if (older_history) {
    context.epoch = older_history->epoch;
    context.seen = std::min(context.seen, older_history->revision);
  } else if (behind) {
    context.heard = replica.cursor().revision;
  }
  for (Entry& entry : mutation.entries)
    if (older_history || entry.seen == context.seen) entry.seen = {};
  // Otherwise the replica has all own writes that have left the outbox.
  const bool lists_all = behind || follower_.subscriptions() != nullptr;
  context.own_through = lists_all ? outbox_.all_own() : outbox_.own_through();
  for (const OwnThrough& from : unknown) exclude_own_writes(from, context.own_through);
  return {};
}

Status WriteClient::apply_as_of(const Cursor& as_of, Mutation& mutation) const {
  if (!std::ranges::all_of(mutation.entries, is_edit, &Entry::op))
    return failed(Code::kRejected, "as_of applies only to text and list edits");
  Cursor held{follower_.replica().cursor().epoch, kSeenEverything};
  for (const Entry& entry : mutation.entries)
    held.revision =
        std::min(held.revision, is_remote(entry.key)
                                    ? std::max(link_.head(), follower_.replica().cursor().revision)
                                    : follower_.cursor_of(entry.key).value_or(Revision()));
  const bool undone = as_of.epoch && as_of.epoch != held.epoch &&
                      std::max(as_of.revision, Revision(1)) > link_.end_of(as_of.epoch);
  if (!held.epoch || undone || as_of.revision > held.revision)
    return failed(Code::kRejected,
                  fmt::format("as_of {}: expected a revision that the agent has received ({})",
                              as_of.epoch ? to_text(as_of) : fmt::to_string(as_of.revision.value()),
                              held.epoch ? "at most " + to_text(held) : "none yet"));
  mutation.context = {held.epoch, as_of.revision, outbox_.all_own(), held.revision};
  return {};
}

bool WriteClient::release_writes() {
  bool released = false;
  if (!std::exchange(any_awaits_claim_, false)) return released;
  outbox_.for_each([&](Pending& pending) {
    Mutation& mutation = pending.mutation;
    if (!pending.awaits_claim || any_awaits_claim_) return;
    any_awaits_claim_ = claims_.precedes(mutation.entries, pending.call);
    if (any_awaits_claim_) return;
    pending.awaits_claim = false;
    // If its keys are now under two claims, the coordinator refuses it.
    mutation.fence = fence_for(mutation.entries, mutation.fence).value_or(FenceToken());
    claims_.own().reports(mutation, step_.now());
    outbox_.store_again(pending, step_.rows());
    released = true;
  });
  if (!released) return false;
  step_.require_sync();
  submitter_.request_submit();
  follower_.sync_soon();
  return true;
}

// The positions of a queued edit are wrong if the restore has undone a version of its key. With a
// condition, the coordinator refuses the edit for that reason. It likewise refuses an
// `if_unchanged` that counted on an undone own write, once that names an undone revision.
void WriteClient::on_epoch_changed(const std::vector<OwnThrough>& /*applied*/) {
  std::set<Key> lost_own_writes;
  outbox_.for_each([&](Pending& pending) {
    Mutation& mutation = pending.mutation;
    const Revision end = link_.end_of(mutation.context.epoch);
    bool changed = false;
    for (Entry& entry : mutation.entries) {
      if (pending.committed && pending.decided_at > end) lost_own_writes.insert(entry.key);
      if (pending.answered || !pending.has_context || !needs_current_value(entry) ||
          is_one_of<ExpectVersion, ExpectMine>(entry.expect))
        continue;
      if (mutation.kind == MutationKind::kAppend &&
          std::holds_alternative<std::monostate>(entry.expect))
        continue;  // it has no position
      const RecordPtr held = follower_.replica().find(entry.key);
      const Author author = own_author(step_.options().agent, mutation, entry);
      const Revision seen = revision_seen(mutation, entry);
      const bool undone =
          held && held->version > end &&
          (seen > end || (author.own(held->writer) && !is_unanswered(held->writer, outbox_)));
      if (!undone && !lost_own_writes.contains(entry.key)) continue;
      if (std::holds_alternative<std::monostate>(entry.expect))
        entry.seen = kSeenEverything;
      else if (seen <= end && end != kSeenEverything)
        entry.seen = end.next();
      entry.expect = ExpectUnchanged{};
      changed = true;
    }
    if (changed) outbox_.store_again(pending, step_.rows());
  });
}

// Writes made before the first state get their context now, and can then count as received.
void WriteClient::on_state_loaded() {
  first_.on_state_loaded();
  std::vector<OwnThrough> earlier;
  outbox_.for_each([&](Pending& pending) {
    Mutation& mutation = pending.mutation;
    if (mutation.resends) return;
    if (!pending.answered && !pending.has_context) {
      pending.has_context = true;
      set_first_context(mutation, earlier);
      note_write(pending, nullptr);
      if (!first_.was_offline()) note_session(pending, link_.session(), follower_);
      outbox_.store_again(pending, step_.rows());
      step_.require_sync();
    }
    const auto line = std::ranges::find(earlier, mutation.incarnation, &OwnThrough::incarnation);
    if (line != earlier.end()) {
      line->seq = mutation.seq;
    } else if (earlier.size() < limits::kOwnThrough) {
      earlier.push_back({mutation.incarnation, mutation.seq});
    }
  });
}

void WriteClient::set_first_context(Mutation& mutation,
                                    const std::vector<OwnThrough>& earlier) const {
  const Replica& replica = follower_.replica();
  const Cursor& cursor = replica.cursor();
  Context& context = mutation.context = {cursor.epoch, cursor.revision, earlier};
  for (Entry& entry : mutation.entries) {
    entry.seen = first_.base_of(entry, mutation.kind);
    context.seen = std::min(context.seen, entry.seen);
    const RecordPtr held = replica.find(entry.key);
    entry.saw_absent = (follower_.check_held(entry.key) && !held) || creates_blindly(entry) ||
                       sets_part_of(entry, held.get());
  }
  if (context.seen < cursor.revision) context.heard = cursor.revision;
  for (Entry& entry : mutation.entries)
    if (entry.seen == context.seen) entry.seen = {};
}

}  // namespace waggle::agent_core
