// RequestClient: queries, sync rounds, presence and administration.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "client/request_client_parts.h"
#include "protocol/messages/admin.h"
#include "protocol/messages/presence.h"
#include "protocol/queries/await_progress.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

Status check_revision(std::string_view what, Revision revision) {
  if (revision.value() <= limits::kNumberMax) return {};
  return failed(Code::kRejected, fmt::format("{}: expected a revision of at most {}, got {}", what,
                                             limits::kNumberMax, revision.value()));
}

Status check_question(const Ask& ask) {
  if (const auto* get = std::get_if<GetQuery>(&ask)) {
    if (get->keys.size() > limits::kRoundKeys)
      return failed(Code::kRejected,
                    fmt::format("{} keys were requested; the limit per query is {}",
                                get->keys.size(), limits::kRoundKeys));
    for (const Key& key : get->keys)
      if (Status shape = check_key(key.value()); !shape) return shape;
    return check_revision("at least", get->at_least);
  } else if (const auto* list = std::get_if<ListQuery>(&ask)) {
    if (list->glob.size() > limits::kKeyBytes || !is_utf8(list->glob))
      return failed(Code::kRejected, fmt::format("the pattern: expected at most {} bytes of UTF-8",
                                                 limits::kKeyBytes));
    if (!list->after.empty())
      if (Status shape = check_key(list->after.value()); !shape) return shape;
    return check_revision("at least", list->at_least);
  }
  return {};
}

bool waits_for_revision(const Ask& ask) {
  const auto* get = std::get_if<GetQuery>(&ask);
  const auto* list = std::get_if<ListQuery>(&ask);
  return (get != nullptr && get->at_least) || (list != nullptr && list->at_least);
}

// Turns an answer that reports a failure into an error.
template <typename Answer>
Result<Answer> successful(Result<Answer> answer) {
  if (answer && answer->code != Code::kCommitted) return failed(answer->code, answer->text);
  return answer;
}

}  // namespace

Result<QueryResult> RequestClient::query(Ask ask, std::int64_t timeout_millis) {
  if (Status shape = check_question(ask); !shape) return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  const bool waits = waits_for_revision(ask);
  Query request{{}, p.random.id<RequestId>(), std::move(ask)};
  auto result =
      successful(p.exchange<QueryResult>(request, p.until(timeout_millis), "the query", waits));
  if (!result) return result;
  p.learn(result->at);
  return p.sealing.open(std::move(*result));
}

Result<QueryResult> RequestClient::agents(const AgentId& owner, std::int64_t timeout_millis) {
  constexpr std::uint32_t kPageAgents = 5'000;
  Result<QueryResult> all = query(AgentsQuery{owner, {}, kPageAgents}, timeout_millis);
  while (all && all->more && !all->agents.empty()) {
    Result<QueryResult> page =
        query(AgentsQuery{owner, all->agents.back().agent, kPageAgents}, timeout_millis);
    if (!page) return page;
    all->agents.insert(all->agents.end(), page->agents.begin(), page->agents.end());
    all->at = page->at;
    all->more = page->more;
  }
  return all;
}

Result<QueryResult> RequestClient::await(AwaitQuery query, std::int64_t timeout_millis) {
  Parts& p = *parts_;
  const Instant start = Conversation::in(0);
  AwaitProgress progress(std::move(query), start);
  const RequestId request = p.random.id<RequestId>();
  std::optional<Result<QueryResult>> answer;
  Conversation::Asking asking;
  asking.request = request;
  asking.for_others = true;
  asking.build = [&] {
    return Query{p.talk.session(), request, progress.next(Conversation::in(0))};
  };
  asking.take = [&](const Message& message) {
    using Heard = Conversation::Heard;
    if (const auto* error = get_if<ErrorReply>(&message); error && error->request == request) {
      answer = failed(error->code, error->text);
      return Heard::kAnswer;
    }
    const auto* result = get_if<QueryResult>(&message);
    if (result == nullptr || result->request != request) return Heard::kNothing;
    std::optional<QueryResult> last = progress.take(*result, Conversation::in(0));
    if (!last) return Heard::kSendAgain;
    answer = *std::move(last);
    return Heard::kAnswer;
  };
  const Status asked = p.talk.ask(asking, p.until(timeout_millis) + (progress.until() - start));
  if (!answer) p.talk.withdraw_if_stopped(request);
  if (!answer)
    return std::unexpected(asked.error().code == Code::kTimeout ? p.talk.no_answer("the query")
                                                                : asked.error());
  if (*answer && (*answer)->code != Code::kTimeout) answer = successful(*std::move(answer));
  if (*answer) p.learn((*answer)->at);
  return *std::move(answer);
}

Result<CompactResult> RequestClient::compact(Revision floor, std::int64_t timeout_millis,
                                             bool history) {
  if (Status shape = check_revision("floor", floor); !shape)
    return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  const CompactRequest request{{}, p.random.id<RequestId>(), floor, history};
  return successful(p.exchange<CompactResult>(request, p.until(timeout_millis), "the compaction"));
}

Result<DeleteSwarmResult> RequestClient::delete_swarm(bool force, std::int64_t timeout_millis) {
  Parts& p = *parts_;
  const DeleteSwarmRequest request{{}, p.random.id<RequestId>(), force};
  const SessionId session = p.talk.session();
  Result<DeleteSwarmResult> result =
      successful(p.exchange<DeleteSwarmResult>(request, p.until(timeout_millis), "the deletion"));
  // Only the session that deleted a swarm remembers having done so.
  if (!result && result.error().code == Code::kNotFound && p.known.revision &&
      p.talk.session() != session)
    return failed(Code::kUnknown,
                  "the swarm no longer exists, but the connection was lost before its deletion was "
                  "confirmed");
  return result;
}

Result<std::string> RequestClient::ask_presence(PresenceRequest request,
                                                std::int64_t timeout_millis) {
  Parts& p = *parts_;
  request.request = p.last_presence_request = p.last_presence_request.next();
  auto reply = p.exchange<PresenceReply>(request, p.until(timeout_millis), "the presence request");
  if (!reply) return std::unexpected(reply.error());
  return std::move(reply->payload);
}

Result<std::string> RequestClient::ask_realtime(
    const std::function<RealtimePacket(std::uint64_t)>& make, std::int64_t timeout_millis) {
  Parts& p = *parts_;
  RealtimePacket packet = make(++p.realtime_sequence);
  packet.request = p.random.id<RequestId>();
  auto reply = p.exchange<RealtimePacket>(packet, p.until(timeout_millis), "the real-time request");
  if (!reply) return std::unexpected(reply.error());
  return std::move(reply->payload);
}

Result<SyncReport> RequestClient::synchronise(const SyncRequest& request) {
  if (Status shape = check_sync_keys(request.keys, request.all); !shape)
    return std::unexpected(std::move(shape.error()));
  Parts& p = *parts_;
  SyncRequest sent = request;
  if (!sent.request) sent.request = p.random.id<RequestId>();
  Result<SyncReport> report = p.exchange<SyncReport>(sent, Conversation::in(p.report_wait(request)),
                                                     "the sync request", /*waits_for_others=*/true);
  if (!report) p.talk.withdraw_if_stopped(sent.request);
  return report;
}

}  // namespace waggle
