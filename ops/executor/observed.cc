#include "ops/executor/observed.h"

#include <algorithm>
#include <utility>

#include "agent/reading/view.h"
#include "resolver/overwrite.h"

namespace waggle::cli {
namespace {

bool replaces_value(const Op& op) {
  if (const auto* settle = std::get_if<SettleOp>(&op)) return settle->how != Settle::kDismiss;
  return agent_core::overwrites(op) || std::holds_alternative<ReplaceOp>(op);
}

RecordPtr record_of(const Observed::Write& write) {
  if (!write.replacement) return nullptr;
  Result<Value> value = replacement_value(*write.replacement, {write.revision, 0, {}}, {});
  if (!value) return nullptr;
  auto record = std::make_shared<Record>();
  record->version = write.revision;
  record->content = content_hash(*value);
  record->value = *std::move(value);
  return record;
}

// The part of the listing around the first key shown, up to the nearest keys that were left out.
// A preview ends a range that the core has not counted, because its key will not be named.
std::optional<Listed> shown_range(const Observed& observed, const ShownKeys& shown) {
  if (!observed.listing || !shown) return std::nullopt;
  Listed range = *observed.listing;
  std::vector<std::pair<Key, bool>> keys;
  keys.reserve(observed.read.size());
  for (const ReceivedCommand::Item& item : observed.read)
    keys.emplace_back(item.key, observed.counted ? shown(item.key) != Shown::kNothing
                                                 : shown(item.key) == Shown::kWhole);
  const auto is_shown = [](const auto& key) { return key.second; };
  if (std::ranges::all_of(keys, is_shown)) return range;
  std::ranges::sort(
      keys, [&](const auto& a, const auto& b) { return range.scan.precedes(a.first, b.first); });
  const auto first = std::ranges::find_if(keys, is_shown);
  if (first == keys.end()) return std::nullopt;
  if (first != keys.begin()) range.scan.after = std::prev(first)->first;
  if (const auto end = std::find_if_not(first, keys.end(), is_shown); end != keys.end())
    range.last = std::prev(end)->first;
  return range;
}

}  // namespace

void Observed::add_read(const Change& change, const Cursor& at, std::vector<std::string> field) {
  const RecordPtr& record = change.record;
  if (record && record->ephemeral) return;
  read.push_back({change.key,
                  record ? Cursor{at.epoch, record->version} : at,
                  !record || !record->live(),
                  record,
                  {},
                  counted ? Revision() : at.revision});
  read.back().field = std::move(field);
}

void Observed::add_written(std::vector<Write> writes, const Outcome& outcome) {
  if (outcome.code != Code::kCommitted) return;
  const bool merged = outcome.conflict != ConflictKind::kNone || !outcome.key.empty();
  for (Write& write : writes) {
    // A resolution always leaves the chosen value, although its outcome looks like a merge.
    if (!write.resolves && !outcome.changed) continue;
    if (!write.resolves && merged) write.whole = write.deleted = false;
    write.revision = outcome.revision;
    written.push_back(std::move(write));
  }
}

std::vector<Observed::Write> writes_of(const std::vector<Entry>& entries) {
  std::vector<Observed::Write> writes;
  for (const Entry& entry : entries) {
    if (entry.key.empty()) continue;
    writes.push_back(
        {entry.key, replaces_value(entry.op), std::holds_alternative<DeleteOp>(entry.op)});
    writes.back().resolves = writes.back().whole && std::holds_alternative<SettleOp>(entry.op);
    const auto* replacement = std::get_if<ReplaceOp>(&entry.op);
    if (replacement != nullptr && replacement->type != ValueType::kRegister)
      writes.back().replacement = *replacement;
  }
  return writes;
}

ReceivedCommand received_reads(const Observed& observed, const ShownKeys& shown) {
  ReceivedCommand command;
  const std::optional<Listed> range = shown_range(observed, shown);
  if (const auto& listing = observed.listing; listing && observed.counted) {
    const bool from_start = range && range->scan == listing->scan;
    if (!from_start || range->last != listing->last)
      command.items.push_back(
          item_of_note(UnreceivedListing{listing->scan, from_start ? range->last : std::nullopt}));
  } else if (range) {
    command.items.push_back(item_of_note(*range));
  }
  for (const ReceivedCommand::Item& item : observed.read) {
    const Shown extent = shown ? shown(item.key) : Shown::kNothing;
    if (extent == Shown::kWhole && !observed.counted) command.items.push_back(item);
    if (extent == Shown::kWhole || !observed.counted) continue;
    command.items.push_back(item_of_note(UnreceivedKey{item.key, extent == Shown::kPreview}));
    command.items.back().at = item.at;  // identifies the read
  }
  for (ReceivedCommand::Item& item : command.items) item.caller = observed.caller;
  return command;
}

ReceivedCommand received_writes(const Observed& observed) {
  ReceivedCommand command;
  for (const Observed::Write& write : observed.written)
    if (write.whole || write.key.empty())
      command.items.push_back({write.key, {{}, write.revision}, write.deleted, record_of(write)});
  for (ReceivedCommand::Item& item : command.items) item.caller = observed.caller;
  if (!observed.written.empty())
    command.committed = {observed.written_in, observed.written.back().revision};
  return command;
}

std::size_t append_without_records(ReceivedCommand& command, ReceivedCommand more) {
  std::size_t bytes = 0;
  for (ReceivedCommand::Item& item : more.items) {
    item.record = nullptr;
    bytes += sizeof item + item.key.value().size();
    command.items.push_back(std::move(item));
  }
  return bytes;
}

}  // namespace waggle::cli
