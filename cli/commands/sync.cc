// `waggle sync`: full synchronisations, one or periodic ones.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <random>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "client/request_client.h"
#include "ops/executor/agent_events.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "ops/json/value_json.h"
#include "protocol/calls/rounds.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

std::string names(const std::vector<AgentId>& agents, std::uint32_t more) {
  std::string text;
  for (const AgentId& agent : agents) text += (text.empty() ? "" : ", ") + agent.value();
  return more == 0 ? text : fmt::format("{} and {} more", text, more);
}

int exit_of(const SyncReport& report) {
  return exit_code(report.code) != 0 ? exit_code(report.code) : exit_code(report.outcome);
}

std::string headline(const SyncReport& report) {
  if (report.outcome == RoundOutcome::kNoAgents) return std::string(to_text(report.outcome));
  std::string text = fmt::format("{} in {}, revision {}: {} of {} answered",
                                 to_text(report.outcome), duration_text(report.elapsed_millis),
                                 report.head.value(), report.answered.size() + report.more_answered,
                                 counted(report.expected, "member"));
  if (!report.missing.empty()) text += "; missing: " + names(report.missing, report.more_missing);
  if (!report.failed.empty()) text += "; failed: " + names(report.failed, report.more_failed);
  if (!report.late.empty()) text += "; late: " + names(report.late, report.more_late);
  return text;
}

std::string members_without_offer(const KeyReport& key) {
  std::vector<std::string> parts;
  if (key.same > 0) parts.push_back(fmt::format("{} with the stored value", key.same));
  if (key.absent > 0) parts.push_back(fmt::format("{} without the key", key.absent));
  if (key.behind + key.differs > 0)
    parts.push_back(fmt::format("{} outdated or abstaining", key.behind + key.differs));
  return parts.empty() ? "-" : fmt::format("{}", fmt::join(parts, ", "));
}

std::string key_table(const SyncReport& report) {
  TableRows rows = {{"KEY", "OUTCOME", "VERSION", "STRATEGY", "WINNER", "OFFERS", "OTHER MEMBERS"}};
  for (const KeyReport& key : report.keys)
    rows.push_back({printable(key.key.value(), 64), std::string(to_text(key.outcome)),
                    key.version ? std::to_string(key.version.value()) : "-", key.strategy,
                    key.winner.empty() ? "-" : key.winner.value(), std::to_string(key.offers),
                    members_without_offer(key)});
  return rows.size() > 1 ? table(rows) : std::string();
}

// One line for each remark and unused offer, and for each value that a dry run would commit.
std::string key_details(const SyncReport& report) {
  std::string text;
  for (const KeyReport& key : report.keys) {
    const std::string name = printable(key.key.value(), 64);
    if (!key.text.empty()) text += fmt::format("{}: {}\n", name, printable(key.text));
    if (key.preview) text += fmt::format("{} would become {}\n", name, preview(*key.preview, 200));
    for (const UnusedOffer& offer : key.unused_offers)
      text += fmt::format("{}: offer from {} not used ({}): {}\n", name, offer.agent.value(),
                          offer.reason_name(), printable(offer.text));
    if (key.unused > key.unused_offers.size())
      text +=
          fmt::format("{}: {} more offers not used\n", name, key.unused - key.unused_offers.size());
  }
  return text;
}

class Synchroniser {
 public:
  Synchroniser(const CommandLine& line, const Config& config, const SyncCommand& sync)
      : line_(line), config_(config), request_(sync) {
    request_.timeout_millis = line.timeout_millis.value_or(0);
  }

  Result<SyncReport> run() {
    if (!client_) {
      auto dialled = dial(config_);
      if (!dialled) return std::unexpected(dialled.error());
      client_ = std::move(*dialled);
    }
    const DeferredSignals signals;
    client_->stop_when(DeferredSignals::pending);
    auto report = client_->synchronise(request_);
    // The goodbye ends the round if it is still open. The next run says hello again.
    if (!report) client_.reset();
    return report;
  }

  int once() {
    const auto report = run();
    if (!report) return fail(report.error(), line_.json);
    if (line_.json) return print_json(as_json(*report)) ? exit_of(*report) : kExitFailure;
    if (exit_code(report->code) != 0) return fail({report->code, report->text}, false);
    if (report->outcome == RoundOutcome::kNoAgents) {
      const char* const remedy = "; start an agent with `waggle agent run`";
      say(round_advice(*report) + (request_.area.empty() ? remedy : ""));
      return exit_of(*report);
    }
    if (!print(headline(*report) + '\n' + key_table(*report) + key_details(*report)))
      return kExitFailure;
    if (request_.dry_run) say("dry run: nothing was committed");
    const std::string text = round_advice(*report);
    if (!text.empty()) say(text);
    // The advice does not say that an interrupted round has committed some keys.
    if (report->round && !text.contains(report->text)) say(report->text);
    return exit_of(*report);
  }

  // One line a run. The exit code is that of the last run that did not go well.
  int again_and_again(std::int64_t every) {
    std::mt19937_64 random{std::random_device{}()};
    int exit = kExitDone;
    auto next = std::chrono::steady_clock::now();
    for (std::uint64_t number = 1;; ++number) {
      const int one = tell(number, run());
      if (one < 0) return kExitFailure;
      if (one != 0) exit = one;
      if (number == line_.arguments.natural("count")) return exit;
      // From start to start, so that a long round does not move the rest; +-10 %.
      const std::int64_t tenth = every / 10;
      const std::int64_t jitter =
          tenth == 0
              ? 0
              : static_cast<std::int64_t>(random() % (2 * static_cast<std::uint64_t>(tenth) + 1)) -
                    tenth;
      next = std::max(next + std::chrono::milliseconds(every + jitter),
                      std::chrono::steady_clock::now());
      std::this_thread::sleep_until(next);
    }
  }

 private:
  [[nodiscard]] Json as_json(const SyncReport& report) const {
    Json out;
    out.set("event", "sync").set("swarm", config_.swarm).set("exit", exit_of(report));
    if (request_.dry_run) out.set("dry_run", true);
    add_report(out, report);
    return out;
  }

  // The run's exit code; -1: the output is gone.
  int tell(std::uint64_t number, const Result<SyncReport>& report) {
    const std::string now = wall_text(SystemClock().now().wall_millis);
    const int exit = report ? exit_of(*report) : exit_code(report.error().code);
    if (line_.json) {
      Json out = report
                     ? as_json(*report)
                     : Json::object({{"event", "sync"}, {"swarm", config_.swarm}, {"exit", exit}});
      if (!report) out.set("code", to_text(report.error().code)).set("text", report.error().text);
      return print_json(out.set("run", number).set("at", now)) ? exit : -1;
    }
    if (!report) {
      const Error& error = report.error();
      return print_line(fmt::format("{} {}: {}", now, to_text(error.code), error.text)) ? exit : -1;
    }
    std::string text = fmt::format("{} {}", now, headline(*report));
    for (const KeyReport& key : report->keys)
      if (key.outcome != RoundOutcome::kUnchanged)
        text += fmt::format("; {}: {}{}", printable(key.key.value(), 64), to_text(key.outcome),
                            key.winner.empty() ? "" : " by " + key.winner.value());
    if (exit != 0 && !report->text.empty()) text += "; " + report->text;
    return print(text + '\n' + key_details(*report)) ? exit : -1;
  }

  const CommandLine& line_;
  const Config& config_;
  SyncCommand request_;
  std::unique_ptr<RequestClient> client_;
};

}  // namespace

int synchronise(const CommandLine& line, const Config& config, const SyncCommand& sync) {
  const std::int64_t every = line.arguments.millis("every");
  if (line.arguments.has("count") && every == 0)
    return fail_usage("waggle sync: --count needs --every", line.json);
  Synchroniser synchroniser(line, config, sync);
  return every > 0 ? synchroniser.again_and_again(every) : synchroniser.once();
}

}  // namespace waggle::cli
