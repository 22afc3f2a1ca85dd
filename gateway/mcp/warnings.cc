#include "gateway/mcp/warnings.h"

#include <fmt/format.h>

#include "base/glob.h"
#include "features/claims/claim_line.h"
#include "features/claims/path_pattern.h"
#include "features/tasks/task.h"
#include "gateway/mcp/advice.h"
#include "ops/executor/call_queue.h"

namespace waggle::gateway::mcp {
namespace {

std::string key_claim_warning(const ToolCall& call, const Json& file_claims) {
  const std::string pattern = call.arguments.text("pattern");
  constexpr std::string_view kAdvice =
      R"("pattern" locks state keys, not files; to lock files, claim them with "path")";
  const Result<std::string> as_path = path_claim(pattern);
  if (const Json* claims = file_claims.find("claims"); claims != nullptr && as_path) {
    for (const Json& one : *claims->array()) {
      const Arguments claim(one);
      if (claim.flag("held") && claims_overlap(claim.text("pattern"), *as_path))
        return fmt::format("the path '{}' is claimed by {}. {}",
                           claim.text("pattern").substr(kPathClaims.size()),
                           claim.text(claim.has("label") ? "label" : "holder"), kAdvice);
    }
  }
  if (call.pattern_in_worktree || pattern.ends_with('/') || pattern.contains("**"))
    return std::string(kAdvice);
  const std::size_t last = pattern.find_last_of("./");
  const bool has_extension = last != std::string::npos && pattern[last] == '.';
  return has_extension || pattern.starts_with('/') ? std::string(kAdvice) : std::string();
}

bool is_empty_list(const Json& result, std::string_view name) {
  const Json* const list = result.find(name);
  return list != nullptr && *list == Json(Json::Array());
}

// Some clients send a union's value as its JSON text, but a program can also mean that text.
std::string quoted_value_warning(const ToolCall& call) {
  if (call.operation->compares_value || is_given(call.arguments, "type")) return {};
  for (const char* name : {"value", "body", "result", "checkpoint"}) {
    const Json* const given = call.arguments.find(name);
    if (given != nullptr && given->text() != nullptr && parse_json(*given->text()))
      return fmt::format(R"("{}" arrived as a string, and the JSON in it was not parsed)", name);
  }
  return {};
}

// The model may have meant files.
bool claims_keys(const ToolCall& call) {
  return call.takes_claim && is_given(call.arguments, "pattern") &&
         !call.arguments.text("pattern").starts_with('~');
}

// The key of the task with `needs` or a group that a call has added, or nothing. Besides task_add,
// a put on a task's key adds one, also as the only entry of a group.
std::string added_conditional_task(const ToolCall& call, const Json& result) {
  const Json* const entries = call.arguments.find("entries");
  const bool grouped =
      entries != nullptr && entries->array() != nullptr && entries->array()->size() == 1;
  const Arguments write = grouped ? Arguments(entries->array()->front()) : call.arguments;
  const auto is_conditional = [&](std::string_view name) {
    const Json* const task = write.find(name);
    return task != nullptr && (task->find("needs") != nullptr || task->find("group") != nullptr);
  };
  if (call.operation->generated_id == "task_id" &&
      (is_given(write, "needs") || is_given(write, "group") || is_conditional("task")))
    return task_key(Arguments(result).text("task_id")).value();
  return is_conditional("value") && is_task_key(write.text("key")) ? write.text("key")
                                                                   : std::string();
}

}  // namespace

Json evidence_call(const ToolCall& call, const Json& result) {
  if (is_failure(result)) return {};
  if (claims_keys(call))
    return Json::object({{"op", "claim_list"}, {"glob", fmt::format("{}*", kPathClaims)}});
  const std::string task = added_conditional_task(call, result);
  return task.empty() ? Json() : Json::object({{"op", "why"}, {"subject", task}});
}

std::string warning_for(const ToolCall& call, const Json& result, const Json& evidence,
                        std::chrono::milliseconds duration) {
  // A wait that runs out can end slightly early.
  if (!call.shortened.empty() && duration.count() >= kWaitMillisMax * 9 / 10)
    return fmt::format(R"("{}" was cut to {} s, the limit of one call{})", call.shortened,
                       kWaitMillisMax / 1000,
                       call.shortened == "wait" ? "; to wait longer, call again" : "");
  if (is_failure(result)) return {};
  if (claims_keys(call)) return key_claim_warning(call, evidence);
  if (const Json* const facts = evidence.find("subject");
      facts != nullptr && facts->array() != nullptr)
    for (const Json& one : *facts->array())
      if (const Arguments fact(one);
          fact.text("type") == "capability" || fact.text("type") == "pause")
        return "The task was added. " + advice_for_model(*call.operation, fact.text("text"));
  if (is_given(call.arguments, "group") && result.find("text") != nullptr)
    return advice_for_model(*call.operation, Arguments(result).text("text"));
  const Json* const path = call.arguments.find("path");
  if (call.takes_claim && path != nullptr && path->text() != nullptr && path->text()->contains(','))
    return R"(this claims one path with a comma in it; for several, pass a list as "path")";
  const std::string glob = is_given(call.arguments, "glob") ? call.arguments.text("glob") : "";
  if (is_empty_list(result, "records") && !glob.empty() && is_plain_key(glob))
    return fmt::format(R"("glob" must match the whole key; for a prefix, pass '{}*')", glob);
  if (is_empty_list(result, "changes") && call.arguments.text("prefix").ends_with('*'))
    return R"("prefix" is plain text, in which * is no wildcard)";
  return quoted_value_warning(call);
}

}  // namespace waggle::gateway::mcp
