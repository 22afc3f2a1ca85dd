#pragma once

// A reader's copy depends on which keys it could read, so a cursor that resumes a copy is bound to
// those rules: its epoch is combined with their hash. Under other rules it names an unknown epoch,
// and the reader gets the whole state. The form EPOCH@REVISION stays the same.

#include "base/ids.h"

namespace waggle {

struct Welcome;

// Returns the cursor unchanged if everybody may read every key, and this reader always could.
[[nodiscard]] Cursor bind_to_rules(const Cursor& cursor, const Welcome& reader);
// Returns the cursor unchanged unless it is bound to the reader's current rules.
[[nodiscard]] Cursor unbind_from_rules(const Cursor& cursor, const Welcome& reader);
// For a cursor that is not bound. If the reader's permissions have changed since its revision, the
// result names an unknown epoch.
[[nodiscard]] Cursor bind_if_older_than_rules(const Cursor& cursor, const Welcome& reader);

}  // namespace waggle
