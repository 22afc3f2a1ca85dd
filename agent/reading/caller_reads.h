#pragma once

// Keeps the threads and tasks that share an agent from passing each other's conditions. The agent
// has one received version of a key, which the coordinator checks. This refuses an `if_unchanged`
// at once if another caller has moved that version on since its own caller's read, by a write or by
// reading someone else's. Such a write must not enter the view, where others would build on it.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "agent/reading/view.h"
#include "agent/step.h"
#include "protocol/calls/received_note.h"

namespace waggle::agent_core {

class CallerReads {
 public:
  CallerReads(const Step& step, const View& view) : step_(step), view_(view) {}

  using Path = std::vector<std::string>;

  // The caller has got the view of the key or of one field, or else this committed version.
  void note_read(CallerId caller, const Key& key, const Path& field = {},
                 std::optional<Revision> version = {});
  // It has seen which keys of the range are absent.
  void note_listing(CallerId caller, const Listed& range);
  void note_write(CallerId caller, const Entry& entry);
  // Checks the entries with `if_unchanged`. Errors: kConflict; kRejected if it cannot tell whose
  // read is meant.
  [[nodiscard]] Status check(CallerId caller, const std::vector<Entry>& entries);

  // The version of a key that the agent has received, if any.
  std::function<std::optional<Revision>(const Key&)> received_version;

 private:
  using Turn = std::uint64_t;  // counts the changes of all keys that callers make or receive
  struct Read {
    Turn turn = 0;
    std::map<Path, Turn> fields = {};                 // those that it has read by themselves since
    std::optional<std::uint64_t> refused_after = {};  // this many reads of the key
  };
  struct KeyState {
    Turn changed = 0;
    Revision version;  // the last that was received; 0: absent
    std::optional<CallerId> last_writer;
    bool deleted_here = false;
    bool was_conditional = false;  // the last write
    std::uint64_t read_count = 0;
    std::uint64_t reads_before_write = 0;
    bool is_ambiguous = false;  // the last write may have meant any of several callers' reads
    std::unordered_map<std::uint64_t, Read> reads;  // by caller
  };
  struct Listing {
    Listed range;
    Turn turn;
  };

  // Null while only the first caller has used the key.
  KeyState* state_of(CallerId caller, const Key& key);
  Read& read_of(KeyState& state, CallerId caller);
  [[nodiscard]] bool is_own(const KeyState& state, const Record* held) const;
  [[nodiscard]] const Listing* listing_of(CallerId caller, const Key& key) const;
  // Nothing if the caller has no read of its own.
  [[nodiscard]] std::optional<bool> is_outdated(KeyState& state, CallerId caller,
                                                const Entry& entry);
  [[nodiscard]] Status check(CallerId caller, const Entry& entry);

  const Step& step_;
  const View& view_;
  std::optional<CallerId> first_;       // the agent's own received versions are this caller's
  std::optional<Key> first_condition_;  // of its last write, while it is alone
  CallerId newest_;
  std::optional<CallerId> forgotten_through_;  // these callers must read again
  Turn turn_ = 1;
  Turn listed_ = 0;  // by any caller
  std::unordered_map<std::string, KeyState> keys_;
  std::unordered_map<std::uint64_t, std::vector<Listing>> listings_;  // by caller, the latest last
  std::size_t size_ = 0;
};

}  // namespace waggle::agent_core
