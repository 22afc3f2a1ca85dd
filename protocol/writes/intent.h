#pragma once

// What an agent stores with a queued write, so that it can make the write again if it is overtaken
// or an earlier one is refused. It is never sent.

#include <cstdint>
#include <string>

#include "crdt/rules/author.h"

namespace waggle {

struct Intent {
  // The patch that made the value. Empty for other writes, and for a sealed value, whose patch must
  // not reach the disk.
  std::string patch;
  bool follows_view = false;  // the patch applies to whatever value is current
  // The agent has replaced the write's condition with ExpectMine, because the write was computed
  // from a conditional one.
  bool condition_replaced = false;
  bool expected_unchanged = false;  // the replaced condition was ExpectUnchanged
  bool superseded = false;          // bound to be refused, and already written again
  // For an edit: own writes up to this one had left the view, but their outcomes were unknown.
  OwnThrough left_view = {};
  // For a patch: a hash of the parts that it replaces. 0: there was no document.
  std::uint64_t replaced = 0;
  // The number under which the application knows the write, if it has been given another.
  OwnThrough queued_as = {};
  friend bool operator==(const Intent&, const Intent&) = default;
};

}  // namespace waggle
