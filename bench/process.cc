#include "bench/process.h"

#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <stdexcept>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/summary.h"

// linux/tcp.h has the longer tcp_info with the byte counts, and can't be included beside
// netinet/tcp.h; only the offsets of two fields are needed.
namespace {
struct TcpInfoBytes {
  std::array<std::byte, 120> before;
  std::uint64_t bytes_acked;
  std::uint64_t bytes_received;
};
static_assert(offsetof(TcpInfoBytes, bytes_acked) == 120);
}  // namespace

namespace waggle::bench {

Child::Child(const std::vector<std::string>& command, bool quiet) {
  std::array<int, 2> in{};
  std::array<int, 2> out{};
  if (pipe2(in.data(), O_CLOEXEC) != 0 || pipe2(out.data(), O_CLOEXEC) != 0)
    throw std::runtime_error(std::string("pipe: ") + std::strerror(errno));
  std::vector<char*> arguments;
  for (const std::string& argument : command)
    arguments.push_back(const_cast<char*>(argument.c_str()));
  arguments.push_back(nullptr);
  const pid_t parent = getpid();
  pid_ = fork();
  if (pid_ < 0) throw std::runtime_error(std::string("fork: ") + std::strerror(errno));
  if (pid_ == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(1);
    dup2(in[0], STDIN_FILENO);
    dup2(out[1], STDOUT_FILENO);
    if (quiet) dup2(open("/dev/null", O_WRONLY), STDERR_FILENO);
    execv(arguments[0], arguments.data());
    _exit(127);
  }
  close(in[0]);
  close(out[1]);
  in_ = in[1];
  out_ = out[0];
}

Child::~Child() {
  stop();
}

std::string Child::read_line(double timeout_seconds) {
  const double deadline = now_micros() + timeout_seconds * 1e6;
  while (true) {
    if (const std::size_t end = buffer_.find('\n'); end != std::string::npos) {
      std::string line = buffer_.substr(0, end);
      buffer_.erase(0, end + 1);
      return line;
    }
    pollfd wait{out_, POLLIN, 0};
    const int left = static_cast<int>((deadline - now_micros()) / 1e3);
    if (left <= 0 || poll(&wait, 1, left) <= 0)
      throw std::runtime_error("the other process said nothing in time");
    std::array<char, 4096> bytes;
    const ssize_t count = read(out_, bytes.data(), bytes.size());
    if (count <= 0) throw std::runtime_error("the other process ended early");
    buffer_.append(bytes.data(), static_cast<std::size_t>(count));
  }
}

void Child::finish_input() {
  if (in_ >= 0) close(std::exchange(in_, -1));
}

void Child::stop() {
  if (pid_ < 0) return;
  finish_input();
  close(out_);
  int status = 0;
  for (int turn = 0; turn < 500; ++turn) {
    if (waitpid(pid_, &status, WNOHANG) == pid_) {
      pid_ = -1;
      return;
    }
    if (turn == 50) kill(pid_, SIGTERM);
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  kill(pid_, SIGKILL);
  waitpid(pid_, &status, 0);
  pid_ = -1;
}

bool input_ended() {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  if (poll(&input, 1, 0) <= 0) return false;
  char byte = 0;
  return (input.revents & POLLHUP) != 0 || read(STDIN_FILENO, &byte, 1) == 0;
}

void wait_for_end_of_input() {
  std::array<char, 64> bytes;
  while (true) {
    const ssize_t count = read(STDIN_FILENO, bytes.data(), bytes.size());
    if (count == 0 || (count < 0 && errno != EINTR)) return;
  }
}

std::string own_program() {
  return std::filesystem::read_symlink("/proc/self/exe").string();
}

std::string waggle_program() {
  if (const char* given = std::getenv("WAGGLE_PROGRAM")) return given;
  return std::filesystem::path(own_program()).parent_path() / "../cli/waggle";
}

double cpu_seconds(pid_t pid) {
  clockid_t clock{};
  timespec used{};
  if (clock_getcpuclockid(pid, &clock) != 0 || clock_gettime(clock, &used) != 0) return 0;
  return static_cast<double>(used.tv_sec) + static_cast<double>(used.tv_nsec) / 1e9;
}

double written_bytes(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/io");
  std::string name;
  double bytes = 0;
  while (file >> name >> bytes)
    if (name == "wchar:") return bytes;
  return 0;
}

std::size_t agents_within_file_limit(std::size_t files_each, std::size_t reserve) {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_max < reserve) return 0;
  return std::min<std::size_t>((files.rlim_max - reserve) / files_each, 10'000) / 500 * 500;
}

double resident_bytes(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/statm");
  double total = 0;
  double resident = 0;
  file >> total >> resident;
  return resident * static_cast<double>(sysconf(_SC_PAGESIZE));
}

double peak_resident_bytes(pid_t pid) {
  std::ifstream file("/proc/" + std::to_string(pid) + "/status");
  double kibibytes = 0;
  for (std::string word; file >> word;)
    if (word == "VmHWM:") file >> kibibytes;
  return kibibytes * 1024;
}

std::uint64_t tcp_bytes() {
  std::uint64_t sum = 0;
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int fd = std::atoi(entry.path().filename().c_str());
    TcpInfoBytes info{};
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && size == sizeof info)
      sum += info.bytes_acked + info.bytes_received;
  }
  return sum;
}

ScratchDirectory::ScratchDirectory() {
  std::string name = (std::filesystem::temp_directory_path() / "waggle-bench-XXXXXX").string();
  if (mkdtemp(name.data()) == nullptr) throw std::runtime_error(name + ": " + std::strerror(errno));
  path_ = name;
}

ScratchDirectory::~ScratchDirectory() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

}  // namespace waggle::bench
