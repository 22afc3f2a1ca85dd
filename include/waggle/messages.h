#pragma once
// Messages between agents; see docs/features/messages.md.
//
//   Mailbox mail(*agent);
//   auto sent = mail.send({.to = "bob", .body_json = R"("review src/parser")"});
//   auto replies = mail.receive({.wait = 1min, .reply_to = sent->id});

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <waggle/types.h>

namespace waggle {

class SwarmAgent;

// Give `to`, `all` or `capability`. With none of them, it goes to the sender of `reply_to`.
struct MessageDraft {
  std::string to = {};
  std::string body_json;
  bool all = false;                            // to all other members
  std::optional<std::string> capability = {};  // to the agents that have it
  std::string reply_to = {};                   // the id of the message that this answers
  std::chrono::milliseconds ttl{0};            // 0: it never expires
  std::string id = {};                         // empty: random. A repetition is delivered once
};
struct SentMessage {
  std::string id;
  std::uint64_t recipients = 0;
};
struct ReceiveOptions {
  std::chrono::milliseconds wait{0};
  std::string reply_to = {};  // only replies to this message
  std::uint32_t limit = 100;  // 1 to 1,000
  std::uint64_t after = 0;    // only messages with a later revision
};
struct ReceivedMessage {
  std::string id;
  std::string from;
  std::string body_json;
  std::string reply_to;
  bool broadcast = false;
  std::uint64_t revision = 0;
  std::int64_t sent_millis = 0;  // since 1970-01-01 UTC
  std::uint64_t deliveries = 0;  // since the coordinator started, including this one
  std::string sent_to = {};      // the instance that it was sent to, if that has left
};
// What is not set stays as it is.
struct ProfileChange {
  std::optional<std::string> role = {};
  std::optional<std::vector<std::string>> capabilities = {};
  std::optional<std::string> status = {};
};

// Thread-safe. The calls that return a ticket never wait, and work offline.
class Mailbox {
 public:
  // The agent must outlive this object.
  explicit Mailbox(SwarmAgent& agent) : agent_(agent) {}

  // Waits until the message is stored. Failures: kRejected if the recipient is unknown or its
  // mailbox is full; kTimeout if the message is still in the outbox.
  Expected<SentMessage> send(MessageDraft message,
                             std::chrono::milliseconds timeout = std::chrono::seconds(10));
  Expected<WriteTicket> post(const MessageDraft& message);
  // The oldest unacknowledged messages. Empty if none arrived in time.
  [[nodiscard]] Expected<std::vector<ReceivedMessage>> receive(const ReceiveOptions& options = {});
  // The write settles with kRejected if the mailbox does not know one of the ids.
  Expected<WriteTicket> acknowledge(std::vector<std::string> ids);
  Expected<WriteTicket> describe(const ProfileChange& change);

 private:
  SwarmAgent& agent_;
};

}  // namespace waggle
