#pragma once

// Stores which keys have changed since the application's handler last finished with them. A key is
// stored no later than its change, so a crash may repeat a change but never skips one. The values
// are those of the replica, so several changes of a key become one.

#include <map>

#include "agent/following/follower.h"

namespace waggle::agent_core {

class ChangeBacklog final : public Service, DeliveryFilter {
 public:
  ChangeBacklog(Step& step, const Follower& follower);

  bool filter(Delivery& delivery) override;
  bool on_command(const Command& command) override;

 private:
  void add(const Key& key, Revision version);
  void restart_with_clear(Revision at);
  [[nodiscard]] ReadDone oldest(RequestId request);

  Step& step_;
  const Follower& follower_;
  std::map<Key, Revision> versions_;  // the empty key is a clear, which precedes the others
};

}  // namespace waggle::agent_core
