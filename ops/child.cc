#include "ops/child.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <string_view>

#include <fmt/format.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "runtime/io/sockets/zmq_context.h"

namespace waggle::cli {
namespace {

std::vector<std::string> environment_with(const Environment& own) {
  std::vector<std::string> lines;
  for (char** at = environ; *at != nullptr; ++at) {
    const std::string_view line = *at;
    bool replaced = false;
    for (const auto& [name, value] : own)
      replaced = replaced || (line.starts_with(name) && line.substr(name.size()).starts_with('='));
    if (!replaced) lines.emplace_back(line);
  }
  for (const auto& [name, value] : own) lines.push_back(fmt::format("{}={}", name, value));
  return lines;
}

std::vector<char*> pointers_to(std::vector<std::string>& lines) {
  std::vector<char*> pointers;
  for (std::string& line : lines) pointers.push_back(line.data());
  pointers.push_back(nullptr);
  return pointers;
}

}  // namespace

int memory_file(const std::string& text) {
  const int fd = memfd_create("waggle-input", MFD_CLOEXEC);
  if (fd < 0) return -1;
  std::string_view rest = text;
  while (!rest.empty()) {
    const ssize_t written = write(fd, rest.data(), rest.size());
    if (written <= 0) {
      close(fd);
      return -1;
    }
    rest.remove_prefix(static_cast<std::size_t>(written));
  }
  (void)lseek(fd, 0, SEEK_SET);
  return fd;
}

pid_t start_child(const std::vector<std::string>& words, const Environment& environment,
                  const ChildFiles& files) {
  std::vector<std::string> lines = environment_with(environment);
  std::vector<std::string> arguments = words;
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  if (files.input >= 0) posix_spawn_file_actions_adddup2(&actions, files.input, STDIN_FILENO);
  if (files.output >= 0) posix_spawn_file_actions_adddup2(&actions, files.output, STDOUT_FILENO);
  if (files.errors >= 0) posix_spawn_file_actions_adddup2(&actions, files.errors, STDERR_FILENO);
  posix_spawnattr_t how;
  posix_spawnattr_init(&how);
  sigset_t none;
  sigemptyset(&none);
  posix_spawnattr_setsigmask(&how, &none);
  sigset_t ignored;
  sigemptyset(&ignored);
  sigaddset(&ignored, SIGPIPE);
  posix_spawnattr_setsigdefault(&how, &ignored);
  posix_spawnattr_setpgroup(&how, 0);
  const int group = files.own_group ? POSIX_SPAWN_SETPGROUP : 0;
  posix_spawnattr_setflags(
      &how, static_cast<short>(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | group));
  pid_t child = -1;
  const int error = posix_spawnp(&child, words.front().c_str(), &actions, &how,
                                 pointers_to(arguments).data(), pointers_to(lines).data());
  posix_spawnattr_destroy(&how);
  posix_spawn_file_actions_destroy(&actions);
  // Some programs close every descriptor that they could have, one by one.
  if (const std::uint64_t most = files_before_context(); error == 0 && most > 0) {
    rlimit limit{};
    if (prlimit(child, RLIMIT_NOFILE, nullptr, &limit) == 0) {
      limit.rlim_cur = std::min<rlim_t>(most, limit.rlim_max);
      static_cast<void>(prlimit(child, RLIMIT_NOFILE, &limit, nullptr));
    }
  }
  errno = error;
  return error == 0 ? child : -1;
}

}  // namespace waggle::cli
