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
  options.applied.targets = std::exchange(entry.base.targets, {});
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

// The coordinator cannot read a sealed value or sign one.
bool is_sent_as_patch(const UpdateCommand& command, const Entry& entry, bool signs) {
  const auto* put = std::get_if<PutOp>(&entry.op);
  return !command.patch.empty() && command.patch.size() <= limits::kValueBytes && !signs &&
         put != nullptr && put->content == ContentType::kJson &&
         !entry.key.value().starts_with('~') &&
         (command.retry || std::holds_alternative<std::monostate>(entry.expect));
}

// If the patch's targets have changed since the application received them, it refers to that
// version. Returns nothing if the view serves as well.
std::optional<Basis> refer_to_received(Entry& entry, const ReceivedVersions& received) {
  const Basis basis = received.received_basis(entry);
  if (!basis.behind) return std::nullopt;
  std::vector<std::uint64_t> seen;
  if (const RecordPtr document = received.received_document(entry))
    seen = PatchTargets(entry.op, register_in(document.get())).hashes();
  else if (patch_form_of(std::get<PatchOp>(entry.op).text) == PatchForm::kMerge)
    return std::nullopt;
  if (seen == entry.base.targets) return std::nullopt;
  entry.base.targets = std::move(seen);  // without any, the coordinator looks for the ancestor
  return basis;
}

}  // namespace

// An update also builds on conditional writes that are still pending. If one of them is refused,
// the update must not commit as it is.
Status write_update(const UpdateCommand& command, const Follower& follower, const View& view,
                    ReceivedVersions& received, WriteClient& writes) {
  const Key& key = command.key;
  const bool remote = writes.is_remote(key) && (command.appends || command.fetched_at);
  if (Status held = remote ? Status() : follower.check_held(key); !held) return held;
  if (command.shows_value) received.note_read(key);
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
  const bool as_patch =
      !entries->empty() && is_sent_as_patch(command, entries->front(), writes.must_sign(key));
  if (as_patch) {
    Entry& entry = entries->front();
    entry.op = PatchOp{command.patch};
    entry.expect = {};
    entry.base.of_document =
        !view.outbox().has_removal(key) &&
        register_in(remote ? current.get() : follower.replica().find(key).get()) != nullptr;
  }
  WriteOptions options = options_for(command, *entries, current.get());
  const bool speculative = !as_patch && !remote &&
                           (in_doubt != nullptr || !view.outbox().select<is_hidden>(key).empty());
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
  if (auto earlier = as_patch ? refer_to_received(entries->front(), received) : std::nullopt) {
    options.basis = earlier;
  } else if (entries->size() == 1 && expects_unchanged(entries->front()) && !command.retry) {
    if (const Basis basis = received.received_basis(entries->front()); basis.behind)
      options.basis = basis;
  } else if (remote && command.fetched_at) {
    options.basis = {*command.fetched_at, !current, true};
  } else if (remote) {
    const Basis basis = received.received_basis(entries->front());
    options.basis = {basis.seen, true, basis.behind};
  }
  return writes.add({command.request,
                     *std::move(entries),
                     {},
                     command.fence,
                     {},
                     command.attempt,
                     command.remote},
                    options);
}

}  // namespace waggle::agent_core
