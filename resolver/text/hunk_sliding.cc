#include "resolver/text/hunk_sliding.h"

#include <cstddef>
#include <cstdint>
#include <vector>

#include "resolver/text/text_diff.h"

namespace waggle {
namespace {

using ChangedUnits = std::vector<std::uint8_t>;  // 1 for each unit without a partner

// Moves the hunks of one text. Gap n is the place after n matched units, in either text.
class HunkSlider {
 public:
  HunkSlider(const UnitNumbers& units, ChangedUnits& changed, const ChangedUnits& other)
      : units_(units), changed_(changed), other_has_hunk_(other.size() + 1) {
    std::size_t gap = 0;
    for (const std::uint8_t unmatched : other) {
      if (unmatched != 0) {
        other_has_hunk_[gap] = 1;
      } else {
        ++gap;
      }
    }
  }

  void run() {
    while (end_ < units_.size() && within_budget()) {
      if (changed_[end_] != 0) {
        begin_ = end_;
        absorb_neighbours();
        place_hunk();
      } else {
        ++end_;
        ++gap_;
      }
    }
  }

 private:
  static constexpr std::size_t kMovesPerUnit = 16;

  [[nodiscard]] bool within_budget() const { return moves_ < kMovesPerUnit * units_.size(); }

  void place_hunk() {
    std::size_t length = 0;
    std::size_t first_gap = gap_;
    // A hunk that absorbed another may be able to move further.
    while (length != end_ - begin_) {
      if (!within_budget()) return;
      length = end_ - begin_;
      while (begin_ > 0 && units_[begin_ - 1] == units_[end_ - 1]) move_up();
      first_gap = gap_;
      while (end_ < units_.size() && units_[begin_] == units_[end_]) move_down();
    }
    std::size_t target = gap_;
    while (target > first_gap && other_has_hunk_[target] == 0) --target;
    if (other_has_hunk_[target] == 0) return;
    while (gap_ > target) move_up();
  }

  void move_up() {
    changed_[--begin_] = 1;
    changed_[--end_] = 0;
    --gap_;
    ++moves_;
    absorb_neighbours();
  }

  void move_down() {
    changed_[begin_++] = 0;
    changed_[end_++] = 1;
    ++gap_;
    ++moves_;
    absorb_neighbours();
  }

  void absorb_neighbours() {
    for (; begin_ > 0 && changed_[begin_ - 1] != 0; ++moves_) --begin_;
    while (end_ < units_.size() && changed_[end_] != 0) ++end_;
  }

  const UnitNumbers& units_;
  ChangedUnits& changed_;
  std::vector<std::uint8_t> other_has_hunk_;  // by gap
  // The current hunk is [begin_, end_), in gap `gap_`.
  std::size_t begin_ = 0;
  std::size_t end_ = 0;
  std::size_t gap_ = 0;
  std::size_t moves_ = 0;
};

}  // namespace

void slide_hunks(const UnitNumbers& from, const UnitNumbers& to, UnitNumbers& partners) {
  ChangedUnits removed(from.size(), 1);
  ChangedUnits added(to.size(), 1);
  for (std::size_t i = 0; i < from.size(); ++i)
    if (partners[i] != kUnmatched) removed[i] = added[partners[i]] = 0;

  HunkSlider(from, removed, added).run();
  HunkSlider(to, added, removed).run();

  std::uint32_t next = 0;
  for (std::size_t i = 0; i < from.size(); ++i) {
    while (next < to.size() && added[next] != 0) ++next;
    partners[i] = removed[i] != 0 ? kUnmatched : next++;
  }
}

}  // namespace waggle
