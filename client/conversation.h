#pragma once

// A client's conversation with a coordinator: one question at a time, asked until it is answered.
//
//   ask() --> hello, if there is no session --> the question --> what comes is shown to who asks
//               ^                                 ^                nothing for it: wait on
//               '-- the session is gone           '-- silence      send again, now or later
//                                                                  its answer: done
//
// What a question and its answer are is the asker's affair (client/request_client.cc); this
// knows only that both may be lost, late or doubled.
//
// Not thread-safe.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "client/message_port.h"
#include "client/transfer_options.h"
#include "protocol/messages/session.h"

namespace waggle {

class Conversation {
 public:
  // `hello`: as whom it speaks.
  Conversation(std::unique_ptr<MessagePort> port, Hello hello);
  ~Conversation();  // says goodbye
  Conversation(const Conversation&) = delete;
  Conversation& operator=(const Conversation&) = delete;

  // If the options say so, each progress of a transfer moves the deadline.
  void follow_transfers(TransferOptions options, Millis timeout);
  [[nodiscard]] bool measures_silence() const { return silence_max_.count > 0; }
  // Reports that a page has arrived, of a result that may take many.
  void note_page() const {
    if (on_progress_) on_progress_(0, 0);
  }

  // That long from now.
  [[nodiscard]] static Instant in(std::int64_t millis);

  // Says hello until it is let in. ask() does it by itself when the session is gone.
  [[nodiscard]] Status join(Instant deadline);

  // What a message means for the question that waits. After kQueued, it is not repeated for
  // `later_millis`, unless the connection breaks or is slow.
  enum class Heard : std::uint8_t {
    kNothing,
    kAnswer,
    kSendAgain,
    kSendLater,
    kJoinAgain,
    kQueued
  };
  using Take = std::function<Heard(const Message&)>;
  struct Asking {
    std::function<Message()> build;  // called for each sending, in the present session
    Take take;
    std::optional<RequestId> request;  // as an error names it; none: `take` reads errors itself
    bool for_others = false;           // it waits for what others do, not only for the line
    bool one_session = false;          // another session would not recognize a duplicate
    SessionId sent_in;                 // by send_ahead(); 0: not sent yet
    // Optional, for work that a new session starts again: the time that it may then take.
    std::function<std::int64_t()> millis_per_session;
    std::uint64_t sendings = 0;  // given to the port
    std::uint64_t answers = 0;   // to these; only of a write they are counted
    // In earlier sessions, and without an answer: may have been taken. Within a session answers
    // come in order, so its first one is to the first sending.
    std::uint64_t unheard = 0;
    std::int64_t later_millis = 0;  // with kSendLater: not before
    Error refused;                  // what was said of that
  };
  // An answer that says not now, but then. kNothing: it is no such answer to that request.
  [[nodiscard]] static Heard heard_later(const Message& message, Asking& asking);
  // Sends until `take` says kAnswer. Errors: no session in time; kTimeout, no answer in time;
  // kOverloaded when it may come back only after the deadline.
  [[nodiscard]] Status ask(Asking& asking, Instant deadline);
  [[nodiscard]] Error no_answer(std::string_view to) const;

  // A pipelined request: it is sent while earlier ones are unanswered, and asked after them.
  struct Ahead {
    Message request;
    Instant sent_at;
    SessionId sent_in = {};  // 0: it could not be sent
    MessagePtr answer = {};  // set if it arrives during another question
  };
  [[nodiscard]] std::shared_ptr<Ahead> send_ahead(Message request);

  // While `stop` says true, what waits ends with kUnavailable, "interrupted"; may be empty.
  // It is polled, unless it can become true only when `fd` is readable.
  void stop_when(std::function<bool()> stop, int fd = -1) {
    stop_ = std::move(stop);
    polls_stop_ = !port_->wake_on(fd) && stop_;
  }

  // If `stop` says true, tells the coordinator that the request no longer waits.
  void withdraw_if_stopped(RequestId request);
  // Why the coordinator has revoked the claim with this token, if it has said so. Does not wait.
  [[nodiscard]] std::optional<std::string> revocation(FenceToken token);

  [[nodiscard]] const Welcome& welcome() const { return welcome_; }  // the newest
  // The coordinator's wall clock minus this machine's, in milliseconds. Each join measures it.
  [[nodiscard]] std::int64_t clock_offset() const { return clock_offset_; }
  void set_clock_offset(std::int64_t millis) { clock_offset_ = millis; }
  [[nodiscard]] SessionId session() const { return session_; }
  // Of the coordinator, which hears this client no more.
  [[nodiscard]] const std::optional<Error>& ended() const { return ended_; }
  [[nodiscard]] std::string name() const { return port_->name(); }

 private:
  [[nodiscard]] Status repeat_until_answered(Asking& asking, Instant deadline);
  // True if bytes have moved slowly. It then extends the deadline, and reports the progress.
  [[nodiscard]] bool note_transfer(Instant& deadline);
  [[nodiscard]] Result<MessagePtr> next(Instant until);
  // Of what the port says: the coordinator there does not let this client in, which is its end.
  [[nodiscard]] bool shut_out(const Error& error);

  std::unique_ptr<MessagePort> port_;
  const Hello hello_;
  std::function<bool()> stop_;
  bool polls_stop_ = false;
  Millis silence_max_;  // 0: deadlines are fixed
  std::function<void(std::size_t, std::size_t)> on_progress_;
  bool progress_reported_ = false;

  Welcome welcome_;
  std::int64_t clock_offset_ = 0;
  SessionId session_;  // 0: hello has to be said
  std::optional<Error> ended_;
  std::vector<std::weak_ptr<Ahead>> ahead_;
  std::pair<FenceToken, std::string> revoked_;  // by the newest notice
  std::string outage_;  // why no cluster node serves the swarm; empty if none has said so
  Millis answer_took_;  // the last one
};

}  // namespace waggle
