#include "ops/table/replies/descriptions.h"

namespace waggle::cli::replies {

std::string_view message_descriptions() {
  return R"(
Message: A message that has not been acknowledged
  message_id string: Message id
  from string: Agent that sent it
  body any: Its content
  reply_to? string: Id of the message that it answers
  broadcast? boolean: True if it was sent to several agents
  sent_to? string: The instance that it was sent to, if that has left
  deliveries? integer: How many receives have returned it since the coordinator started; 1 at first
  revision integer: Revision at which it arrived
  sent_at string: Timestamp of that commit
  expires_at? string: Timestamp at which it expires

MessagesReply: Messages, oldest first
  @reply messages message_receive
  messages Message[]: The messages; empty if none arrived in time
  more boolean: True if more of them match
  unread integer: Number of unacknowledged messages, including these

InboxReply: What awaits an agent
  @reply inbox inbox
  unread integer: Number of unacknowledged messages
  awaited_votes string[]: Ids of the open proposals that lack its vote

SendReply: The result of sending a message
  @reply settled message_send
  ...WriteReply
  message_id string: Message id
  recipients? integer: Number of mailboxes that it reached
)";
}

}  // namespace waggle::cli::replies
