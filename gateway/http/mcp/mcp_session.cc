#include "gateway/http/mcp/mcp_session.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "ops/executor/call_queue.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kMcpKeepAlive{15'000};
constexpr Millis kMcpStreamCheck{1'000};
constexpr Millis kTtlAfterStream{30'000};
constexpr std::int64_t kNewEpochNoticeMillis = 3'600'000;  // the longest ttl of a session

bool is_waiting_call(const mcp::ToolCall& call) {
  return call.paging.millis("wait") > 0 || call.arguments.millis("wait") > 0 ||
         call.arguments.has("at_least") || call.operation->runs_round;
}

std::optional<std::string> path_below(const std::string& root, const std::string& path) {
  if (root.empty() || !(path + '/').starts_with(root)) return std::nullopt;
  return '.' + path.substr(root.size() - 1);
}

// A session ends with its server, so nobody knows which of its writes a restore has undone.
// Revisions continue from the time of the restore (protocol/storage/revision_bump.h).
void warn_of_recent_restore(Revision head, mcp::Notices& notices) {
  const auto restored_millis = static_cast<std::int64_t>(head.value() / 1'000);
  if (std::abs(SystemClock().now().wall_millis - restored_millis) > kNewEpochNoticeMillis) return;
  notices.add(Json::object(
      {{"event", "new_epoch"},
       {"text",
        "the store began a new epoch within the last hour, as it does after a "
        "reboot or a restore; a restore can undo writes, so read again what you rely on"}}));
}

}  // namespace

Result<std::shared_ptr<McpSession>> McpSession::open(MemberHost& host, const Caller& caller,
                                                     McpOptions options) {
  auto session = std::make_shared<McpSession>();
  session->root_ = std::move(options.root);
  options.member.follows_proposals = false;
  options.member.on_event = [shared = session->shared_](const Json& event) {
    const MutexLock lock(shared->mutex);
    shared->notices.add(event);
  };
  Result<std::shared_ptr<Member>> member = host.open(caller, std::move(options.member));
  if (!member) return std::unexpected(member.error());
  session->member_ = *std::move(member);
  const Revision head = session->member_->state().joined_at.revision;
  const MutexLock lock(session->shared_->mutex);
  warn_of_recent_restore(head, session->shared_->notices);
  return session;
}

mcp::Client McpSession::client() const {
  // With the stamp in the owner, long results from another stamp are not found.
  const CopyStamp stamp = member_->copy_stamp();
  const MemberOptions& options = member_->options();
  return {member_->agent(), member_->swarm(),
          fmt::format("{} {} {}", member_->secret(), stamp.purges, stamp.view),
          std::bind_front(path_below, root_),
          options.explicit_tokens ? std::optional(options.ttl) : std::nullopt};
}

void McpSession::initialize(const mcp::RpcRequest& request) {
  accepts_batches_ = mcp::negotiates_batches(request);
  const MutexLock lock(shared_->mutex);
  shared_->notices.introduce(member_->agent());
}

std::optional<McpSession::Answer> McpSession::run(const Caller& caller, const Json& id,
                                                  const mcp::ToolCall& call) {
  if (const Status room = is_waiting_call(call) ? caller.begin_wait() : Status(); !room)
    return Answer{failure_json(room.error())};
  const auto running = std::make_shared<Running>();
  running->id = id;
  const auto held = member_->hold();
  MutexLock lock(shared_->mutex);
  const auto entry = shared_->running.insert(shared_->running.end(), running);
  lock.unlock();
  mcp::ToolRun run(call, port_for(running));
  bool done = false;
  while (!(done = run.advance(member_->agent(), member_->state().connected, true))) {
    if (running->cancelled || caller.is_gone(Millis{0})) {
      // Unless the action can be undone, its result is still worth sending.
      done = run.steps().is_optional() && !call.takes_claim &&
             run.advance(member_->agent(), false, false);
      break;
    }
    running->changed.wait_interruptibly(run.time_left());
  }
  if (!done) run.cancel();
  lock.lock();
  shared_->running.erase(entry);
  if (!done) return std::nullopt;
  Json::Array notices = shared_->notices.take(member_->agent());
  if (call.is_sessionless) shared_->lost_claims.update(call, notices, Clock::now());
  lock.unlock();
  return Answer{run.finish(member_->agent(), std::move(notices)), run.reception()};
}

mcp::ToolRun::Port McpSession::port_for(const std::shared_ptr<Running>& running) const {
  return {.start =
              [this, running](Json step, ReplyHandler on_reply) {
                Result<Request> request = make_request(std::move(step), member_->agent());
                return member_->call({std::move(request)},
                                     [running, on_reply = std::move(on_reply)](const Reply& reply) {
                                       on_reply(reply);
                                       running->changed.notify();
                                     });
              },
          .abandon = [this](Member::CallId id) { member_->abandon(id); },
          // It waits for a connection, because the member would renew the claim once it is back.
          .release =
              [this](const Json& grant) {
                member_->call(
                    {.request = make_request(release_call(Arguments(grant)), member_->agent()),
                     .numbered = true},
                    [](const Reply&) {});
              },
          .note_received =
              [weak = std::weak_ptr(member_)](ReceivedCommand command) {
                if (const std::shared_ptr<Member> member = weak.lock())
                  member->note_received(std::move(command));
              },
          .has_replica = false};
}

void McpSession::cancel(const Json& id) {
  const MutexLock lock(shared_->mutex);
  for (const std::shared_ptr<Running>& running : shared_->running) {
    if (running->id != id) continue;
    running->cancelled = true;
    running->changed.notify();
  }
}

void McpSession::renew() {
  member_->set_ttl(member_->options().ttl);
  member_->renew();
  member_->note_request();
}

void McpSession::close(const Caller& caller) {
  WakeSignal changed;
  const auto held = member_->hold(&changed);
  member_->leave();
  while (!member_->state().ended && !caller.is_gone(Millis{0}))
    changed.wait_interruptibly(kMcpKeepAlive);
}

void McpSession::stream(const Caller& caller, const BodyWriter& write) {
  const milliseconds interval =
      std::min(kMcpKeepAlive, milliseconds(member_->options().ttl.count / 4));
  Clock::time_point pinged = Clock::now();
  const auto stream = member_->open_stream();
  bool open = write(":\n\n");
  while (open && !caller.is_gone(std::min(kMcpStreamCheck, Millis{interval.count()})) &&
         member_->alive()) {
    if (Clock::now() < pinged + interval) continue;
    pinged = Clock::now();
    const Json ping = Json::object(
        {{"jsonrpc", "2.0"}, {"id", fmt::format("ping-{}", ++last_ping_)}, {"method", "ping"}});
    open = write(fmt::format("event: message\ndata: {}\n\n", ping.dump()));
  }
  // A live client reopens its stream at once, and one that exits often sends no DELETE.
  member_->set_ttl(std::min(member_->options().ttl, kTtlAfterStream));
}

}  // namespace waggle::gateway::http
