#pragma once

// A set of names in deferred rows, each with a number and a timestamp. Only their hashes are kept.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "coordinator/state/deferred_rows.h"

namespace waggle::coord {

class StoredNames {
 public:
  struct Note {
    std::int64_t wall_millis;
    std::uint64_t number = 0;
    Instant at = Instant::never();  // not stored, so a restored note has none
  };

  StoredNames(DeferredRows& rows, AuxTable table) : rows_(rows), table_(table) {}

  void restore();
  [[nodiscard]] std::size_t size() const { return notes_.size(); }
  [[nodiscard]] const std::map<std::string, Note>& by_hash() const { return notes_; }
  // Null if the name is absent.
  [[nodiscard]] const Note* find(std::string_view name) const;
  void put(std::string_view name, Note note);
  bool erase(std::string_view name);
  void erase_if(const std::function<bool(const Note&)>& selected);

 private:
  DeferredRows& rows_;
  const AuxTable table_;
  std::map<std::string, Note> notes_;  // by row key
};

}  // namespace waggle::coord
