#pragma once

// Ready tasks in the order in which they are handed out. A search by glob resumes where the last
// search for that glob stopped, so draining a queue does not pass the same tasks again and again.

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace waggle {

class ReadyTasks {
 public:
  struct Place {
    std::int64_t priority_downwards = 0;
    Revision added;
    std::string id;
    friend auto operator<=>(const Place&, const Place&) = default;
  };

  void insert(const Place& place);
  void erase(const Place& place) { places_.erase(place); }
  [[nodiscard]] const std::set<Place>& places() const { return places_; }

  // The first task whose id matches, or null.
  [[nodiscard]] const Place* first_match(std::string_view glob);
  // How many tasks all searches together have skipped.
  [[nodiscard]] std::uint64_t skipped() const { return skipped_; }

 private:
  // Every matching task before `resume_at` is in `arrivals`, which may also hold erased ones.
  struct Search {
    Place resume_at;
    std::set<Place> arrivals;
    std::uint64_t last_used = 0;
  };

  [[nodiscard]] Search& remember(std::string_view glob);

  std::set<Place> places_;
  std::map<std::string, Search, std::less<>> searches_;
  std::uint64_t uses_ = 0;
  std::uint64_t skipped_ = 0;
};

}  // namespace waggle
