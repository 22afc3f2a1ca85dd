#include "ops/executor/agent_events.h"

#include <fmt/format.h>

#include "ops/json/record_json.h"
#include "protocol/messages/rounds.h"

namespace waggle::cli {

Json event_json(std::string_view name, const Json& id) {
  Json out;
  out.set("event", name);
  if (!id.is_null()) out.set("id", id);
  return out;
}

Reply error_reply(const Error& error, const Json& id) {
  Json out = event_json("error", id);
  return {out.set("code", to_text(error.code)).set("text", error.text), error.code, error.text};
}

std::string round_advice(const SyncReport& report) {
  if (exit_code(report.code) != 0) return report.text;
  std::string missing;
  for (const AgentId& agent : report.missing)
    missing += (missing.empty() ? "" : ", ") + agent.value();
  if (report.more_missing > 0) missing += fmt::format(" and {} more", report.more_missing);
  const auto text_or = [&](const std::string& text) {
    return report.text.empty() || report.text.starts_with(SyncReport::kAbridged) ? text
                                                                                 : report.text;
  };
  switch (report.outcome) {
    case RoundOutcome::kResolved:
    case RoundOutcome::kUnchanged:
      return {};
    case RoundOutcome::kNoAgents:
      return text_or("no member is attached");
    case RoundOutcome::kTimeout:
      return text_or("no member answered in time; missing: " + missing);
    case RoundOutcome::kPartial:
      if (report.failed.size() + report.more_failed == report.missing.size() + report.more_missing)
        return report.text;
      return fmt::format("partial: {} did not answer in time and could have changed the outcome",
                         missing);
    case RoundOutcome::kNoQuorum:
      return text_or("no quorum: no value had enough votes; the offers remain for the next round");
    case RoundOutcome::kParked:
      return "a conflict needs a decision; see `waggle conflict ls`";
    case RoundOutcome::kMoved:
      return "a key was written during the round or is claimed; run the round again once `waggle "
             "claim ls` shows no claim on it";
    case RoundOutcome::kRejected:
      return text_or("some offers could not be used");
  }
  return {};
}

Reply round_reply(Json body, const SyncReport& report) {
  Reply reply{std::move(body), report.code, report.text};
  add_report(reply.body, report);
  if (!reply.ok() || exit_code(report.outcome) == 0) return reply;
  reply.code = Code::kConflict;
  if (report.outcome == RoundOutcome::kTimeout) reply.code = Code::kTimeout;
  if (report.outcome == RoundOutcome::kNoAgents) reply.code = Code::kUnavailable;
  if (reply.message.empty()) reply.message = round_advice(report);
  return reply;
}

std::string unsettled_offers_text(const std::set<Key>& keys) {
  std::string text =
      fmt::format("closed with {} unsettled offer{}", keys.size(), keys.size() == 1 ? "" : "s");
  for (int listed = 0; const Key& key : keys) {
    if (++listed > 3) return text + ", ...";
    text += fmt::format("{} '{}'", listed == 1 ? ':' : ',', key.value());
  }
  return text;
}

std::string_view source_word(ChangeSource source) {
  static constexpr std::string_view kWords[] = {"update", "delta", "snapshot"};
  return kWords[static_cast<std::size_t>(source)];
}

Json lagged_json(const Cursor& from, const Cursor& to) {
  Json out = event_json("lagged", {});
  out.set("from", to_text(from)).set("to", to_text(to));
  return out.set("text",
                 "changes were dropped because they were not read fast enough; use list to get the "
                 "current state");
}

}  // namespace waggle::cli
