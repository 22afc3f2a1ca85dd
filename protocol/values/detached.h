#pragma once

// Takes the detached parts out of a value, and puts them back. An ordinary register is detached
// whole, and becomes a stub. The document of a task stays, because the coordinator rewrites it; a
// large "body" or "result" becomes the member "body_detached" or "result_detached".

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "crdt/stub.h"
#include "protocol/writes/mutation.h"

namespace waggle {

struct ClaimResult;

// In the metadata of a put: detach the value, whatever its size.
inline constexpr const char* kDetachMetadata = "~detach";
inline constexpr const char* kDetachWanted = "true";
// A longer body or result of a task is detached.
inline constexpr std::size_t kInlineTaskMemberBytes = 1'024;
// Set in the id of an uploaded value. Other ids derive from the revision of their commit.
inline constexpr std::uint64_t kUploadedId = std::uint64_t{1} << 63;

inline constexpr const char* kOnlyWholeWrites =
    "the key's value is detached, so it can only be put or deleted as a whole; get it, change it "
    "and put it with a version condition";

// The stub that an operation puts, if it does.
[[nodiscard]] std::optional<Stub> stub_of(const Op& op);
[[nodiscard]] inline bool puts_stub(const Entry& entry) {
  return stub_of(entry.op).has_value();
}
// True if the operation puts a register that is too large for a message.
[[nodiscard]] bool is_large_put(const Op& op);
// True if the record holds that register, also if either of the two is detached.
[[nodiscard]] bool holds_register(const Record* record, const Register& value);
// Empty for a null pointer, or a value without detached parts.
[[nodiscard]] std::vector<Stub> stubs_in(std::string_view key, const Register* value);
[[nodiscard]] inline std::vector<Stub> stubs_in(const Change& change) {
  return stubs_in(change.key.value(), register_in(change.record.get()));
}
[[nodiscard]] bool has_stubs(const std::vector<Change>& changes);
// The stub of a task's "body" or "result", if that member is detached.
[[nodiscard]] std::optional<Stub> member_stub(std::string_view document, std::string_view name);

// What attach() adds to the value.
[[nodiscard]] std::size_t attached_bytes(std::string_view key, const Register* value);
// The wire_size() of a change once its parts are attached.
[[nodiscard]] std::size_t attached_size(const Change& change);

struct DetachedPart {
  Stub stub;
  std::string bytes;
};
struct DetachedValue {
  Register rest;
  std::vector<DetachedPart> parts;
};
// Splits the value that is committed at `version`. An ordinary key's is split only if `wanted`.
// Returns nothing if it stays as it is.
[[nodiscard]] std::optional<DetachedValue> detach(std::string_view key, const Register& value,
                                                  Revision version, bool wanted);

// Gets the bytes of a part that is not large.
using LoadPart = std::function<Result<std::string>(const Key&, const Stub&)>;
// These put back every part that is not large. A record keeps its content hash, so that the digests
// of replicas agree whether they hold the parts or not.
[[nodiscard]] Status attach(const Key& key, Register& value, const LoadPart& load);
[[nodiscard]] Status attach(Change& change, const LoadPart& load);
// Moves the grant's detached results to its others. With `only_included`, the omitted ones stay.
[[nodiscard]] Status attach_results(ClaimResult& grant, const LoadPart& load,
                                    bool only_included = false);

}  // namespace waggle
