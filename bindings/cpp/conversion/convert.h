#pragma once

// Between the inner vocabulary (base/) and the plain structs of the public API.

#include <chrono>
#include <functional>
#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <waggle/agent.h>
#include <waggle/group.h>
#include <waggle/types.h>

#include "base/status.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/rounds.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"

namespace waggle {

struct Schedule;
struct SyncSchedule;

struct Stub;
struct TaskDraft;
struct ValueSource;

[[nodiscard]] Result<std::string> document_of(const TaskDraft& draft,
                                              const std::string& parent = {});
[[nodiscard]] Result<Schedule> schedule_of(const SyncSchedule& one);
[[nodiscard]] Failure to_failure(Error error);
[[nodiscard]] inline std::unexpected<Failure> failure(StatusCode code, std::string text) {
  return std::unexpected(Failure{code, std::move(text)});
}
template <typename T>
[[nodiscard]] std::unexpected<Failure> failure_of(const Result<T>& result) {
  return std::unexpected(to_failure(result.error()));
}

template <typename T>
[[nodiscard]] Expected<void> without_value(const Expected<T>& result) {
  if (!result) return std::unexpected(result.error());
  return {};
}

[[nodiscard]] StateVersion to_version(const Cursor& cursor);
[[nodiscard]] Cursor to_cursor(const StateVersion& version);
// Returns nothing for an ordinary register.
[[nodiscard]] std::optional<ValueStub> to_stub(const Register& value);
[[nodiscard]] StateItem to_item(const Key& key, const Record* record);
[[nodiscard]] std::vector<StateItem> to_items(const std::vector<Change>& changes);
[[nodiscard]] WriteResult to_result(const Outcome& outcome);
// Of the write of a new proposal or task: one without an answer may still come about, under this
// id.
[[nodiscard]] Failure still_on_its_way(Failure failure, std::string_view id);
[[nodiscard]] Expected<HeldClaim> to_result(const ClaimResult& result);
[[nodiscard]] std::optional<std::string> to_text_of(const std::optional<Register>& checkpoint);
// A failure when no round was held.
[[nodiscard]] Expected<SyncResult> to_result(const SyncReport& report);

struct WriteGroup::Parts {
  std::vector<Entry> entries;            // the elements of sets as they were given
  std::string misuse;                    // what was called wrongly, first
  std::map<Key, std::istream*> streams;  // the values of these keys' puts
  void misused(std::string text) {
    if (misuse.empty()) misuse = std::move(text);
  }
};
using StoreValue = std::function<Result<Register>(const Key&, ValueSource)>;
// Ready to be written, once `store` has taken its streams and large values. Errors: of `store` and
// check_entries(), or what was called wrongly.
[[nodiscard]] Result<std::vector<Entry>> entries_of(const WriteGroup& group,
                                                    const StoreValue& store);
using ReadValue =
    std::function<Result<ContentType>(const Stub&, const std::function<Status(std::string_view)>&)>;
// Writes the item's value to `out`, and returns the rest of the item.
[[nodiscard]] Result<StateItem> copy_value(StateItem item, std::ostream& out, bool has_group_keys,
                                           const ReadValue& read);
[[nodiscard]] std::vector<Key> to_keys(const std::vector<std::string>& keys);

// A time that a caller gave, "for ever" among them, as one that others can be added to: 0 to a
// year.
[[nodiscard]] std::chrono::milliseconds bounded(std::chrono::milliseconds time);

// `Asked`: SyncRequest or SyncCommand; its keys are still to be named.
template <typename Asked>
[[nodiscard]] Asked round_with(const SyncOptions& options) {
  Asked asked;
  asked.timeout_millis = bounded(options.timeout).count();
  asked.priority_given = options.priority.has_value();
  if (options.priority) asked.priority = static_cast<Priority>(*options.priority);
  asked.dry_run = options.dry_run;
  asked.area = options.area;
  asked.min_offers = options.min_offers;
  return asked;
}

// While one lives, the thread runs a callback of an agent.
class InCallback {
 public:
  InCallback();
  ~InCallback();
  InCallback(const InCallback&) = delete;
  InCallback& operator=(const InCallback&) = delete;
  [[nodiscard]] static bool here();
};
// Of blocking calls: a failure within a callback.
[[nodiscard]] Expected<void> may_block(std::string_view call);

}  // namespace waggle
