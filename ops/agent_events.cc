#include "ops/agent_events.h"

#include "ops/record_json.h"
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

Reply round_reply(Json body, const SyncReport& report) {
  Reply reply{std::move(body), report.code, report.text};
  add_report(reply.body, report);
  if (!reply.ok() || exit_code(report.outcome) == 0) return reply;
  reply.code = Code::kConflict;
  if (report.outcome == RoundOutcome::kTimeout) reply.code = Code::kTimeout;
  if (report.outcome == RoundOutcome::kNoAgents) reply.code = Code::kUnavailable;
  if (reply.message.empty()) reply.message = to_text(report.outcome);
  return reply;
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
