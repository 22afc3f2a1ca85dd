#include "cli/process/process_tree.h"

#include <algorithm>
#include <array>
#include <csignal>
#include <cstddef>
#include <string_view>

#include <dirent.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/parse_number.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kTreeMembersMax = 4'096;  // others are found once these have ended
constexpr int kTreeScansMax = 4;

// Fields have the numbers of proc_pid_stat(5). The second is a name that may contain anything.
std::string_view stat_field(std::string_view line, int number) {
  line.remove_prefix(line.rfind(')') + 1);
  for (int field = 2; field < number; ++field) line.remove_prefix(line.find(' ') + 1);
  return line.substr(0, line.find(' '));
}

// opendir() would allocate.
void for_each_process_id(const auto& visit) {
  const int directory = open("/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (directory < 0) return;
  alignas(dirent64) std::array<char, 4'096> entries{};
  for (ssize_t size = 0; (size = getdents64(directory, entries.data(), entries.size())) > 0;) {
    for (ssize_t at = 0; at < size;) {
      const auto* entry = reinterpret_cast<const dirent64*>(entries.data() + at);
      if (const auto id = parse_number<pid_t>(entry->d_name)) visit(*id);
      at += entry->d_reclen;
    }
  }
  close(directory);
}

}  // namespace

ProcessTree::ProcessTree(pid_t root, bool leads_group)
    : root_{.id = root}, leads_group_(leads_group), reaper_(getpid()) {
  const std::optional<Process> process = read_process(root);
  if (!process || process->parent != reaper_) return;
  visible_ = true;
  root_ = process->identity;
  members_.reserve(kTreeMembersMax);
  members_.push_back(root_);
}

bool ProcessTree::signal(int number) {
  if (!visible_) return kill(leads_group_ ? -root_.id : root_.id, number) == 0;
  std::erase_if(members_, [](const Identity& member) {
    const std::optional<Process> process = read_process(member.id);
    return !process || process->identity != member;
  });
  // A child is listed before its parent if the ids have wrapped around.
  for (int scan = 0; scan < kTreeScansMax && add_members(); ++scan) {
  }
  if (leads_group_) (void)kill(-root_.id, number);
  bool running = false;
  for (const Identity& member : members_) {
    const std::optional<Process> process = read_process(member.id);
    if (!process) continue;
    const bool signalled = leads_group_ && process->group == root_.id;
    if (kill(member.id, signalled ? 0 : number) == 0 && !process->zombie) running = true;
  }
  return running;
}

std::optional<ProcessTree::Process> ProcessTree::read_process(pid_t id) {
  std::array<char, 32> path{};
  (void)fmt::format_to_n(path.data(), path.size() - 1, "/proc/{}/stat", id);
  const int file = open(path.data(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return std::nullopt;
  std::array<char, 1'024> bytes{};
  const ssize_t size = read(file, bytes.data(), bytes.size());
  close(file);
  if (size <= 0) return std::nullopt;
  const std::string_view line(bytes.data(), static_cast<std::size_t>(size));
  return Process{.identity = {parse_number<std::uint64_t>(stat_field(line, 22)).value_or(0), id},
                 .parent = parse_number<pid_t>(stat_field(line, 4)).value_or(0),
                 .group = parse_number<pid_t>(stat_field(line, 5)).value_or(0),
                 .zombie = stat_field(line, 3) == "Z"};
}

bool ProcessTree::contains(pid_t id) const {
  return std::ranges::find(members_, id, &Identity::id) != members_.end();
}

bool ProcessTree::belongs(const Process& process) const {
  return contains(process.parent) || (leads_group_ && process.group == root_.id) ||
         (process.parent == reaper_ && root_ < process.identity);
}

// Returns true if it found any.
bool ProcessTree::add_members() {
  const std::size_t before = members_.size();
  for_each_process_id([this](pid_t id) {
    if (id == excluded_ || members_.size() == kTreeMembersMax || contains(id)) return;
    if (const std::optional<Process> process = read_process(id); process && belongs(*process))
      members_.push_back(process->identity);
  });
  return members_.size() > before;
}

}  // namespace waggle::cli
