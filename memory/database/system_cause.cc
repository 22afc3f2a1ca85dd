#include "memory/database/system_cause.h"

#include <cerrno>
#include <system_error>

namespace waggle {

std::optional<SystemCause> find_system_cause(std::string_view message) {
  static constexpr std::string_view kCheckPermissions = "check the owner and permissions";
  // ENFILE comes first because its message contains that of EMFILE.
  static constexpr SystemCause kCauses[] = {
      {ENFILE, Code::kUnavailable, "raise the system's open file limit (fs.file-max)"},
      {EMFILE, Code::kUnavailable, "raise the open file limit (ulimit -n)"},
      {ENOMEM, Code::kUnavailable, "free memory or raise the memory limit"},
      {EDQUOT, Code::kUnavailable, "free space or raise the disk quota"},
      {EACCES, Code::kRejected, kCheckPermissions},
      {EPERM, Code::kRejected, kCheckPermissions},
      {EROFS, Code::kRejected, "mount the file system read-write"},
  };
  for (const SystemCause& cause : kCauses)
    if (message.contains(std::generic_category().message(cause.error))) return cause;
  return std::nullopt;
}

}  // namespace waggle
