#pragma once

// What an operation read and wrote. The versions that an application has received are recorded from
// this, and from how much of the reply reached it.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "protocol/calls/reads.h"
#include "protocol/event.h"

namespace waggle::cli {

struct Observed {
  struct Write {
    Key key;             // empty: the commit wrote keys of a tree
    bool whole = false;  // the caller chose the whole value that resulted
    bool deleted = false;
    std::optional<ReplaceOp> replacement{};  // if later removals or edits depend on its elements
    Revision revision{};
    bool resolves = false;  // it chose the value in a parked conflict
  };

  std::vector<ReceivedCommand::Item> read{};
  std::optional<Listed> listing{};  // `read` has all keys in this range
  // The agent core counts its own reads at once, so that they keep their order with the writes.
  bool counted = false;
  std::vector<Write> written{};  // only the writes that took effect
  Epoch written_in{};            // set for a direct call
  CallerId caller{};

  // `at` matters only if the key has no record. Ephemeral keys have no versions, and are skipped.
  void add_read(const Change& change, const Cursor& at, std::vector<std::string> field = {});
  // Adds the writes if the outcome says that they took effect.
  void add_written(std::vector<Write> writes, const Outcome& outcome);
};
using ObservedPtr = std::shared_ptr<const Observed>;

// Without their revisions.
[[nodiscard]] std::vector<Observed::Write> writes_of(const std::vector<Entry>& entries);

// How much of a key's value has reached the application.
enum class Shown : std::uint8_t { kNothing, kPreview, kWhole };
using ShownKeys = std::function<Shown(const Key&)>;
[[nodiscard]] inline Shown shown_whole(const Key& /*key*/) {
  return Shown::kWhole;
}

// What to tell the agent core about the reads. An empty `shown` means that the reply was discarded.
[[nodiscard]] ReceivedCommand received_reads(const Observed& observed, const ShownKeys& shown);
// The same for the writes of a direct call, which the core has not seen.
[[nodiscard]] ReceivedCommand received_writes(const Observed& observed);
// For keeping `more` for long. Returns how many bytes it adds.
[[nodiscard]] std::size_t append_without_records(ReceivedCommand& command, ReceivedCommand more);

}  // namespace waggle::cli
