#pragma once

// What a ReceivedCommand can say apart from "the application has received this key".

#include <memory>
#include <optional>
#include <variant>

#include "base/ids.h"
#include "base/key_scan.h"

namespace waggle {

// The application has been given all keys in this range, so it knows that the others are absent.
// The keys themselves follow in later items.
struct Listed {
  KeyScan scan;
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
  KeyScan scan;
  std::optional<Key> last{};
};

// The application has called a write that will follow; see agent/writing/write_start.h.
struct WriteStart;

using ReceivedNote =
    std::variant<Listed, UnreceivedKey, UnreceivedListing, std::shared_ptr<WriteStart>>;

}  // namespace waggle
