#pragma once

// A command and every process that it has started, including those in other process groups, as
// under `timeout` or `setsid`. Only the constructor allocates, so it can be used after fork().

#include <compare>
#include <cstdint>
#include <optional>
#include <vector>

#include <sys/types.h>

namespace waggle::cli {

class ProcessTree {
 public:
  // `root` is a child that has not been reaped. This process must be a subreaper; any younger child
  // that it gets counts as an orphan of the command.
  ProcessTree(pid_t root, bool leads_group);

  // Names a younger child that does not belong to the command.
  void exclude(pid_t process) { excluded_ = process; }
  // Sends each process the signal, or nothing if it is 0. Returns false if none is running.
  bool signal(int number);

 private:
  // Ordered by age. The start time tells a process from a later one with the same id.
  struct Identity {
    std::uint64_t started = 0;
    pid_t id = 0;
    auto operator<=>(const Identity&) const = default;
  };
  struct Process {
    Identity identity;
    pid_t parent = 0;
    pid_t group = 0;
    bool zombie = false;
  };

  [[nodiscard]] static std::optional<Process> read_process(pid_t id);
  [[nodiscard]] bool contains(pid_t id) const;
  [[nodiscard]] bool belongs(const Process& process) const;
  bool add_members();

  Identity root_;
  bool leads_group_;
  bool visible_ = false;  // /proc shows the processes of this namespace
  pid_t reaper_;
  pid_t excluded_ = 0;
  std::vector<Identity> members_;  // remembered, because a process can outlive its parent
};

}  // namespace waggle::cli
