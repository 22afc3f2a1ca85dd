#include "protocol/bound_cursor.h"

#include <algorithm>

#include "protocol/messages/session.h"

namespace waggle {
namespace {

// It is its own inverse. The complement lets the view 0, of all keys, change the epoch too.
Epoch combine_with_view(Epoch epoch, const Welcome& reader) {
  return Epoch(epoch.value() ^ ~reader.view);
}

}  // namespace

Cursor bind_to_rules(const Cursor& cursor, const Welcome& reader) {
  if (reader.view == 0 && !reader.private_keys) return cursor;
  return {combine_with_view(cursor.epoch, reader), cursor.revision};
}

Cursor unbind_from_rules(const Cursor& cursor, const Welcome& reader) {
  const Epoch epoch = combine_with_view(cursor.epoch, reader);
  const bool is_known =
      epoch == reader.epoch || std::ranges::count(reader.lineage, epoch, &EpochEnd::epoch) > 0;
  return is_known ? Cursor{epoch, cursor.revision} : cursor;
}

}  // namespace waggle
