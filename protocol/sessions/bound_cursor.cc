#include "protocol/sessions/bound_cursor.h"

#include <algorithm>
#include <cstdint>

#include "protocol/messages/session.h"

namespace waggle {
namespace {

// It is its own inverse. The complement lets the view 0, of all keys, change the epoch too.
Epoch combine_with_view(Epoch epoch, std::uint64_t view) {
  return Epoch(epoch.value() ^ ~view);
}

}  // namespace

Cursor bind_to_rules(const Cursor& cursor, const Welcome& reader) {
  if (reader.view == 0 && !reader.private_keys && !reader.other_view_through) return cursor;
  return {combine_with_view(cursor.epoch, reader.view), cursor.revision};
}

Cursor unbind_from_rules(const Cursor& cursor, const Welcome& reader) {
  const Epoch epoch = combine_with_view(cursor.epoch, reader.view);
  const bool is_known =
      epoch == reader.epoch || std::ranges::count(reader.lineage, epoch, &EpochEnd::epoch) > 0;
  return is_known ? Cursor{epoch, cursor.revision} : cursor;
}

Cursor bind_if_older_than_rules(const Cursor& cursor, const Welcome& reader) {
  if (!cursor.revision ||
      cursor.revision > std::max(reader.public_through, reader.other_view_through))
    return cursor;
  constexpr std::uint64_t kUnknownView = 2;
  return {combine_with_view(cursor.epoch, kUnknownView), cursor.revision};
}

}  // namespace waggle
