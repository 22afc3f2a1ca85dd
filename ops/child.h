#pragma once

// A command that this program runs, with the signals as a new process has them: those that Signals
// blocks and ignores are set back.

#include <string>
#include <utility>
#include <vector>

#include <sys/types.h>
#include <sys/wait.h>

namespace waggle::cli {

using Environment = std::vector<std::pair<std::string, std::string>>;

struct ChildFiles {
  int input = -1;          // -1: ours
  int output = -1;         // -1: ours
  bool own_group = false;  // leads a process group, so that what it starts can be ended with it
  int errors = -1;         // -1: ours
};

// Returns a descriptor from which `text` can be read, or -1 with errno set.
[[nodiscard]] int memory_file(const std::string& text);

// `words`: the program, looked up in PATH, and its arguments. `environment` is added to ours. -1:
// it could not be started, errno says why.
[[nodiscard]] pid_t start_child(const std::vector<std::string>& words,
                                const Environment& environment, const ChildFiles& files);

inline constexpr int kSignalled = 128;
// The exit code in a status from waitpid(), or kSignalled plus the signal that ended the process.
[[nodiscard]] inline int exit_code_in(int status) {
  return WIFEXITED(status) ? WEXITSTATUS(status) : kSignalled + WTERMSIG(status);
}

}  // namespace waggle::cli
