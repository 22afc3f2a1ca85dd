
#include "ops/queries/health.h"

#include <fmt/format.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"

namespace waggle::cli {
namespace {

std::string health_report(const Json& body) {
  TableRows rows = {{"CHECK", "CATEGORY", "STATUS", "EVIDENCE"}};
  std::string remedies;
  for (const Json& item : *body.find("checks")->array()) {
    const Arguments check(item);
    rows.push_back(
        {check.text("name"), check.text("category"), check.text("status"), check.text("evidence")});
    // A cluster repeats checks for each shard.
    const std::string remedy = fmt::format("{}: {}\n", check.text("name"), check.text("remedy"));
    if (check.text("status") != to_text(CheckStatus::kOk) && !remedies.contains(remedy))
      remedies += remedy;
  }
  return fmt::format("{}\nstatus: {}\n{}", table(rows), *body.find("status")->text(), remedies);
}

}  // namespace

int run_health(const CommandLine& line, const Config& config, const Request& request) {
  const auto client = dial(config);
  const Result<Reply> reply =
      client ? ClientExecutor(**client, client_options(config)).execute(request)
             : unreachable_reply(client.error());
  if (!reply) return fail(reply.error(), line.json);
  const bool printed = line.json ? print_json(reply->body) : print(health_report(reply->body));
  return printed ? exit_code(reply->code) : kExitFailure;
}

}  // namespace waggle::cli
