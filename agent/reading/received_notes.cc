#include "agent/reading/received_notes.h"

#include <memory>
#include <utility>

#include "base/glob.h"

namespace waggle::agent_core {
namespace {

// A note's fields are the metadata of a record without a value.
ReceivedCommand::Item note_item(Metadata fields, const std::optional<Key>& last = {},
                                const Cursor& at = {}) {
  auto record = std::make_shared<Record>();
  record->metadata = std::move(fields);
  if (last) record->metadata["last"] = last->value();
  return {{}, at, false, std::move(record)};
}

}  // namespace

bool Listed::covers(const Key& key) const {
  return key > after && (!last || key <= *last) && (glob.empty() || glob_match(glob, key.value()));
}

ReceivedCommand::Item item_of_note(const Listed& note) {
  return note_item({{"listed", note.glob}, {"after", note.after.value()}}, note.last, note.at);
}

ReceivedCommand::Item item_of_note(const UnreceivedKey& note) {
  return note_item({{note.previewed ? "previewed" : "unreceived", note.key.value()}});
}

ReceivedCommand::Item item_of_note(const UnreceivedListing& note) {
  return note_item({{"unlisted", note.glob}, {"after", note.after.value()}}, note.last);
}

ReceivedNote note_of_item(const ReceivedCommand::Item& item) {
  if (!item.key.empty() || !item.record) return {};
  const Metadata& fields = item.record->metadata;
  const auto field = [&](const char* name) -> std::optional<Key> {
    const auto found = fields.find(name);
    return found != fields.end() ? std::optional(Key(found->second)) : std::nullopt;
  };
  if (const std::optional<Key> key = field("unreceived")) return UnreceivedKey{*key, false};
  if (const std::optional<Key> key = field("previewed")) return UnreceivedKey{*key, true};
  const Key after = field("after").value_or(Key());
  if (const std::optional<Key> glob = field("listed"))
    return Listed{glob->value(), after, field("last"), item.at};
  return UnreceivedListing{field("unlisted").value_or(Key()).value(), after, field("last")};
}

}  // namespace waggle::agent_core
