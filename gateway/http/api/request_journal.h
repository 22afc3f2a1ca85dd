#pragma once

// Runs a request at most once, by what the coordinator's store remembers of earlier attempts. That
// survives a restart or a takeover, and is shared by the nodes of a cluster, unlike the
// ResponseCache.
//
// The idempotency key determines the client's id, and the request its incarnations. A request that
// is a single commit needs nothing else: a retry gets the stored outcome. Any other request leaves
// its response as a note (protocol/writes/request_note.h). If a crash comes between its effect and
// that note, a retry is answered `unknown`.

#include <functional>
#include <string>

#include "gateway/http/api/stable_writer.h"
#include "gateway/http/transport/message.h"
#include "ops/executor/client_executor.h"

namespace waggle::gateway::http {

inline constexpr int kKeyReusedStatus = 422;

[[nodiscard]] bool is_result_unknown(const Response& response);
[[nodiscard]] bool is_single_commit(const Request& request);
// False for requests whose effect a restart erases anyway.
[[nodiscard]] bool needs_journal(const Request& request);
// `scope` identifies the key and `fingerprint` the request; they have 16 and 32 hex digits.
[[nodiscard]] StableWriter journal_writer(const std::string& scope, const std::string& fingerprint);

class RequestJournal {
 public:
  // The executor's client must use a port with this writer. Borrows both.
  RequestJournal(ClientExecutor& executor, StableWriter& writer)
      : executor_(executor), writer_(writer) {}

  // Calls `run` unless an earlier attempt may have taken effect.
  [[nodiscard]] Response run_once(const Request& request, const std::function<Response()>& run);
  // Uses up the key unless a request has, so that one which arrives later is refused.
  [[nodiscard]] Response use_up_key();

 private:
  [[nodiscard]] Status load();
  [[nodiscard]] bool was_overtaken(const Response& response, Seq first);
  [[nodiscard]] Response repeat_last_write(Request request);
  [[nodiscard]] Response run_with_notes(const Request& request,
                                        const std::function<Response()>& run);
  [[nodiscard]] Result<std::string> read_last_note();
  // Returns what is stored in its place, which may be the note of a concurrent attempt.
  [[nodiscard]] Result<std::string> add_note(std::string text);
  [[nodiscard]] Result<std::string> submit_note(Seq seq, Op op);
  void write_from(Incarnation incarnation, Seq seq, bool keeps_outcomes);
  [[nodiscard]] Incarnation note_incarnation() const;

  ClientExecutor& executor_;
  StableWriter& writer_;
  bool swarm_exists_ = false;
  bool key_reused_ = false;  // for a different request
  Seq last_write_;
  Seq last_note_;
};

}  // namespace waggle::gateway::http
