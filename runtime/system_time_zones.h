#pragma once

namespace waggle {

// Makes this process take each zone from the system's database, in TZDIR or /usr/share/zoneinfo,
// unless the built-in one is newer. A zone is read at its first use. Call this before any thread.
void use_system_time_zones();

}  // namespace waggle
