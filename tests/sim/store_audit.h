#pragma once

// Whether what lies on a simulated disk could be saved as a snapshot and restored, and would be
// called healthy by the doctor: its rows, in their stored form, pass the same audit
// (memory/rows/row_audit.h).

#include <string>

#include "memory/rows/row_table.h"

namespace waggle::sim {

// Of a coordinator or an agent. Empty: nothing is wrong.
[[nodiscard]] std::string wrong_on_disk(const RowTable& disk);

}  // namespace waggle::sim
