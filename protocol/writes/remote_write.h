#pragma once

// The application of an HTTP member outlives its agent, so it numbers its writes itself. The
// coordinator applies each number of an outbox once, whichever agent sends it.

#include "base/fields.h"
#include "base/ids.h"

namespace waggle {

struct RemoteWrite {
  Incarnation outbox{};  // 0: the write has no such number
  Seq number{};
  Seq confirmed{};  // the application has the outcomes up to here
  Seq after{};      // the write is refused unless that one has committed
  // The outbox is the write's author: it has seen the outbox's earlier writes, and no other own
  // ones.
  bool is_author = false;
  bool stored = false;  // the outbox outlives its process

  explicit operator bool() const { return static_cast<bool>(outbox); }
  friend bool operator==(const RemoteWrite&, const RemoteWrite&) = default;
  friend void layout(Fields& fields, RemoteWrite& write) {
    fields.fixed(write.outbox);
    fields.number(write.number);
    fields.number(write.confirmed);
    fields.number(write.after);
    fields.flags({&write.is_author, &write.stored});
  }
};

}  // namespace waggle
