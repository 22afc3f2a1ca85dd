#pragma once

// A set of names in a side table, each with a number and a timestamp. Only their hashes are kept.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "coordinator/state/ledger.h"

namespace waggle::coord {

class StoredNames {
 public:
  struct Note {
    std::int64_t wall_millis;
    std::uint64_t number = 0;
    Instant at = Instant::never();  // not stored, so a restored note has none

    friend void layout(Fields& fields, Note& note) {
      fields.signed_number(note.wall_millis);
      fields.number(note.number);
    }
  };

  StoredNames(SideTables& tables, AuxTable table) : tables_(tables), table_(table) {}

  void restore();
  // For a table that has been erased.
  void forget_all() { notes_.clear(); }
  [[nodiscard]] std::size_t size() const { return notes_.size(); }
  [[nodiscard]] const std::map<std::string, Note>& by_hash() const { return notes_; }
  // Null if the name is absent.
  [[nodiscard]] const Note* find(std::string_view name) const;
  void put(std::string_view name, Note note);
  bool erase(std::string_view name);
  void erase_if(const std::function<bool(const Note&)>& selected);

 private:
  SideTables& tables_;
  const AuxTable table_;
  std::map<std::string, Note> notes_;  // by row key
};

}  // namespace waggle::coord
