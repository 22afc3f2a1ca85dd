#include "ops/executor/client_executor.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "client/following_port.h"
#include "client/patch_key.h"
#include "client/worktree_paths.h"
#include "ops/executor/agent_events.h"
#include "ops/json/record_json.h"
#include "protocol/calls/claims.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/session.h"
#include "runtime/io/random.h"

namespace waggle::cli {
namespace {

// Names what was written: a key, or the id of a task or proposal.
Json write_subject(const Arguments& arguments) {
  Json subject;
  if (const Json* key = arguments.find("key")) subject.set("key", *key);
  for (const char* name : {"task_id", "proposal_id"})
    if (const Json* id = arguments.find(name)) subject.set("id", *id);
  return subject;
}

std::string refusal_message(const Outcome& outcome) {
  std::string text = outcome.text.empty() ? std::string(to_text(outcome.code)) : outcome.text;
  if (outcome.conflict != ConflictKind::kNone)
    text = fmt::format("conflict ({}): {}", to_text(outcome.conflict), text);
  if (outcome.conflict == ConflictKind::kVersionMismatch && outcome.committed &&
      outcome.committed->live())
    text += fmt::format(" (written by {})", writer_word(shown_writer(*outcome.committed)));
  return text;
}

Result<Reply> outcome_reply(Json subject, const Result<Outcome>& outcome) {
  if (!outcome) return std::unexpected(outcome.error());
  Reply reply{std::move(subject), outcome->code};
  add_outcome(reply.body, *outcome);
  if (!reply.ok()) reply.message = refusal_message(*outcome);
  return reply;
}

}  // namespace

Result<std::unique_ptr<RequestClient>> connect_client(const ClientOptions& options) {
  if (options.open_port) {
    auto port = open_following_port(std::bind_front(options.open_port, SwarmId(options.swarm)));
    if (!port) return std::unexpected(port.error());
    return RequestClient::over(*std::move(port), SwarmId(options.swarm), options.timeout_millis);
  }
  const Result<LinkKeysPtr> keys = read_link_keys(options.key, options.coordinator_key);
  if (!keys) return std::unexpected(keys.error());
  const Result<GroupKeysPtr> group_keys = read_group_keys(options.group_keys);
  if (!group_keys) return std::unexpected(group_keys.error());
  auto client =
      RequestClient::dial(options.coordinator, SwarmId(options.swarm), options.timeout_millis,
                          *keys, options.acts_for, options.transfers);
  if (client) (*client)->seal_with(*group_keys);
  return client;
}

ClaimRequest to_claim_request(const Request& request) {
  ClaimRequest claim = get_as<ClaimCommand>(*request.command);
  if (!claim.request) claim.request = RequestId(random_seed());
  return claim;
}

bool can_adopt_type(const Request& request) {
  const auto* write = request.command ? get_if<WriteCommand>(&*request.command) : nullptr;
  return write != nullptr && !request.operation->types.empty() && !request.arguments.has("type") &&
         !is_edit(write->entries.front().op);
}

bool adopt_type(const Request& request, const Record& stored, Entry& entry) {
  const ValueType type = type_of(*stored.value);
  if (std::ranges::count(request.operation->types, type) == 0) return false;
  std::visit(
      [&](auto& op) {
        if constexpr (requires { op.type; }) op.type = type;
      },
      entry.op);
  return type_needed(entry.op) == type;
}

void ClientExecutor::run(Json call, const ReplyHandler& on_reply) {
  Result<Request> request = make_request(std::move(call));
  if (!request) return on_reply(error_reply(request.error()));
  if (auto* claim = request->command ? get_if<ClaimCommand>(&*request->command) : nullptr)
    mark_directories(*claim);
  const Result<Reply> reply = execute(*request);
  on_reply(reply ? *reply : error_reply(reply.error()));
}

Result<Reply> ClientExecutor::execute(const Request& request, FenceSource fences) {
  fences_ = request.arguments.has("token") ? nullptr : std::move(fences);
  // A write counts as concurrent with every commit after the client's cursor, so refresh the
  // cursor. If that fails, the operation reports the cause.
  if (!options_.one_shot && request.operation->effect != Effect::kRead) (void)query(GetQuery{});
  client_.write_under(FenceToken(request.arguments.natural("token")));
  const TaskAttempt outer = client_.work_for({});
  client_.work_for(request.attempt.value_or(outer));
  observed_ = {};
  Result<Reply> reply = request.operation->call != nullptr ? request.operation->call(*this, request)
                                                           : run_command(request);
  client_.work_for(outer);
  Observed observed = std::exchange(observed_, {});
  observed.caller = request.caller;
  observed.written_in = client_.welcome().epoch;
  if (reply && !request.agent.empty())
    reply->observed = std::make_shared<const Observed>(std::move(observed));
  return reply;
}

Result<QueryResult> ClientExecutor::query(Ask ask) {
  return client_.query(std::move(ask), options_.timeout_millis);
}

Result<Reply> ClientExecutor::run_command(const Request& request) {
  const Command* command = request.command ? &*request.command : nullptr;
  if (const auto* write = get_if<WriteCommand>(command)) return send(request, *write);
  if (const auto* update = get_if<UpdateCommand>(command)) return send(request, *update);
  if (const auto* put = get_if<EphemeralCommand>(command)) return send(request, *put);
  if (const auto* claim = get_if<ClaimCommand>(command)) return send(request, *claim);
  if (const auto* wait = get_if<AwaitCommand>(command)) return send(request, *wait);
  return failed(Code::kRejected,
                fmt::format("only an agent can run \"{}\"", request.operation->name));
}

Result<Reply> ClientExecutor::commit(std::vector<Entry> entries, Json subject) {
  if (fences_) {
    const Result<FenceToken> fence = fences_(entries);
    // Like a refusal, so that an import goes on to commit the keys of each claim separately.
    if (!fence) return Reply{std::move(subject), fence.error().code, fence.error().text};
    client_.write_under(*fence);
  }
  std::vector<Observed::Write> writes = writes_of(entries);
  const Result<Outcome> outcome = client_.write(std::move(entries), options_.timeout_millis);
  if (outcome) observed_.add_written(std::move(writes), *outcome);
  return outcome_reply(std::move(subject), outcome);
}

Status ClientExecutor::commit_each(std::span<const Entry> entries,
                                   const std::function<void(const Entry&, const Reply&)>& take) {
  const auto fence_of = [this](const Entry& entry) {
    return fences_ ? fences_({entry}).value_or(FenceToken()) : FenceToken();
  };
  const auto note = [&](const Entry& entry, const Outcome& outcome) {
    observed_.add_written(writes_of({entry}), outcome);
    take(entry, *outcome_reply({}, outcome));
  };
  for (const auto fenced : entries | std::views::chunk_by([&](const Entry& a, const Entry& b) {
                             return fence_of(a) == fence_of(b);
                           })) {
    if (fences_) client_.write_under(fence_of(fenced.front()));
    if (Status written = client_.write_each(fenced, options_.timeout_millis, note); !written)
      return written;
  }
  return {};
}

Result<Reply> ClientExecutor::send(const Request& request, const WriteCommand& command) {
  std::optional<Cursor> seen;
  if (request.arguments.has("as_of")) {
    const Result<Cursor> cursor = client_.parse_cursor(request.arguments.text("as_of"));
    if (!cursor) return std::unexpected(cursor.error());
    if (const Status known = client_.check_known(*cursor); !known)
      return std::unexpected(known.error());
    seen = *cursor;
  }
  Result<Outcome> outcome = client_.write(command.entries, options_.timeout_millis, seen);
  if (outcome && outcome->reason == Reason::kTypeMismatch && can_adopt_type(request)) {
    Entry entry = command.entries.front();
    const Result<KeyRead> read = read_key(client_, entry.key, options_.timeout_millis);
    if (read && read->record && adopt_type(request, *read->record, entry))
      outcome = client_.write({std::move(entry)}, options_.timeout_millis, seen);
  }
  if (outcome) observed_.add_written(writes_of(command.entries), *outcome);
  Result<Reply> reply = outcome_reply(write_subject(request.arguments), outcome);
  if (reply && request.operation->add_outcome != nullptr)
    request.operation->add_outcome(reply->body, request.arguments, *outcome);
  if (reply && reply->ok() && !outcome->changed && !request.not_found.empty()) {
    reply->code = Code::kNotFound;
    reply->message = fmt::format("{} in swarm '{}'", request.not_found, options_.swarm);
  }
  return reply;
}

Result<Reply> ClientExecutor::send(const Request& request, const UpdateCommand& command) {
  const Result<Outcome> outcome = update_key(client_, command, options_.timeout_millis);
  if (outcome) observed_.add_written({{command.key}}, *outcome);
  return outcome_reply(write_subject(request.arguments), outcome);
}

Result<Reply> ClientExecutor::send(const Request& request, const EphemeralCommand& command) {
  const auto answer = client_.write_ephemeral({command.key, command.value, command.metadata},
                                              options_.timeout_millis);
  if (!answer) return std::unexpected(answer.error());
  const std::optional<EphemeralRefusal>& refusal = *answer;
  Reply reply{write_subject(request.arguments), refusal ? refusal->code : Code::kCommitted};
  reply.body.set("ephemeral", true).set("ok", !refusal).set("code", to_text(reply.code));
  if (!refusal) return reply;
  if (refusal->reason != Reason::kNone) reply.body.set("reason", to_text(refusal->reason));
  reply.body.set("text", refusal->text);
  reply.message = refusal->text;
  return reply;
}

Result<Reply> ClientExecutor::send(const Request& request, const ClaimCommand&) {
  const auto result = client_.claim(to_claim_request(request), options_.timeout_millis);
  if (!result) return std::unexpected(result.error());
  Reply reply{{}, result->code, result->text};
  add_claim_result(reply.body, *result);
  return reply;
}

Result<Reply> ClientExecutor::send(const Request& request, const AwaitCommand& command) {
  const Result<QueryResult> result = client_.await(command.query, options_.timeout_millis);
  if (!result) return std::unexpected(result.error());
  return request.operation->await_reply({}, request.arguments, *result);
}

}  // namespace waggle::cli
