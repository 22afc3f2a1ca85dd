#pragma once

// Operations that are made of the value that stands: whoever makes one reads and writes in one
// step, so that nothing comes in between (an agent on its own thread, a client under an expected
// version).

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "crdt/op.h"
#include "crdt/value.h"
#include "protocol/calls/writes.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"

namespace waggle {

// The field of that type at the path, within maps; the value itself for an empty path. Null: there
// is none.
[[nodiscard]] const Value* value_at(const Record* record, const std::vector<std::string>& path,
                                    ValueType type);
[[nodiscard]] const Register* document_at(const Record* record,
                                          const std::vector<std::string>& path);

// Inserts behind the end; where there is nothing yet, or a value of another type, at 0. Type: text
// (one piece of UTF-8) or list.
[[nodiscard]] Op append_op(const Record* standing, std::vector<std::string> path,
                           std::vector<std::string> inserted, ValueType type);

enum class PatchForm : std::uint8_t {
  kMerge,  // RFC 7396: shaped like the document, null removes
  kList,   // RFC 6902: operations on pointers
};
// By how it begins. Errors: kRejected for what is neither an object nor a list.
[[nodiscard]] Result<PatchForm> patch_form_of(std::string_view patch);
// The patched document; `document` is null if there is none. Errors: kRejected for a patch that
// does not fit, see resolver/json/json_patch.h, and for a register that holds no JSON.
[[nodiscard]] Result<Register> apply_patch(const Register* document, std::string_view patch);
// Puts the patched document. The coordinator refuses that if the key has another type.
[[nodiscard]] Result<Op> patch_op(const Record* standing, std::vector<std::string> path,
                                  std::string_view patch);
// `entry` with that put at its field path, and with the hashes of the patch's targets.
[[nodiscard]] Result<std::vector<Entry>> patch_entries(Entry entry, const Record* standing,
                                                       const std::string& patch);
// Patches the key or field of `entry`. With `retry`, its condition is not the application's.
[[nodiscard]] UpdateCommand patch_command(const Entry& entry, const std::string& patch, bool retry);

}  // namespace waggle
