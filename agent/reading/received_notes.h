#pragma once

// What a ReceivedCommand can say apart from "the application has received this key". Each note
// travels as one item without a key.

#include <optional>
#include <string>
#include <variant>

#include "protocol/event.h"

namespace waggle::agent_core {

// The application has been given all keys in this range, so it knows that the others are absent.
// The keys themselves follow in later items.
struct Listed {
  std::string glob;  // empty: every key
  Key after{};
  std::optional<Key> last{};
  Cursor at{};

  [[nodiscard]] bool covers(const Key& key) const;
};

// The last read of this key did not reach the application.
struct UnreceivedKey {
  Key key;
  bool previewed = false;  // a part of the value did
};

// The last read of this range reached the application only up to `last`; without it, not at all.
struct UnreceivedListing {
  std::string glob;
  Key after{};
  std::optional<Key> last{};
};

using ReceivedNote = std::variant<std::monostate, Listed, UnreceivedKey, UnreceivedListing>;

[[nodiscard]] ReceivedCommand::Item item_of_note(const Listed& note);
[[nodiscard]] ReceivedCommand::Item item_of_note(const UnreceivedKey& note);
[[nodiscard]] ReceivedCommand::Item item_of_note(const UnreceivedListing& note);
// std::monostate for an ordinary item.
[[nodiscard]] ReceivedNote note_of_item(const ReceivedCommand::Item& item);

}  // namespace waggle::agent_core
