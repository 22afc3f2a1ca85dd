#include "coordinator/state/stored_names.h"

namespace waggle::coord {

void StoredNames::restore() {
  tables_.restore_bytes(table_, [this](const std::string& key, const std::string& row) {
    const Result<Note> note = decode_fields<Note>(row);
    notes_.emplace(key, note.value_or(Note()));  // its name may be a privacy marker
    return note.has_value();
  });
}

const StoredNames::Note* StoredNames::find(std::string_view name) const {
  const auto found = notes_.find(hashed_row_key(name));
  return found == notes_.end() ? nullptr : &found->second;
}

void StoredNames::put(std::string_view name, Note note) {
  const auto entry = notes_.insert_or_assign(hashed_row_key(name), note).first;
  tables_.put(table_, entry->first, encode_fields(note));
}

bool StoredNames::erase(std::string_view name) {
  const auto entry = notes_.extract(hashed_row_key(name));
  if (entry) tables_.erase(table_, entry.key());
  return !entry.empty();
}

void StoredNames::erase_if(const std::function<bool(const Note&)>& selected) {
  std::erase_if(notes_, [&](const auto& entry) {
    if (!selected(entry.second)) return false;
    tables_.erase(table_, entry.first);
    return true;
  });
}

}  // namespace waggle::coord
