#pragma once

// Keeps the threads and tasks that share an agent from passing each other's conditions. The agent
// has one received version of a key, which the coordinator checks. This refuses an `if_unchanged`
// at once if another caller has moved that version on since its own caller's read, by a write or by
// reading someone else's. Such a write must not enter the view, where others would build on it.

#include <cstdint>
#include <functional>
#include <optional>
#include <unordered_map>

#include "agent/reading/view.h"
#include "agent/step.h"
#include "protocol/calls/received_note.h"

namespace waggle::agent_core {

class CallerReads {
 public:
  CallerReads(const Step& step, const View& view) : step_(step), view_(view) {}

  // The caller has got the view of the key, or else this committed version.
  void note_read(CallerId caller, const Key& key, std::optional<Revision> version = {});
  // It has seen which keys of the range are absent.
  void note_listing(CallerId caller, const Listed& range);
  void note_write(CallerId caller, const Entry& entry);
  // Checks the entries with `if_unchanged`. Errors: kConflict.
  [[nodiscard]] Status check(CallerId caller, const std::vector<Entry>& entries);

  // The version of a key that the agent has received, if any.
  std::function<std::optional<Revision>(const Key&)> received_version;

 private:
  using Turn = std::uint64_t;  // counts the changes of all keys that callers make or receive
  struct Read {
    Turn turn = 0;
    Instant counts_until = Instant::never();
  };
  struct KeyState {
    Turn changed = 0;
    Revision version;  // the last that was received; 0: absent
    std::optional<CallerId> last_writer;
    bool deleted_here = false;
    std::unordered_map<std::uint64_t, Read> reads;  // by caller
  };

  // Null while only the first caller has used the key.
  KeyState* state_of(CallerId caller, const Key& key);
  Read& read_of(KeyState& state, CallerId caller);
  [[nodiscard]] bool is_outdated(CallerId caller, const Key& key);

  const Step& step_;
  const View& view_;
  std::optional<CallerId> first_;
  CallerId newest_;
  std::optional<CallerId> forgotten_through_;
  Turn turn_ = 1;
  std::unordered_map<std::string, KeyState> keys_;
  std::unordered_map<std::uint64_t, std::pair<Listed, Turn>> listings_;  // each caller's last
  std::size_t size_ = 0;
};

}  // namespace waggle::agent_core
