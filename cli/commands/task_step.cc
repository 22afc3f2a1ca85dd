// `waggle task step`: runs a command unless an earlier attempt has stored its output.

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <string>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <sys/wait.h>

#include "base/text.h"
#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "cli/process/output_capture.h"
#include "client/inherited_attempt.h"
#include "features/tasks/limits.h"
#include "features/tasks/task.h"
#include "ops/builders.h"
#include "ops/child.h"
#include "ops/queries/records.h"
#include "runtime/io/random.h"

namespace waggle::cli {
namespace {

constexpr std::chrono::milliseconds kRedialPause{200};

class StepRun {
 public:
  StepRun(const CommandLine& line, const Config& config, TaskAttempt attempt)
      : line_(line), config_(config), attempt_(std::move(attempt)) {}

  int run() {
    const char* const path = std::getenv(kTaskStepsVariable);
    std::fstream passed(path != nullptr ? path : "", std::ios::in | std::ios::app);
    const std::string name = Json(name_).dump();
    for (std::string line; std::getline(passed, line);)
      if (line == name) return fail_for_good("is used twice; give each step its own name");
    const int code = replay_or_run();
    passed.clear();
    if (code == kExitDone) passed << name << '\n';
    return code;
  }

 private:
  int replay_or_run() {
    const Result<FoundDocument> task = persist([this](RequestClient& client) {
      return find_document(client, "task", kTaskKeys, attempt_.task, client_options(config_));
    });
    if (!task) return fail(task.error(), line_.json);
    const Json steps = parse_json(member_text(task->text, "steps")).value_or(Json());
    if (const Json* result = member_of(steps.find(name_), "result")) {
      const std::string output =
          result->text() != nullptr ? *result->text() : result->dump() + '\n';
      return result->is_null() || print(output) ? kExitDone : kExitFailure;
    }
    // Either write also verifies that the attempt has not ended.
    const Status begun =
        line_.arguments.flag("once") ? store("started", to_hex(random_seed())) : store(nullptr, {});
    return begun ? run_command() : fail(begun.error(), line_.json);
  }

  int run_command() {
    const std::vector<std::string> command = line_.arguments.texts("command");
    OutputCapture capture(limits::kTaskBytes + 1, 1);
    const pid_t child =
        capture.started()
            ? start_child(command, {},
                          {.output = capture.output_fd(), .errors = capture.errors_fd()})
            : -1;
    if (child < 0) {
      const Error error{Code::kRejected,
                        fmt::format("'{}' could not be started: {}",
                                    printable(command.front(), 128), std::strerror(errno))};
      (void)store(nullptr, {});
      return fail(error, line_.json);
    }
    int status = 0;
    while (waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
    if (status != 0) return exit_code_in(status);
    const OutputCapture::Output output = capture.finish();
    if (output.start.size() > limits::kTaskBytes)
      return fail_for_good(
          fmt::format("has run, but printed more than {} bytes", limits::kTaskBytes));
    if (!output.complete || !is_utf8(output.start))
      return fail_for_good("has run, but its output is lost or is not UTF-8");
    const Status stored = store("result", output.start);
    if (stored) return kExitDone;
    if (stored.error().code != Code::kRejected && stored.error().code != Code::kConflict)
      return fail(stored.error(), line_.json);
    return fail_for_good("has run, but cannot be stored: " + stored.error().text);
  }

  // Fails the task without a retry, which would only fail in the same way.
  int fail_for_good(std::string_view problem) {
    const Error error{Code::kRejected, fmt::format("the step '{}' {}", printable(name_), problem)};
    (void)write(task_failed_report(error.text, /*retry=*/false), attempt_.token);
    return fail(error, line_.json);
  }

  // Without a member, the step is forgotten. Repeating either does no harm.
  Status store(const char* member, const std::string& text) {
    Json::Object fields{{"name", name_}};
    if (member != nullptr) fields[member] = text;
    return write(task_amendment("step", std::move(fields)), {});
  }

  Status write(const Result<std::string>& report, FenceToken token) {
    if (!report) return to_status(report);
    return persist([&](RequestClient& client) -> Status {
      client.write_under(token);
      const Result<Outcome> outcome =
          client.write({{task_key(attempt_.task), {}, PutOp{ContentType::kJson, *report}, {}}},
                       config_.timeout_millis);
      if (!outcome) return to_status(outcome);
      return outcome->code == Code::kCommitted ? Status() : failed(outcome->code, outcome->text);
    });
  }

  // Outlasts an outage, until the worker stops this command.
  template <typename Ask>
  std::invoke_result_t<Ask, RequestClient&> persist(const Ask& ask) {
    for (;; client_ = dial(config_)) {
      auto answer = client_ ? ask(**client_) : std::unexpected(client_.error());
      if (answer || !is_transient(answer.error().code)) return answer;
      std::this_thread::sleep_for(kRedialPause);
    }
  }

  const CommandLine& line_;
  const Config& config_;
  const TaskAttempt attempt_;
  Result<std::unique_ptr<RequestClient>> client_ = dial(config_);
  const std::string name_ = line_.arguments.text("name");
};

}  // namespace

int task_step(const CommandLine& line, const Config& config) {
  TaskAttempt attempt = inherited_attempt();
  if (!attempt) return fail_usage("a step belongs in the command of `waggle task run`", line.json);
  const Result<std::string> valid = task_amendment("step", {{"name", line.arguments.text("name")}});
  if (!valid) return fail_usage(valid.error().text, line.json);
  return StepRun(line, config, std::move(attempt)).run();
}

}  // namespace waggle::cli
