#pragma once

// Runs tree calls on an agent's view, and keeps the tree indexes current.

#include "agent/following/follower.h"
#include "agent/reading/reader.h"
#include "agent/reading/view.h"
#include "agent/tree/tree_views.h"
#include "agent/writing/write_client.h"
#include "protocol/calls/tree.h"

namespace waggle::agent_core {

class TreeService final : public Service, private DeliveryFilter {
 public:
  TreeService(Step& step, const SessionLink& link, const Follower& follower, const View& view,
              ReceivedVersions& received, Reader& reader, WriteClient& writes)
      : step_(step),
        link_(link),
        follower_(follower),
        view_(view),
        received_(received),
        reader_(reader),
        writes_(writes) {}

  bool on_command(const Command& command) override;

 private:
  void run(const TreeCommand& command);
  [[nodiscard]] Status read(const TreeCommand& command);
  [[nodiscard]] Status edit(const TreeCommand& command);
  void queue(const TreeCommand& command, std::vector<Entry> entries);
  void note_received(const std::string& name, const std::string& node);
  [[nodiscard]] WriteOptions write_options(const tree::Call& call,
                                           const std::vector<Entry>& entries) const;
  bool filter(Delivery& delivery) override;

  Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  const View& view_;
  ReceivedVersions& received_;
  Reader& reader_;
  WriteClient& writes_;
  TreeViews trees_;
  tree::Position last_position_;  // see tree::Undecided
  bool in_use_ = false;
};

}  // namespace waggle::agent_core
