#pragma once

// Keeps replies causal. A reply can overtake the commits that preceded it, because they travel on
// another socket or wait for pacing. A reply that names a revision is therefore processed only once
// the replica has reached it. To every other component this looks like a delay in the network.

#include <array>
#include <cstdint>
#include <deque>
#include <functional>

#include "agent/following/follower.h"
#include "agent/step.h"

namespace waggle::agent_core {

class Replies final : public Component {
 public:
  // Replies keep their order within a lane, and never wait for another lane.
  enum class Lane : std::uint8_t { kWrites, kClaims, kRounds, kClaimRecords, kWaits };

  Replies(Step& step, Follower& follower) : step_(step), follower_(follower) {}

  // Calls `process` with the input, now or once the replica has reached the revision. `bytes`
  // is the size of the values in the input. For `changes`, see Follower::reach().
  template <typename Input, typename Process>
  void after(Lane lane, Revision revision, const Input& input, Process process,
             std::size_t bytes = 0, std::size_t changes = 0) {
    if (waiting(lane).empty() && follower_.reached(revision)) return process(input);
    hold(lane, revision, [input, process] { process(input); }, bytes, changes);
  }
  // Processes the replies that are due, and returns whether there were any. The Agent calls this
  // between events, because a reply may end the session.
  bool release();

  void on_session_lost() override;
  void on_rolled_back(Revision /*head*/) override { forget_record_revisions(); }
  void on_epoch_changed(const std::vector<OwnThrough>& /*applied*/) override {
    forget_record_revisions();
  }

 private:
  struct Held {
    Revision revision;
    std::function<void()> process;
    std::size_t bytes = 0;
  };

  [[nodiscard]] std::deque<Held>& waiting(Lane lane) {
    return lanes_[static_cast<std::size_t>(lane)];
  }
  void hold(Lane lane, Revision revision, std::function<void()> process, std::size_t bytes,
            std::size_t changes);
  void forget_record_revisions();

  Step& step_;
  Follower& follower_;
  std::array<std::deque<Held>, 5> lanes_;
  std::size_t held_bytes_ = 0;
};

}  // namespace waggle::agent_core
