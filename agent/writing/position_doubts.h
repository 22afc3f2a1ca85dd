#pragma once

// The keys in which the application's next positions may or may not count on one of its earlier
// edits. That edit was refused, or it waits for its condition and is therefore not in the view. The
// doubt lasts until the application receives the key again.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/following/follower.h"
#include "agent/reading/received_versions.h"
#include "agent/step.h"
#include "agent/writing/common_prefix.h"
#include "agent/writing/outbox.h"

namespace waggle::agent_core {

// Makes a context say that its writer knew neither this own write nor the later ones.
void exclude_own_writes(const OwnThrough& from, std::vector<OwnThrough>& own_through);

class PositionDoubts {
 public:
  PositionDoubts(const Step& step, const Follower& follower, const Outbox& outbox)
      : step_(step), follower_(follower), outbox_(outbox) {}

  // What the application of an earlier process had received is unknown.
  void start();
  // Beyond `prefix`, the key differs because of writes that were refused at `since`.
  void add(const Key& key, Revision since, const CommonPrefix& prefix);
  void on_reception(const Key& key, Reception reception, Revision at,
                    const std::vector<std::string>& field);
  // Fails for a new write whose positions are in doubt, unless its context can say what they mean.
  [[nodiscard]] Status check(Mutation& mutation);
  // Drops the oldest doubts that exceed the limits of bytes and age.
  void enforce_limits();

 private:
  struct Doubt {
    Revision since;
    CommonPrefix prefix;
    CommonPrefix lifted;                // applies again if the receptions are taken back
    std::uint64_t receptions = 0;       // since the doubt last grew
    std::optional<Revision> withheld;   // a read that was taken back, and may still be completed
    std::optional<OwnThrough> omitted;  // the last read lacked it, and no write has followed
    Instant made;
    std::uint64_t order = 0;
    std::size_t bytes = 0;
  };
  using Doubts = std::map<Key, Doubt>;
  // The position-moving writes of a key, from the first that the view leaves out.
  struct Hidden {
    void add(const Pending& write, const Entry& entry);
    void clear() { *this = {}; }

    std::vector<OwnThrough> writes;  // the first of each incarnation that is left out
    bool any_shown = false;
    CommonPrefix prefix;
  };

  [[nodiscard]] const Hidden& hidden_writes(const Key& key) const;
  void add_hidden(const Key& key, bool was_read);
  [[nodiscard]] bool exclude_omitted(const Doubt& doubt, Mutation& mutation) const;
  void count_bytes(Doubts::value_type& doubt);

  const Step& step_;
  const Follower& follower_;
  const Outbox& outbox_;
  Doubts doubts_;
  std::map<std::uint64_t, Doubts::iterator> by_age_;
  std::uint64_t last_order_ = 0;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::agent_core
