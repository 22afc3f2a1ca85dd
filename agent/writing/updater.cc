#include "agent/writing/updater.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/limits.h"
#include "protocol/values/detached.h"
#include "resolver/patch_targets.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

bool expects_unchanged(const Entry& entry) {
  return std::holds_alternative<ExpectUnchanged>(entry.expect);
}

bool is_expected_non_patch(const Pending& write) {
  return is_expected(write) && !write.is_patch();
}

// Describes the write so that it can be rebuilt. A function of the application is not called again.
WriteOptions options_for(const UpdateCommand& command, std::vector<Entry>& entries,
                         const Record* current) {
  WriteOptions options{.derived = !command.shows_value, .fetched = command.fetched};
  const auto put_in = [](const Entry& entry) { return std::get_if<PutOp>(&op_at_path(entry.op)); };
  if (command.appends) options.kind = MutationKind::kAppend;
  if (std::ranges::none_of(entries, put_in)) return options;
  options.kind = MutationKind::kComputed;
  if (entries.size() != 1 || (command.patch.empty() && !command.retry)) return options;
  Entry& entry = entries.front();
  options.applied.targets.assign_range(entry.base.targets());
  entry.base.subject = {};
  options.applied.is_list = patch_form_of(command.patch) == PatchForm::kList;
  options.remake = std::make_shared<Remake::element_type>(command.make);
  if (put_in(entry)->content != ContentType::kSealed) options.intent.patch = command.patch;
  options.intent.follows_view =
      command.retry || std::holds_alternative<std::monostate>(entry.expect);
  options.intent.expected_unchanged = expects_unchanged(entry);
  if (const Register* document = document_at(current, field_path(entry.op)))
    options.intent.replaced = PatchTargets(PatchOp{options.intent.patch}, document).digest();
  return options;
}

WriteCommand write_of(const UpdateCommand& command, std::vector<Entry> entries) {
  return {.request = command.request,
          .entries = std::move(entries),
          .fence = command.fence,
          .attempt = command.attempt,
          .remote = command.remote,
          .caller = command.caller};
}

// `document` is the view, or the record that was fetched for it.
Status write_patch(const UpdateCommand& command, const RecordPtr& document, bool existed,
                   const ReceivedVersions& received, WriteClient& writes) {
  Entry entry = *command.as_patch;
  WriteOptions options{
      .derived = true, .basis = received.part_basis(entry), .fetched = command.fetched};
  BaseDetails::DocumentPart part{existed};
  if (const RecordPtr seen = options.basis ? received.received_document(entry) : document;
      is_patch_list(entry.op) && register_in(seen.get()) != nullptr)
    part.targets = PatchTargets(entry.op, register_in(seen.get())).hashes();
  entry.base.describe({}, std::move(part), {});
  if (!options.basis && command.fetched_at) options.basis = {*command.fetched_at, !document, true};
  return writes.add(write_of(command, {std::move(entry)}), options);
}

}  // namespace

// An update also builds on conditional writes that are still pending. If one of them is refused,
// the update must not commit as it is.
Status write_update(const UpdateCommand& command, const Follower& follower, const View& view,
                    ReceivedVersions& received, WriteClient& writes) {
  const Key& key = command.key;
  const bool remote = writes.is_remote(key) && (command.appends || command.fetched_at);
  if (Status held = remote ? Status() : follower.check_held(key); !held) return held;
  if (command.as_patch && !writes.must_sign(key)) {
    const RecordPtr committed = remote ? command.fetched : follower.replica().find(key);
    const RecordPtr document = remote ? command.fetched : view.expected(key);
    const bool existed = register_in(committed.get()) && register_in(document.get());
    return write_patch(command, document, existed, received, writes);
  }
  if (command.shows_value) {
    received.callers().note_read(command.caller, key);
    received.note_read(key);
  }
  // The replica may have passed a patch that was overtaken, and that is about to be repeated.
  const Pending* in_doubt = command.retry && !remote ? view.outbox().in_doubt(key) : nullptr;
  if (in_doubt != nullptr && (!in_doubt->remake || in_doubt->void_write())) in_doubt = nullptr;
  const RecordPtr current = remote                ? command.fetched
                            : in_doubt != nullptr ? view.with(key, *in_doubt)
                                                  : view.expected(key);
  if (command.shows_value && stub_of(register_in(current.get())))
    return failed(Code::kRejected, kOnlyWholeWrites);
  Result<std::vector<Entry>> entries = command.make(current.get());
  if (!entries) return std::unexpected(std::move(entries.error()));
  if (!command.retry)
    if (Status own = received.callers().check(command.caller, *entries); !own) return own;
  WriteOptions options = options_for(command, *entries, current.get());
  const bool speculative =
      !remote && (in_doubt != nullptr || !view.outbox().select<is_hidden>(key).empty());
  for (Entry& entry : *entries) {
    const bool depends = speculative && entry.key == key && !is_edit(entry.op) &&
                         !is_one_of<ExpectVersion, ExpectMine>(entry.expect);
    if (!depends) continue;
    // The new condition would accept the unreceived change that an earlier patch has taken in.
    if (expects_unchanged(entry) && !command.retry &&
        view.outbox().select<is_expected_non_patch>(key).empty() &&
        received.received_basis(entry).unknown_from)
      return failed(Code::kConflict,
                    "'" + key.value() + "' has changed since it was read; read it and write again");
    const Mutation& last =
        (in_doubt != nullptr ? in_doubt : view.outbox().select<is_expected>(key).back())->mutation;
    if (last.incarnation != view.outbox().incarnation())
      return failed(Code::kUnavailable,
                    "this update depends on a pending write from an earlier process; retry when "
                    "that write is settled");
    entry.expect = ExpectMine{last.seq};
    options.intent.condition_replaced = true;
  }

  // A condition that the application has asked for refers to what it last received.
  if (entries->size() == 1 && expects_unchanged(entries->front()) && !command.retry) {
    if (const Basis basis = received.received_basis(entries->front()); basis.behind)
      options.basis = basis;
  } else if (remote && command.fetched_at) {
    options.basis = {*command.fetched_at, !current, true};
  } else if (remote) {
    const Basis basis = received.received_basis(entries->front());
    options.basis = {basis.seen, true, basis.behind};
  }
  return writes.add(write_of(command, *std::move(entries)), options);
}

}  // namespace waggle::agent_core
