#pragma once

// The trees that an agent's application has used, indexed over the agent's view, and its edits that
// are waiting for an outcome.

#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "agent/reading/view.h"
#include "features/tree/index.h"

namespace waggle {

class TreeViews {
 public:
  // Builds the index on first use, and afterwards rereads only the keys that were invalidated.
  [[nodiscard]] const tree::Index& refresh(const std::string& name, const agent_core::View& view);
  // The key's view has changed, or will change when the replica reaches `at`.
  void invalidate(const Key& key, Revision at = {});
  void invalidate_all();

  // An edit may consist of several writes, but is reported as queued and as settled only once.
  void begin_edit(RequestId request, std::size_t writes, Outcome initial);
  // These return false if the delivery is to be withheld.
  [[nodiscard]] bool on_queued(RequestId request);
  [[nodiscard]] bool on_settled(WriteSettled& settled);

 private:
  struct Edit {
    std::size_t unqueued = 0;
    std::size_t unsettled = 0;
    Outcome outcome;
  };

  std::map<std::string, tree::Index, std::less<>> indexes_;
  std::multimap<Revision, Key> stale_;  // by the revision at which to reread the key
  std::map<RequestId, Edit> edits_;
};

}  // namespace waggle
