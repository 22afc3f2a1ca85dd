#include "coordinator/services/ancestor_loader.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/limits.h"
#include "protocol/store_reads.h"
#include "resolver/apply.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kLoadsKept = 256;
constexpr std::size_t kLoadedBytes = std::size_t{64} << 20;
// All ancestors of one mutation must be held at once, or it would be resent forever.
constexpr std::size_t kLoadsPerMutation = 32;
static_assert(kLoadsPerMutation * limits::kValueBytes < kLoadedBytes);
constexpr Millis kLoadGrace{2'000};
// Long enough for a resend over a slow link.
constexpr Millis kLoadLifetime{5 * 60 * 1000};

}  // namespace

bool AncestorLoader::prepare(const Entry& entry, const Author& author, std::size_t& needed) {
  const bool has_base = author.seen || std::holds_alternative<ExpectUnchanged>(entry.expect);
  if (!step_.options().has_log || !has_base || !lacks_ancestor(entry, author) ||
      ++needed > kLoadsPerMutation)
    return true;
  const Load* const load = find_load(entry.key, author);
  if (load == nullptr && has_room()) request(entry.key, author);
  return load != nullptr && load->done;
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
  const bool merges = put != nullptr && put->type == ValueType::kRegister &&
                      (!entry.saw_absent || entry.base.online) &&
                      std::holds_alternative<std::monostate>(entry.expect) &&
                      ledger_.history_depth(entry.key) > 0 &&
                      needs_base(step_.policy(entry.key.value()));
  const bool replaces_member =
      !field_path(entry.op).empty() && is_one_of<PutOp, DeleteOp>(op_at_path(entry.op));
  if (!merges && !replaces_member) return false;
  const RecordPtr current = ledger_.find(entry.key);
  return register_in(current.get()) != nullptr && current->version > author.seen &&
         !author.own(current->writer) && !ledger_.history().known_to(entry.key, author);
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

RecordPtr AncestorLoader::find(const Entry& entry, const Record* current,
                               const Author& author) const {
  const Key& key = entry.key;
  if (current == nullptr || !current->live()) return nullptr;
  const bool is_crdt = register_in(current) == nullptr;
  RecordPtr known = is_crdt ? nullptr : ledger_.history().known_to(key, author);
  if (const Load* load = known ? nullptr : find_load(key, author);
      load != nullptr && load->query().only_own == is_crdt)
    known = load->record;
  // The writer has not seen what a round made of its offer, so its value starts from that offer.
  if (entry.base.after_offer != Hlc{}) {
    const History& history = ledger_.history();
    const Revision seen = std::max(author.seen, known ? known->version : Revision());
    if (RecordPtr offered = history.offered(key, author.agent); offered && offered->version > seen)
      known = std::move(offered);
    else if (!is_crdt && !author.own(current->writer))
      known = history.ancestor_after_eviction(key, author.agent, seen, *current).value_or(known);
  }
  if (!known || is_crdt || current->version <= author.seen || author.own(current->writer))
    return known;
  return ledger_.history().with_own_patches(key, std::move(known), *current, author);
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
