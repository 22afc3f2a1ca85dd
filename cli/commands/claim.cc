// `waggle claim take|renew|release|handover|ls|run`: who may write which keys for a time.

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "cli/args/operation_request.h"
#include "cli/commands/claimed_run.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "cli/process/repository.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_pattern.h"
#include "features/tasks/task.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "protocol/calls/claim_end.h"

namespace waggle::cli {
namespace {

int send_claim(const CommandLine& line, const Config& config, const ClaimRequest& request) {
  Signals signals(Signals::Quit::kTaken);  // a claim that is left behind blocks others
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  LeavesLine line_end(**client, signals);
  const Result<ClaimResult> result = line_end.ask(request, config.timeout_millis, line.json);
  // What was given up or changed meanwhile is said, what was taken is given back.
  if (line_end.signal() != 0 && (request.verb == ClaimVerb::kTake || !result))
    return line_end.exit_code();
  if (!result) return fail(result.error(), line.json);
  if (line.json) {
    Json out;
    add_claim_result(out, *result);
    return line_end.told(request, *result, print_json(out));
  }
  if (exit_code(result->code) != 0) return fail({result->code, result->text}, false);
  std::string answer = std::to_string(result->token.value());
  // A claim that selects by capability also reports which task it got.
  if (std::ranges::count(line.operation->parameters, "can", &Parameter::name) != 0) {
    const std::string id(task_id_of(result->pattern));
    if (const Result<Task> task = recover_task(id, result->task ? result->task->bytes : ""))
      say(printable(task->title, 200));
    answer = id + ' ' + answer;
  }
  if (result->checkpoint && request.verb == ClaimVerb::kTake)
    say(fmt::format("checkpoint: {}", preview(Value(*result->checkpoint), 200)));
  if (request.verb == ClaimVerb::kRelease) return kExitDone;
  return line_end.told(request, *result, print_line(answer));
}

int run_claimed(const CommandLine& line, const Config& config, const ClaimRequest& request) {
  Signals signals(Signals::Quit::kTaken);
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  ClaimedRun run(**client, config, signals, request, line.json);
  const Result<ClaimResult> taken = run.take(request.wait_millis);
  if (run.signal() != 0) return run.signalled();
  if (!taken) return fail(taken.error(), line.json);
  if (exit_code(taken->code) != 0) return fail({taken->code, taken->text}, line.json);
  Environment environment;
  if (is_path_claim(request.pattern) && line.arguments.has("as"))
    environment = holder_environment(request.label, !config.key.empty());
  const int code = run.run(line.arguments.texts("command"), std::move(environment));
  if (run.lost()) return exit_code(Code::kDenied);
  run.release(code == 0);
  return code;
}

template <typename Run>
int with_claim_request(const CommandLine& line, const Config& config, const Request& request,
                       Run run_it) {
  ClaimRequest claim = to_claim_request(request);
  if (claim.verb == ClaimVerb::kTake) {
    const std::string given = line.arguments.text("as");
    const Result<std::string> label =
        label_of(is_path_claim(claim.pattern) ? file_holder_name(given) : given);
    if (!label) return fail_usage(label.error().text, line.json);
    claim.label = *label;
    // Tells the coordinator which claim's command is asking, so that it can find deadlocks.
    if (const char* enclosing = std::getenv("WAGGLE_FENCE_TOKEN"))
      claim.token = FenceToken(parse_number<std::uint64_t>(enclosing).value_or(0));
  }
  claim.attended = line.run == claim_run || line.run == task_run;
  return run_it(line, config, std::move(claim));
}

}  // namespace

int print_claims(const Invocation& call, const Arguments& reply) {
  TableRows rows = {{"CLAIM", "HOLDER", "TOKEN", "TIME", "SINCE", "CHECKPOINT"}};
  for (const Arguments& claim : items_of(reply, "claims")) {
    const bool held = claim.flag("held");
    const char* const unheld = claim.text("ended") == kTaskCancelled ? "(stopping)" : "-";
    rows.push_back({printable(claim.text("pattern"), 64), held ? holder_cell(claim) : unheld,
                    held ? claim.text("token") : "-",
                    held ? duration_text(claim.integer("ttl_ms")) : "-", claim.text("since"),
                    claim.has("checkpoint") ? register_cell(*claim.find("checkpoint"), 60) : "-"});
  }
  const int code =
      print_table(rows, !call.line.arguments.has("glob")
                            ? fmt::format("nothing is claimed in swarm '{}'", call.options.swarm)
                            : fmt::format("no claim in swarm '{}' matches '{}'", call.options.swarm,
                                          printable(call.arguments.text("glob"), 64)));
  return code == kExitDone ? print_claim_waiters(reply) : code;
}

int run_claim(const CommandLine& line, const Config& config, const Request& request) {
  return with_claim_request(line, config, request, send_claim);
}

int claim_run(const CommandLine& line, const Config& config) {
  const auto request = request_from(line);
  return request ? with_claim_request(line, config, *request, run_claimed) : request.error();
}

int task_run(const CommandLine& line, const Config& config) {
  const auto request = request_from(line);
  return request ? with_claim_request(line, config, *request, run_task_worker) : request.error();
}

}  // namespace waggle::cli
