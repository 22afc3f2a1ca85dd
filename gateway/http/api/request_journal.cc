#include "gateway/http/api/request_journal.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/hash.h"
#include "base/prng.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/realtime.h"
#include "protocol/calls/tree.h"
#include "protocol/writes/request_note.h"
#include "runtime/io/random.h"

namespace waggle::gateway::http {
namespace {

// A note begins with one of these two, or is a status followed by the body.
constexpr std::string_view kStartedNote = "started";
constexpr std::string_view kMayRetryNote = "may retry";

template <typename Kind>
const Kind* command_of(const Request& request) {
  return request.command ? get_if<Kind>(&*request.command) : nullptr;
}

// True if an interrupted attempt shows in the writer's sequence, or may safely be repeated. A
// repeated claim gets the grant of the first attempt, because its holder and request id are stable.
bool is_traceable(const Request& request) {
  if (const auto* claim = command_of<ClaimCommand>(request)) return claim->verb == ClaimVerb::kTake;
  return command_of<TreeCommand>(request) != nullptr || request.operation->only_commits;
}

// The request did not run, so even a timeout is safe to retry.
Response not_started(Error error) {
  if (error.code == Code::kTimeout || error.code == Code::kUnknown) error.code = Code::kUnavailable;
  return error_response(error);
}

bool invites_retry(const Response& response) {
  return response.status == status_of(Code::kOverloaded) ||
         response.status == status_of(Code::kUnavailable);
}

Response as_replay(Response response) {
  response.headers["Idempotent-Replayed"] = "true";
  return response;
}

Response result_unknown(std::string_view why) {
  return error_response(
      {Code::kUnknown,
       fmt::format("an earlier request with this Idempotency-Key {}; it was not run again, so read "
                   "the state before you send it with a new key",
                   why)});
}

Response interrupted_earlier() {
  return result_unknown(
      "was interrupted, or still runs at another node, and may have taken effect in part");
}

Response response_in(std::string_view note) {
  if (note.starts_with(kStartedNote)) return interrupted_earlier();
  int status = 0;
  const char* const rest = std::from_chars(note.begin(), note.end(), status).ptr;
  if (status == 0) return result_unknown("was received, but a purge has erased its response");
  const Result<Json> body = parse_json({rest, note.end()});
  if (!body)
    return result_unknown(
        fmt::format("ended with status {}, but its response was too large to keep", status));
  return as_replay(json_response(*body, status));
}

std::string note_of(const Response& response) {
  std::string note = fmt::format("{} ", response.status);
  if (note.size() + response.body.size() <= kRequestNoteBytes) note += response.body;
  return note;
}

}  // namespace

bool is_result_unknown(const Response& response) {
  if (response.status != status_of(Code::kUnknown)) return false;
  const Result<Json> body = parse_json(response.body);
  return body && Arguments(*body).text("code") == to_text(Code::kUnknown);
}

bool is_single_commit(const Request& request) {
  return command_of<WriteCommand>(request) != nullptr ||
         command_of<UpdateCommand>(request) != nullptr;
}

bool needs_journal(const Request& request) {
  return command_of<EphemeralCommand>(request) == nullptr &&
         command_of<RealtimeCommand>(request) == nullptr;
}

StableWriter journal_writer(const std::string& scope, const std::string& fingerprint) {
  return {AgentId(fmt::format("{}-{}", kClientPrefix, scope)),
          Prng(hash128(fingerprint).low).id<Incarnation>()};
}

Response RequestJournal::run_once(const Request& request, const std::function<Response()>& run) {
  if (const Status loaded = load(); !loaded) return not_started(loaded.error());
  if (key_reused_)
    return error_response(kKeyReusedStatus,
                          "this Idempotency-Key was already used for a different request");
  if (is_single_commit(request)) {
    if (last_write_) return repeat_last_write(request);
    write_from(writer_.process, Seq(1), true);
    Response response = run();
    return was_overtaken(response, Seq(1)) ? repeat_last_write(request) : std::move(response);
  }
  if (last_note_) {
    const Result<std::string> note = read_last_note();
    if (!note) return not_started(note.error());
    if (*note != kMayRetryNote) return response_in(*note);
  } else if (last_write_) {
    return interrupted_earlier();
  }
  return run_with_notes(request, run);
}

Response RequestJournal::use_up_key() {
  Status done = load();
  if (done && !key_reused_ && !last_note_) done = to_status(add_note(note_of(ok_response())));
  return done ? ok_response() : not_started(done.error());
}

// A delta also reports how far each incarnation of its reader has written.
Status RequestJournal::load() {
  RequestClient& client = executor_.client();
  const auto delta =
      client.delta(client.known(), kRequestNoteKey, true, executor_.options().timeout_millis);
  swarm_exists_ = delta.has_value();
  if (!delta)
    return delta.error().code == Code::kNotFound ? Status() : std::unexpected(delta.error());
  for (const OwnThrough& line : writer_.stored) {
    if (line.incarnation == writer_.process) {
      last_write_ = line.seq;
    } else if (line.incarnation == note_incarnation()) {
      last_note_ = line.seq;
    } else {
      key_reused_ = true;
    }
  }
  return {};
}

// True if the request failed before it wrote, while an attempt at another node did write. The
// failure may be due to that write.
bool RequestJournal::was_overtaken(const Response& response, Seq first) {
  const bool refused = response.status >= 400 && response.status < 500;
  return refused && writer_.seq == first && load() && last_write_ >= first;
}

// The last write decided the request. The reads that led to it are skipped: they would now see its
// effect, and could fail.
Response RequestJournal::repeat_last_write(Request request) {
  if (command_of<UpdateCommand>(request) != nullptr) {
    WriteCommand placeholder;
    placeholder.entries.push_back({Key(kRequestNoteKey), {}, DeleteOp{}, {}});
    request.command = std::move(placeholder);
  }
  write_from(writer_.process, last_write_, true);
  executor_.client().write_under(FenceToken(request.arguments.natural("token")));
  const TaskAttempt outer = executor_.client().work_for(request.attempt.value_or(TaskAttempt()));
  Result<Reply> reply = executor_.run_command(request);
  executor_.client().work_for(outer);
  return reply ? as_replay(reply_response(*std::move(reply))) : error_response(reply.error());
}

Response RequestJournal::run_with_notes(const Request& request,
                                        const std::function<Response()>& run) {
  // A note would create the swarm.
  const bool marked = swarm_exists_ && (last_note_ || !is_traceable(request));
  if (marked) {
    // Of two attempts that get here at the same time, only one finds its own note stored.
    const std::string own = fmt::format("{} {}", kStartedNote, to_hex(random_seed()));
    const Result<std::string> stored = add_note(own);
    if (!stored) return not_started(stored.error());
    if (*stored != own) return interrupted_earlier();
  }
  const Seq first = last_write_.next();
  write_from(writer_.process, first, false);
  Response response = run();
  if (was_overtaken(response, first)) return interrupted_earlier();
  const bool wrote = writer_.seq != first;
  const bool left_traces = marked || wrote;
  // Only the wait failed. A second purge would erase the values written since the first.
  if (wrote && request.operation->erases_history && invites_retry(response))
    return error_response({Code::kTimeout,
                           "the key is purged, but the wait was interrupted; its bytes may still "
                           "be in the store's files"});

  if (response.status == status_of(Code::kTimeout)) return response;
  // The request may have created or deleted the swarm.
  if (!swarm_exists_ || request.operation->effect == Effect::kAdmin) (void)load();
  if (!swarm_exists_) return response;
  // If a note fails, the response is still right. Only a later retry loses by it.
  if (!invites_retry(response)) {
    (void)add_note(note_of(response));
  } else if (left_traces) {
    (void)add_note(std::string(kMayRetryNote));
  }
  return response;
}

// A repeated write is answered with the stored outcome, whatever it holds.
Result<std::string> RequestJournal::read_last_note() {
  return submit_note(last_note_, DeleteOp{});
}

Result<std::string> RequestJournal::add_note(std::string text) {
  auto stored = submit_note(last_note_.next(), PutOp{ContentType::kText, std::move(text)});
  if (stored) last_note_ = last_note_.next();
  return stored;
}

Result<std::string> RequestJournal::submit_note(Seq seq, Op op) {
  write_from(note_incarnation(), seq, false);
  Result<Outcome> outcome = executor_.client().write(
      {Entry{Key(kRequestNoteKey), {}, std::move(op), {}}}, executor_.options().timeout_millis);
  if (!outcome) return std::unexpected(outcome.error());
  if (outcome->code != Code::kCommitted) return failed(outcome->code, std::move(outcome->text));
  return std::move(outcome->text);
}

void RequestJournal::write_from(Incarnation incarnation, Seq seq, bool keeps_outcomes) {
  writer_.incarnation = incarnation;
  writer_.seq = seq;
  writer_.keeps_outcomes = keeps_outcomes;
}

Incarnation RequestJournal::note_incarnation() const {
  return Prng(writer_.process.value()).id<Incarnation>();
}

}  // namespace waggle::gateway::http
