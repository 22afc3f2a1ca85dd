#include "gateway/http/members/member_stream.h"

#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "gateway/http/members/member_call.h"
#include "gateway/http/members/resume_json.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kMemberHeartbeat{10'000};

// For the events of the stream itself, which have no id.
std::string stream_notice(std::string_view name, Json data = Json::Object{}) {
  return fmt::format("event: {}\ndata: {}\n\n", name,
                     Json().set("event", name).add_all(std::move(data)).dump());
}

// The log keeps only the text of an event.
ReceivedCommand changes_in_event(std::string_view data) {
  const Json event = parse_json(data).value_or(Json());
  const Json* const changes = event.find("changes");
  ReceivedCommand sent = changes != nullptr ? versions_in(*changes->array()) : ReceivedCommand();
  for (ReceivedCommand::Item& item : sent.items) item.in_transit = true;
  return sent;
}

// Formats the next events, and advances `last`.
std::string next_member_events(Member& member, std::uint64_t& last) {
  std::string text;
  for (const EventLog::Entry& event : member.events().read_after(last, member.copy_stamp())) {
    last = event.id;
    if (event.name == "change" && !member.options().sequenced)
      member.note_received(changes_in_event(event.data));
    text += fmt::format("event: {}\nid: {}\ndata: {}\n\n", event.name, event.id, event.data);
  }
  return text;
}

void run_member_stream(const Caller& caller, Member& member, std::uint64_t last,
                       const BodyWriter& write) {
  const std::uint64_t reader = member.replace_reader();
  const auto stream = member.open_stream();
  WakeSignal changed;
  const auto held = member.hold(&changed);
  if (!write("retry: 1000\n" + stream_notice("ready", membership_json(member)))) return;
  Instant heartbeat_at = monotonic_now() + kMemberHeartbeat;
  while (member.events().is_reader(reader)) {
    // Checked first, so that the state shows a revocation that ends this request.
    const bool gone = caller.is_gone(Millis{0});
    const Member::State state = member.state();
    std::string text = gone ? std::string() : next_member_events(member, last);
    if (text.empty() && state.ending && (state.ended || gone))
      write(stream_notice("error", member_gone_json(state.ending->text)));
    if (text.empty() && (state.ended || gone)) return;
    if (text.empty() && monotonic_now() >= heartbeat_at) text = stream_notice("heartbeat");
    if (text.empty()) {
      changed.wait_interruptibly(std::chrono::milliseconds((heartbeat_at - monotonic_now()).count));
      continue;
    }
    if (!write(text)) return;
    heartbeat_at = monotonic_now() + kMemberHeartbeat;
  }
  write(stream_notice("error", Json::object({{"code", to_text(Code::kConflict)},
                                             {"text", "a newer stream has replaced this one"}})));
}

}  // namespace

std::string poll_member_events(const Caller& caller, Member& member, std::uint64_t last,
                               Millis wait) {
  WakeSignal changed;
  const auto held = member.hold(&changed);
  const Instant deadline = monotonic_now() + wait;
  std::string items;
  while (!caller.is_gone(Millis{0})) {
    const bool ended = member.state().ended;
    for (const EventLog::Entry& event : member.events().read_after(last, member.copy_stamp()))
      items +=
          fmt::format(R"({}{{"id":{},"data":{}}})", items.empty() ? "" : ",", event.id, event.data);
    const Millis left = deadline - monotonic_now();
    if (!items.empty() || ended || left <= Millis{0}) break;
    changed.wait_interruptibly(std::chrono::milliseconds(left.count));
  }
  return fmt::format("[{}]", items);
}

Json membership_json(const Member& member) {
  return Json::object({{"agent", member.agent().value()},
                       {"swarm", member.swarm().value()},
                       {"ttl_millis", member.options().ttl.count}});
}

Response open_member_stream(const Caller& caller, std::shared_ptr<Member> member,
                            const std::string& last_event_id) {
  const auto last = parse_number<std::uint64_t>(last_event_id.empty() ? "0" : last_event_id);
  if (!last || *last > member->events().last_id())
    return error_response(400, "Last-Event-ID is not the id of an event of this membership");
  return event_stream_response([caller, member = std::move(member), last](const BodyWriter& write) {
    run_member_stream(caller, *member, *last, write);
  });
}

}  // namespace waggle::gateway::http
