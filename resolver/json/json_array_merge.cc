#include "resolver/json/json_array_merge.h"

#include <algorithm>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "resolver/text/text_units.h"

namespace waggle {
namespace {

// Stands for an item: equal items have equal ids, so that they are compared in one step.
using ItemId = std::uint32_t;
using ItemIds = std::span<const ItemId>;

// The canonical texts of an array's items, one behind the other.
class ItemTexts {
 public:
  explicit ItemTexts(const Json::Array& items) : starts_{0} {
    starts_.reserve(items.size() + 1);
    for (const Json& item : items) {
      text_ += to_json(item);
      starts_.push_back(static_cast<std::uint32_t>(text_.size()));
    }
  }
  [[nodiscard]] UnitText units() const { return {text_, starts_}; }

 private:
  std::string text_;
  std::vector<std::uint32_t> starts_;
};

struct ArrayIds {
  ArrayIds(const Json::Array& base_items, const Json::Array& our_items,
           const Json::Array& their_items) {
    const ItemTexts base_texts(base_items);
    const ItemTexts our_texts(our_items);
    const ItemTexts their_texts(their_items);
    UnitText base_units = base_texts.units();
    UnitText our_units = our_texts.units();
    UnitText their_units = their_texts.units();
    number_units({&base_units, &our_units, &their_units});
    base = base_units.numbers();
    ours = our_units.numbers();
    theirs = their_units.numbers();
  }
  std::vector<ItemId> base;
  std::vector<ItemId> ours;
  std::vector<ItemId> theirs;
};

constexpr std::size_t kAlone = SIZE_MAX;

// For each item of the base the index of the side's item that it became, ascending: a longest
// common subsequence, of several the one that takes the earliest items. Cost: the product of the
// lengths, without what is equal at the front and the end.
std::vector<std::size_t> matches_of(ItemIds base, ItemIds side) {
  std::vector<std::size_t> match(base.size(), kAlone);
  std::size_t front = 0;
  while (front < base.size() && front < side.size() && base[front] == side[front]) {
    match[front] = front;
    ++front;
  }
  std::size_t base_end = base.size();
  std::size_t side_end = side.size();
  while (base_end > front && side_end > front && base[base_end - 1] == side[side_end - 1])
    match[--base_end] = --side_end;

  // longest[i * width + j]: of what begins at base[front + i] and side[front + j].
  static_assert(kJsonArrayItemsMax <= UINT16_MAX);
  const std::size_t height = base_end - front;
  const std::size_t width = side_end - front + 1;
  std::vector<std::uint16_t> longest((height + 1) * width, 0);
  for (std::size_t i = height; i-- > 0;)
    for (std::size_t j = width - 1; j-- > 0;)
      longest[i * width + j] =
          base[front + i] == side[front + j]
              ? static_cast<std::uint16_t>(longest[(i + 1) * width + j + 1] + 1)
              : std::max(longest[(i + 1) * width + j], longest[i * width + j + 1]);
  for (std::size_t i = 0, j = 0; i < height && j + 1 < width;) {
    if (base[front + i] == side[front + j]) {
      match[front + i++] = front + j++;
    } else if (longest[(i + 1) * width + j] >= longest[i * width + j + 1]) {
      ++i;
    } else {
      ++j;
    }
  }
  return match;
}

// Where a piece begins or ends in each of the three.
struct Position {
  std::size_t base = 0;
  std::size_t ours = 0;
  std::size_t theirs = 0;
};

class ArrayMerge {
 public:
  ArrayMerge(const Json::Array& base, const Json::Array& ours, const Json::Array& theirs)
      : ours_(ours), theirs_(theirs), ids_(base, ours, theirs) {}

  // REQUIRES: the three arrays have the same length.
  [[nodiscard]] bool by_position() {
    for (std::size_t i = 0; i < ids_.base.size(); ++i)
      if (!take_piece({i, i, i}, {i + 1, i + 1, i + 1})) return false;
    return true;
  }

  [[nodiscard]] bool by_alignment() {
    const std::vector<std::size_t> our_match = matches_of(ids_.base, ids_.ours);
    const std::vector<std::size_t> their_match = matches_of(ids_.base, ids_.theirs);
    Position done;
    for (std::size_t i = 0; i < ids_.base.size(); ++i) {
      if (our_match[i] == kAlone || their_match[i] == kAlone) continue;
      const Position stable{i, our_match[i], their_match[i]};
      if (!take_piece(done, stable)) return false;
      append(ours_, ids_.ours, stable.ours, stable.ours + 1);
      done = {stable.base + 1, stable.ours + 1, stable.theirs + 1};
    }
    return take_piece(done, {ids_.base.size(), ids_.ours.size(), ids_.theirs.size()});
  }

  // True if an item occurs more often than the base and the additions of both sides explain, which
  // happens when each side has moved it to another place. With `removals`, also if it occurs more
  // often than one side's removal allows, which happens when the other side has moved it.
  [[nodiscard]] bool has_surplus_item(bool removals) const {
    using Counts = std::vector<std::size_t>;
    const auto count = [kinds = ids_.base.size() + ids_.ours.size() +
                                ids_.theirs.size()](ItemIds items) {
      Counts counts(kinds);
      for (const ItemId id : items) ++counts[id];
      return counts;
    };
    const Counts base = count(ids_.base);
    const Counts ours = count(ids_.ours);
    const Counts theirs = count(ids_.theirs);
    const Counts merged = count(merged_ids_);
    return std::ranges::any_of(merged_ids_, [&](ItemId id) {
      const auto [fewer, more] = std::minmax(ours[id], theirs[id]);
      return merged[id] + base[id] >
             (removals ? fewer : std::max(fewer, base[id])) + std::max(more, base[id]);
    });
  }

  [[nodiscard]] Json::Array take() { return std::move(merged_); }

 private:
  // Appends what stands between two positions. False: both sides changed it, differently.
  [[nodiscard]] bool take_piece(const Position& from, const Position& to) {
    const ItemIds base = ItemIds(ids_.base).subspan(from.base, to.base - from.base);
    const ItemIds ours = ItemIds(ids_.ours).subspan(from.ours, to.ours - from.ours);
    const ItemIds theirs = ItemIds(ids_.theirs).subspan(from.theirs, to.theirs - from.theirs);
    if (std::ranges::equal(theirs, base) || std::ranges::equal(ours, theirs)) {
      append(ours_, ids_.ours, from.ours, to.ours);
    } else if (std::ranges::equal(ours, base)) {
      append(theirs_, ids_.theirs, from.theirs, to.theirs);
    } else {
      return false;
    }
    return true;
  }
  void append(const Json::Array& items, ItemIds ids, std::size_t from, std::size_t to) {
    for (std::size_t i = from; i < to; ++i) {
      merged_.push_back(items[i]);
      merged_ids_.push_back(ids[i]);
    }
  }

  const Json::Array& ours_;  // of the caller, for the length of the call
  const Json::Array& theirs_;
  const ArrayIds ids_;
  Json::Array merged_;
  std::vector<ItemId> merged_ids_;
};

}  // namespace

std::optional<Json::Array> merge_json_arrays(const Json::Array& base, const Json::Array& ours,
                                             const Json::Array& theirs, std::size_t& cells,
                                             ArrayMatching matching) {
  const bool current = matching != ArrayMatching::kAlwaysAligned;
  const bool by_position = current && ours.size() == base.size() && theirs.size() == base.size();
  if (!by_position) {
    if (std::max({base.size(), ours.size(), theirs.size()}) > kJsonArrayItemsMax)
      return std::nullopt;
    const std::size_t needed = base.size() * (ours.size() + theirs.size());
    if (needed > cells) return std::nullopt;
    cells -= needed;
  }
  ArrayMerge merge(base, ours, theirs);
  if (!(by_position ? merge.by_position() : merge.by_alignment()) ||
      (current && merge.has_surplus_item(!by_position && matching == ArrayMatching::kCellsOrItems)))
    return std::nullopt;
  return merge.take();
}

Json::Array unite_json_arrays(const Json::Array& base, const Json::Array& ours,
                              const Json::Array& theirs) {
  const ArrayIds ids(base, ours, theirs);
  // Numbered without gaps.
  const std::size_t kinds = base.size() + ours.size() + theirs.size();
  std::vector<bool> began(kinds);
  std::vector<bool> they_hold(kinds);
  for (const ItemId id : ids.base) began[id] = true;
  for (const ItemId id : ids.theirs) they_hold[id] = true;
  std::vector<bool> known = began;  // what theirs can't add any more
  for (const ItemId id : ids.ours) known[id] = true;
  Json::Array united;
  united.reserve(ours.size());
  for (std::size_t i = 0; i < ours.size(); ++i)
    if (!began[ids.ours[i]] || they_hold[ids.ours[i]]) united.push_back(ours[i]);
  for (std::size_t i = 0; i < theirs.size(); ++i) {
    if (!known[ids.theirs[i]]) united.push_back(theirs[i]);
    known[ids.theirs[i]] = true;
  }
  return united;
}

}  // namespace waggle
