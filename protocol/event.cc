#include "protocol/event.h"

#include <algorithm>

#include "protocol/all_calls.h"
#include "protocol/all_sends.h"

namespace waggle {

template class OpenVariant<CommandFamily>;
template class OpenVariant<DeliveryFamily>;
template class OpenVariant<SendFamily>;

bool is_durable_write(const Command& command) {
  if (const auto* call = get_if<TreeCommand>(&command)) return call->is_edit;
  return is_one_of<WriteCommand, UpdateCommand>(command);
}

RequestId request_of(const Command& command) {
  return visit_alternative(RequestOf{}, command);
}

RequestId request_of(const Delivery& delivery) {
  return visit_alternative(RequestOf{}, delivery);
}

void set_request(Command& command, RequestId request) {
  visit_alternative(
      [&](auto& one) {
        if constexpr (requires { one.request; }) one.request = request;
      },
      command);
}

void set_attempt(Command& command, const TaskAttempt& attempt) {
  if (!attempt) return;
  if (auto* wait = get_if<AwaitCommand>(&command); wait != nullptr && wait->query.trees)
    wait->query.enclosing = attempt.token;
  visit_alternative(
      [&](auto& one) {
        if constexpr (requires { one.attempt.task; })
          if (!one.attempt) one.attempt = attempt;
      },
      command);
}

void set_caller(Command& command, CallerId caller) {
  if (auto* read = get_if<ReadCommand>(&command)) read->caller = caller;
  if (auto* write = get_if<WriteCommand>(&command)) write->caller = caller;
  if (auto* update = get_if<UpdateCommand>(&command)) update->caller = caller;
}

ReceivedCommand received(const StateChanged& changed) {
  ReceivedCommand command;
  command.items.reserve(changed.changes.size());
  for (const Change& change : changed.changes) {
    // In a partial replica, `to` is only the cursor of the slowest subscription.
    const Cursor at{changed.to.epoch, std::max(changed.to.revision, change.record->version)};
    command.items.push_back({change.key, at, !change.record->live(), change.record});
  }
  return command;
}

std::string_view to_text(Link link) {
  switch (link) {
    case Link::kJoining:
      return "joining";
    case Link::kAttached:
      return "attached";
    case Link::kLost:
      return "lost";
    case Link::kBehind:
      return "behind";
    case Link::kEnded:
      return "ended";
  }
  return "unrecognised";
}

}  // namespace waggle
