#pragma once

// Next to repeated units, such as blank lines, one edit has several equally short alignments. A
// merge sees false conflicts unless both sides choose the same, compact one. The convention here
// is that of GNU diff and git: join hunks that can touch, then place each opposite a hunk of the
// other text if possible, and otherwise as late as possible.

#include "resolver/text/text_units.h"

namespace waggle {

// Normalizes `partners`, an alignment in the form of align(), and keeps its number of matches.
// Takes linear time.
void slide_hunks(const UnitNumbers& from, const UnitNumbers& to, UnitNumbers& partners);

}  // namespace waggle
