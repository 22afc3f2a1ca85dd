// `waggle mcp`: connects the MCP server to standard input and output.

#include <array>
#include <cerrno>
#include <chrono>
#include <optional>

#include <poll.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/commands/commands.h"
#include "cli/process/line_buffer.h"
#include "cli/process/line_reader.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "cli/process/signals.h"
#include "features/claims/path_pattern.h"
#include "gateway/mcp/server.h"

namespace waggle::cli {
namespace {

// A relative path keeps its meaning, and only learns whether it is a file or a directory.
std::optional<std::string> path_from_root(const std::string& path) {
  if (path.starts_with('/')) return path_to_claim(path);
  const Result<std::string> plain = normalize_path(path);
  if (!plain) return std::nullopt;
  const std::string found = path_to_claim(*plain).value_or(path);
  return found == std::string(kFileMark) + *plain || found == *plain + '/' ? found : path;
}

class McpProgram {
 public:
  McpProgram(const AgentRuntimeOptions& options, std::int64_t timeout_millis)
      : runner_(options, timeout_millis, say),
        server_(runner_, WAGGLE_VERSION, path_from_root,
                [this](const Json& message) { output_.add(message); }) {}

  int run() {
    while (signal_ == 0 && !output_closed_ && !runner_.failure() && !drained()) turn();
    const bool complete = runner_.close();
    const bool flushed = !output_closed_ && output_.flush(kDrainMillis);
    if (runner_.failure()) return fail(*runner_.failure(), false);
    if (signal_ != 0) return 128 + signal_;
    if (!flushed) return kExitFailure;
    return complete ? kExitDone : exit_code(Code::kUnknown);
  }

 private:
  static constexpr int kDrainMillis = 5'000;
  static constexpr std::size_t kUnreadBytesMax = std::size_t{16} << 20;

  [[nodiscard]] bool drained() const {
    return drain_until_ && (runner_.idle() || std::chrono::steady_clock::now() >= *drain_until_);
  }

  void turn() {
    const bool reading = !drain_until_ && output_.size() < kUnreadBytesMax;
    std::array<pollfd, 4> fds{{{reading ? STDIN_FILENO : -1, POLLIN, 0},
                               {output_.empty() ? -1 : STDOUT_FILENO, POLLOUT, 0},
                               {signals_.fd(), POLLIN, 0},
                               {runner_.fd(), POLLIN, 0}}};
    if (poll(fds.data(), fds.size(), runner_.has_timers() ? 100 : -1) < 0) return;
    if (fds[0].revents != 0) read_input();
    if (fds[1].revents != 0) output_closed_ = !output_.write_some();
    if (fds[2].revents != 0) signal_ = signals_.take();
    runner_.poll();
  }

  void read_input() {
    std::array<char, 65'536> bytes{};
    const ssize_t size = read(STDIN_FILENO, bytes.data(), bytes.size());
    if (size < 0 && (errno == EINTR || errno == EAGAIN)) return;
    const auto take = [this](const std::optional<std::string>& line) {
      if (line) return server_.receive(*line);
      output_.add(gateway::mcp::oversized_error({}));
    };
    if (size > 0) return input_.feed({bytes.data(), static_cast<std::size_t>(size)}, take);
    input_.finish(take);
    drain_until_ = std::chrono::steady_clock::now() + std::chrono::milliseconds(kDrainMillis);
  }

  Signals signals_;    // before the first thread
  MessageThread log_;  // a client need not read standard error
  // Keeps moderately oversized messages, so that their errors can carry the request id.
  LineReader input_{2 * gateway::mcp::kMessageBytesMax};
  LineBuffer output_;
  gateway::mcp::ToolRunner runner_;
  gateway::mcp::Server server_;
  std::optional<std::chrono::steady_clock::time_point> drain_until_;
  bool output_closed_ = false;
  int signal_ = 0;
};

}  // namespace

int mcp_serve(const CommandLine& line, const Config& config) {
  const std::string id = line.arguments.text("id");
  if (const Status valid = check_agent_id(id); !valid && line.arguments.has("id"))
    return fail_usage("--id: " + valid.error().text, line.json);
  AgentRuntimeOptions options = agent_options(config);
  options.agent = AgentId(id);
  options.role = line.arguments.flag("read_only") ? Role::kObserver : Role::kMember;
  return McpProgram(options, config.timeout_millis).run();
}

}  // namespace waggle::cli
