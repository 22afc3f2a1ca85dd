#pragma once

// Who writes, and what they had seen when they wrote, translated to the present epoch: all that is
// asked when a write is told apart from a concurrent one. Offline work is a late write with an old
// context, so the same three questions serve for it.

#include <vector>

#include "base/hlc.h"
#include "base/ids.h"
#include "crdt/dot.h"

namespace waggle {

struct OwnThrough {
  Incarnation incarnation;
  Seq seq;
  friend bool operator==(const OwnThrough&, const OwnThrough&) = default;
};

struct Author {
  AgentId agent;
  Incarnation incarnation;
  Seq seq;
  Hlc hlc;
  Revision seen;
  std::vector<OwnThrough> own_through;
  bool appends = false;  // its edit goes to the end of what it had seen, whatever the position says
  AgentId client = {};   // set if a client writes under the plain name of its agent

  // The id of the session that sent the write. Reserves and sequence numbers belong to it.
  [[nodiscard]] const AgentId& sender() const { return client.empty() ? agent : client; }
  // True iff the writer knew of that mutation when it wrote: it is its own, and was in its view.
  [[nodiscard]] bool own(const Writer& writer) const;
  // True if that is an earlier mutation of this writer. The context lists own writes only up to a
  // patch whose result the application has not received, so own() may be false for it.
  [[nodiscard]] bool wrote(const Writer& writer) const;
  // True iff the writer knew of that addition.
  [[nodiscard]] bool seen_dot(const Dot& dot) const;
  [[nodiscard]] bool seen_all(const Dots& dots) const;
  [[nodiscard]] Writer writer() const { return {agent, incarnation, seq}; }
};

// Takes away the dots that the author had seen. True iff there were any.
bool drop_seen(Dots& dots, const Author& author);

}  // namespace waggle
