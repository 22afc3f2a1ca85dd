// What libwaggle.so does when it is loaded. The program does the same in main().

#include "runtime/system_time_zones.h"

namespace waggle {
namespace {

[[gnu::constructor]] void start_library() {
  use_system_time_zones();
}

}  // namespace
}  // namespace waggle
