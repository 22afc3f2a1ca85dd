#pragma once

// Reads, changes, and what the application has received of them.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/key_scan.h"
#include "protocol/call.h"
#include "protocol/calls/received_note.h"
#include "protocol/values/record.h"

namespace waggle {

struct ReadCommand {
  static constexpr CommandKind kKind{5};
  RequestId request;
  std::vector<Key> keys;  // empty: every key that matches `glob`
  std::string glob;
  Revision at_least;  // waits until the agent holds this revision
  std::int64_t timeout_millis = 10'000;
  bool awaits_transfers = false;  // it does not time out while a slow transfer makes progress
  Key after{};                    // with `glob`: only later keys
  std::uint64_t limit = 0;        // with `glob`: at most this many keys; 0: all
  bool internal = false;          // the application does not see the values
  bool reverse = false;        // with `glob`: in descending order, so `after` leaves smaller keys
  bool keys_only = false;      // with `glob`: every record is null, and no key counts as received
  std::string escaped_glob{};  // if set, it selects the keys, and `glob` is its bounding_glob()
  std::vector<std::string> field{};  // with one key: the application gets only this field
  CallerId caller{};

  [[nodiscard]] KeyScan scan() const {
    return {escaped_glob.empty() ? glob : escaped_glob, after, reverse, !escaped_glob.empty()};
  }
};
// The application has been given these keys other than by a ReadDone, for example as changes.
struct ReceivedCommand {
  static constexpr CommandKind kKind{15};
  struct Item {
    Key key;    // empty: the commit at `at` was made for the application, and counts as its own
    Cursor at;  // the key had that value here; epoch 0: the one that the agent follows
    bool absent = false;
    RecordPtr record{};                          // optional
    std::shared_ptr<const ReceivedNote> note{};  // if set, the other fields are empty
    Revision read_at{};   // of a direct read: the key still had that value at this later revision
    bool edited = false;  // by writes of an earlier membership, which this agent does not know
    bool own = false;     // an earlier membership put or deleted this version
    bool in_transit = false;  // the application may have made its next calls before it got this
    std::vector<std::string> field{};  // it has got only this field
    bool if_newer = false;  // a handler has got it, which may lag behind the application's reads
    CallerId caller{};
  };
  std::vector<Item> items;
  Cursor committed{};  // the last commit of a call that bypassed the outbox; a restore can lose it
};
[[nodiscard]] inline ReceivedCommand::Item item_of_note(ReceivedNote note) {
  return {{}, {}, false, {}, std::make_shared<const ReceivedNote>(std::move(note))};
}
struct ReadDone {
  static constexpr DeliveryKind kKind{5};
  RequestId request;
  Cursor at;
  bool pending = false;         // at least one value counts own writes that are not committed yet
  std::vector<Change> changes;  // absent keys with a null record
  bool more = false;            // the limit left keys out
  bool loaded = false;          // it has detached values, so later changes may have overtaken it
};
// The committed state moved from one revision to the next one held.
enum class ChangeSource : std::uint8_t { kUpdate, kDelta, kSnapshot };
struct StateChanged {
  static constexpr DeliveryKind kKind{6};
  Cursor from;
  Cursor to;
  ChangeSource source = ChangeSource::kUpdate;
  RoundId round;
  bool cleared = false;
  std::vector<Change> changes;  // deleted keys come as tombstones
  Cursor resume = {};  // `to` as a cursor that resumes a copy; see protocol/sessions/bound_cursor.h
};
// What to post once the application has been given this change.
[[nodiscard]] ReceivedCommand received(const StateChanged& changed);

}  // namespace waggle
