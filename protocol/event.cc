#include "protocol/event.h"

#include <algorithm>

namespace waggle {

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
