#include "coordinator/writes/ancestor_loader.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/limits.h"
#include "protocol/storage/store_reads.h"
#include "resolver/apply.h"
#include "resolver/patch_targets.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kLoadsKept = 256;
constexpr std::size_t kLoadedBytes = std::size_t{64} << 20;
static_assert(AncestorLoader::kLoadsAtOnce * limits::kValueBytes < kLoadedBytes);
constexpr Millis kLoadGrace{2'000};
// Long enough for a resend over a slow link.
constexpr Millis kLoadLifetime{5 * 60 * 1000};

}  // namespace

bool AncestorLoader::prepare(const Entry& entry, const Author& author, std::size_t& needed) {
  const bool has_base = author.seen || std::holds_alternative<ExpectUnchanged>(entry.expect);
  if (!step_.options().has_log || !has_base || !lacks_ancestor(entry, author) ||
      ++needed > kLoadsAtOnce)
    return true;
  return load(entry.key, author).has_value();
}

// Evicting a load before its writer has resent would make every writer repeat its scan.
bool AncestorLoader::has_room() const {
  return loads_.size() < kLoadsKept || step_.now() - loads_.front().requested >= kLoadGrace;
}

bool AncestorLoader::lacks_ancestor(const Entry& entry, const Author& author) const {
  if (author.seen >= ledger_.head()) return false;
  if (std::holds_alternative<ExpectUnchanged>(entry.expect)) {
    const RecordPtr current = ledger_.find(entry.key);
    return current && may_hide_other_writer(*current, author);
  }
  const auto* put = std::get_if<PutOp>(&entry.op);
  const auto needs_base = [](const Policy& policy) {
    return policy.uses(Strategy::kMerge) || policy.uses(Strategy::kManual);
  };
  const bool replaces =
      put != nullptr ? put->type == ValueType::kRegister : replaces_part(entry.op);
  if (!replaces || (entry.saw_absent && !entry.base.online) ||
      !std::holds_alternative<std::monostate>(entry.expect) ||
      ledger_.history_depth(entry.key) == 0 || !needs_base(step_.policy(entry.key.value())))
    return false;
  const RecordPtr current = ledger_.find(entry.key);
  const History& history = ledger_.history();
  return register_in(current.get()) != nullptr && current->version > author.seen &&
         !author.own(current->writer) &&
         !(entry.base.given ? history.at(entry.key, author.seen)
                            : history.known_to(entry.key, author));
}

void AncestorLoader::request(const Key& key, const Author& author) {
  if (loads_.size() == kLoadsKept) loads_.pop_front();
  const RecordPtr current = ledger_.find(key);
  const bool is_crdt = register_in(current.get()) == nullptr;
  const Revision start =
      is_crdt ? current->version : ledger_.history().oldest_version(key, *current);
  auto read = std::make_shared<const HistoryRead>(
      HistoryRead{ledger_.id(), AncestorQuery{key, start, author, is_crdt}});
  loads_.push_back({read, step_.now()});
  step_.emit(LoadAncestor{std::move(read)});
  step_.count("ancestors_requested");
}

void AncestorLoader::on_loaded(const AncestorLoaded& loaded) {
  const auto load = std::ranges::find(loads_, loaded.read, &Load::read);
  if (load == loads_.end()) return;
  load->done = true;
  load->record = loaded.record;

  const auto size = [](const Load& one) { return one.record ? size_of(*one.record->value) : 0; };
  std::size_t bytes = 0;
  for (const Load& one : loads_) bytes += size(one);
  for (; bytes > kLoadedBytes; loads_.pop_front()) bytes -= size(loads_.front());
}

RecordPtr AncestorLoader::find(const Entry& entry, const RecordPtr& current,
                               const Author& author) const {
  if (!current || !current->live()) return nullptr;
  const bool is_crdt = register_in(current.get()) == nullptr;
  const auto loaded = [&] {
    const Load* const load = find_load(entry.key, author);
    return load != nullptr && load->query().only_own == is_crdt ? load->record : nullptr;
  };
  if (is_crdt) return loaded();
  if (current->version <= author.seen || author.own(current->writer))
    return ledger_.history().known_to(entry.key, author);
  if (entry.base.given) {
    const RecordPtr kept = ledger_.history().at(entry.key, author.seen);
    return kept ? kept : loaded();
  }
  using enum Base::Offered;
  return ledger_.history().ancestor(
      entry.key, current, {author, entry.base.after_offer() != Hlc{} ? kIfNewer : kNo}, loaded);
}

std::optional<RecordPtr> AncestorLoader::load(const Key& key, const Author& author) {
  const Load* const found = find_load(key, author);
  if (found == nullptr && has_room()) request(key, author);
  return found != nullptr && found->done ? std::optional(found->record) : std::nullopt;
}

const AncestorLoader::Load* AncestorLoader::find_load(const Key& key, const Author& author) const {
  const auto load = std::ranges::find_if(loads_, [&](const Load& one) {
    const AncestorQuery& query = one.query();
    return query.author.seen == author.seen && query.key == key &&
           query.author.sender() == author.sender();
  });
  return load != loads_.end() ? &*load : nullptr;
}

// A deletion ends a key's ancestry, and a writer's own commit becomes its next ancestor.
void AncestorLoader::on_commit(const Commit& commit) {
  if (loads_.empty()) return;
  for (const Change& change : commit.changes) {
    std::erase_if(loads_, [&](const Load& load) {
      return load.query().key == change.key &&
             (!change.record->live() || load.query().author.sender() == commit.by.agent);
    });
  }
}

void AncestorLoader::sweep() {
  while (!loads_.empty() && step_.now() - loads_.front().requested > kLoadLifetime)
    loads_.pop_front();
}

}  // namespace waggle::coord
