#pragma once

// The contents of an agent's watches, as its application last saw them. After a reconnect the
// coordinator sends the full contents again, and this class reduces them to the difference.

#include <map>
#include <string>
#include <vector>

#include "base/time.h"
#include "features/presence/calls.h"
#include "features/presence/name_table.h"

namespace waggle::presence {

class WatchViews {
 public:
  // The coordinator has accepted the watch and will send its contents.
  void start(const WatchCall& call, Instant now, std::vector<WatchEvent>& out);
  void erase(const std::string& name) { views_.erase(name); }
  // Appends what the application must be told about an event from the coordinator.
  void apply(WatchEvent event, std::vector<WatchEvent>& out);
  void prefetch(const std::vector<WatchEvent>& events) const;
  // The calls that resume all watches in a new session.
  [[nodiscard]] std::vector<WatchCall> resumptions(Instant now) const;

 private:
  struct Seen {
    Sighting sighting;
    bool confirmed = false;  // sent since the watch was last started
  };
  struct View {
    WatchCall call;
    Instant started;
    NameTable<Seen> entities;

    void drop_unconfirmed(std::vector<WatchEvent>& out);
  };

  std::map<std::string, View> views_;
};

}  // namespace waggle::presence
