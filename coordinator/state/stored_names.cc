#include "coordinator/state/stored_names.h"

#include "base/bytes.h"
#include "protocol/row.h"

namespace waggle::coord {

void StoredNames::restore() {
  for (const AuxRow& row : rows_.restore(table_)) {
    ByteReader in("stored name", row.value);
    notes_[row.key] = {in.signed_number(), in.number()};
  }
}

const StoredNames::Note* StoredNames::find(std::string_view name) const {
  const auto found = notes_.find(hashed_row_key(name));
  return found == notes_.end() ? nullptr : &found->second;
}

void StoredNames::put(std::string_view name, Note note) {
  ByteWriter out;
  out.signed_number(note.wall_millis);
  out.number(note.number);
  const auto entry = notes_.insert_or_assign(hashed_row_key(name), note).first;
  rows_.put(table_, entry->first, std::string(out.view()));
}

bool StoredNames::erase(std::string_view name) {
  const auto entry = notes_.extract(hashed_row_key(name));
  if (entry) rows_.erase(table_, entry.key());
  return !entry.empty();
}

void StoredNames::erase_if(const std::function<bool(const Note&)>& selected) {
  std::erase_if(notes_, [&](const auto& entry) {
    if (!selected(entry.second)) return false;
    rows_.erase(table_, entry.first);
    return true;
  });
}

}  // namespace waggle::coord
