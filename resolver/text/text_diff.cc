#include "resolver/text/text_diff.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>

#include "base/check.h"
#include "resolver/text/hunk_sliding.h"

namespace waggle {
namespace {

using Numbers = UnitNumbers;

constexpr std::ptrdiff_t kUnreached = std::numeric_limits<std::ptrdiff_t>::min() / 4;

// Units [from_begin, from_end) against [to_begin, to_end).
struct Box {
  std::ptrdiff_t from_begin, from_end, to_begin, to_end;
  bool anchored;  // its unique units were already looked for

  [[nodiscard]] std::ptrdiff_t width() const { return from_end - from_begin; }
  [[nodiscard]] std::ptrdiff_t height() const { return to_end - to_begin; }
};

struct Point {
  std::ptrdiff_t from, to;
};

// The furthest points that `depth` deletions and insertions reach, one for each diagonal k = x - y.
// x and y count from the corner of the box where the search began.
class Frontier {
 public:
  explicit Frontier(std::ptrdiff_t depth_max)
      : middle_(depth_max + 1), x_(static_cast<std::size_t>(2 * depth_max + 3)) {}

  void restart() { depth_ = -1; }
  void deepen() {
    ++depth_;
    at(-depth_ - 1) = kUnreached;
    at(depth_ + 1) = depth_ == 0 ? 0 : kUnreached;  // the 0 is where depth 0 comes from
  }
  [[nodiscard]] std::ptrdiff_t depth() const { return depth_; }
  [[nodiscard]] std::ptrdiff_t& at(std::ptrdiff_t diagonal) {
    return x_[static_cast<std::size_t>(middle_ + diagonal)];
  }
  // kUnreached also where this depth has no point.
  [[nodiscard]] std::ptrdiff_t reached(std::ptrdiff_t diagonal) const {
    const bool there = std::abs(diagonal) <= depth_ && ((diagonal ^ depth_) & 1) == 0;
    return there ? x_[static_cast<std::size_t>(middle_ + diagonal)] : kUnreached;
  }

 private:
  std::ptrdiff_t middle_;
  std::ptrdiff_t depth_ = -1;
  std::vector<std::ptrdiff_t> x_;
};

enum class Direction : std::uint8_t { kForward, kBackward };

class Aligner {
 public:
  Aligner(const Numbers& from, const Numbers& to, std::size_t kinds, const DiffBounds& bounds)
      : from_(from),
        to_(to),
        kinds_(kinds),
        bounds_(bounds),
        forward_(bounds.exact_depth),
        backward_(bounds.exact_depth),
        partner_(from.size(), kUnmatched) {}

  Numbers run() {
    boxes_.push_back({0, std::ssize(from_), 0, std::ssize(to_), false});
    while (!boxes_.empty()) {
      Box box = boxes_.back();
      boxes_.pop_back();
      match_ends(box);
      if (box.width() > 0 && box.height() > 0) split(box);
    }
    return std::move(partner_);
  }

 private:
  void match(std::ptrdiff_t from, std::ptrdiff_t to) {
    partner_[static_cast<std::size_t>(from)] = static_cast<std::uint32_t>(to);
  }
  [[nodiscard]] std::uint32_t from_at(std::ptrdiff_t i) const {
    return from_[static_cast<std::size_t>(i)];
  }
  [[nodiscard]] std::uint32_t to_at(std::ptrdiff_t i) const {
    return to_[static_cast<std::size_t>(i)];
  }

  void match_ends(Box& box) {
    while (box.width() > 0 && box.height() > 0 && from_at(box.from_begin) == to_at(box.to_begin))
      match(box.from_begin++, box.to_begin++);
    while (box.width() > 0 && box.height() > 0 &&
           from_at(box.from_end - 1) == to_at(box.to_end - 1))
      match(--box.from_end, --box.to_end);
  }

  // REQUIRES: both sides have units, and neither their first nor their last are equal; so the
  // distance is at least 2, and each part is smaller than the box.
  void split(Box box) {
    if (!used_up())
      if (const std::optional<Point> middle = find_middle(box)) return split_at(box, *middle);
    if (!box.anchored) {
      // Once for each part of the texts: again after every split would be quadratic.
      box.anchored = true;
      const std::vector<Point> anchors = find_anchors(box);
      if (!anchors.empty()) return split_at_anchors(box, anchors);
    }
    if (!used_up()) split_at(box, furthest(box));
  }

  void split_at(const Box& box, Point point) {
    boxes_.push_back({box.from_begin, point.from, box.to_begin, point.to, box.anchored});
    boxes_.push_back({point.from, box.from_end, point.to, box.to_end, box.anchored});
  }

  void split_at_anchors(const Box& box, const std::vector<Point>& anchors) {
    Box rest = box;
    for (const Point& anchor : anchors) {
      match(anchor.from, anchor.to);
      boxes_.push_back({rest.from_begin, anchor.from, rest.to_begin, anchor.to, rest.anchored});
      rest.from_begin = anchor.from + 1;
      rest.to_begin = anchor.to + 1;
    }
    boxes_.push_back(rest);
  }

  // A point on a shortest path through the box, about halfway; nothing beyond the bounds.
  std::optional<Point> find_middle(const Box& box) {
    forward_.restart();
    backward_.restart();
    do {
      if (const auto met = advance<Direction::kForward>(box, forward_, backward_)) return met;
      if (exhausted()) return std::nullopt;
      if (const auto met = advance<Direction::kBackward>(box, backward_, forward_)) return met;
    } while (!exhausted());
    return std::nullopt;
  }

  [[nodiscard]] bool spent() const { return steps_ >= bounds_.steps; }
  [[nodiscard]] bool used_up() const { return steps_ >= bounds_.steps_max; }
  [[nodiscard]] bool exhausted() const {
    return forward_.depth() >= (spent() ? bounds_.coarse_depth : bounds_.exact_depth);
  }

  // One deletion or insertion more on each diagonal, then along equal units as far as it goes. The
  // point where it meets the other frontier, if it does.
  template <Direction direction>
  std::optional<Point> advance(const Box& box, Frontier& own, const Frontier& other) {
    constexpr bool kForward = direction == Direction::kForward;
    const std::ptrdiff_t width = box.width();
    const std::ptrdiff_t height = box.height();
    own.deepen();
    const std::ptrdiff_t depth = own.depth();
    const std::ptrdiff_t low = std::max(-depth, -height + ((depth + height) & 1));
    const std::ptrdiff_t high = std::min(depth, width - ((depth + width) & 1));
    for (std::ptrdiff_t k = low; k <= high; k += 2) {
      // Steps out of the box are none: the frontier holds only points of real paths.
      std::ptrdiff_t x = own.at(k - 1) + 1;
      if (x > width) x = kUnreached;
      if (own.at(k + 1) - k <= height) x = std::max(x, own.at(k + 1));
      if (x < 0) {
        own.at(k) = kUnreached;
        continue;
      }
      const std::ptrdiff_t start = x;
      while (x < width && x - k < height &&
             (kForward ? from_at(box.from_begin + x) == to_at(box.to_begin + x - k)
                       : from_at(box.from_end - 1 - x) == to_at(box.to_end - 1 - x + k)))
        ++x;
      own.at(k) = x;
      steps_ += static_cast<std::uint64_t>(x - start) + 1;
      // The same diagonal, as the other search counts it.
      if (x + other.reached(width - height - k) >= width)
        return kForward ? Point{box.from_begin + x, box.to_begin + x - k}
                        : Point{box.from_end - x, box.to_end - x + k};
      // Within a depth too: a thousand diagonals may each run along a million equal units. Those
      // not yet seen keep their points of two depths before.
      if (spent() && depth > bounds_.coarse_depth) return std::nullopt;
    }
    return std::nullopt;
  }

  // The furthest point of either side of the last search, which found no middle. Taking the better
  // side keeps the work of all searches within the depth times the size. It is neither corner of
  // the box: at depth 1 it is past the one, and had it come to the other, the two would have met.
  [[nodiscard]] Point furthest(const Box& box) const {
    const Point front = furthest(forward_);
    const Point back = furthest(backward_);
    return front.from + front.to >= back.from + back.to
               ? Point{box.from_begin + front.from, box.to_begin + front.to}
               : Point{box.from_end - back.from, box.to_end - back.to};
  }
  static Point furthest(const Frontier& frontier) {
    Point best{0, 0};
    for (std::ptrdiff_t k = -frontier.depth(); k <= frontier.depth(); k += 2) {
      const std::ptrdiff_t x = frontier.reached(k);
      if (x >= 0 && 2 * x - k > best.from + best.to) best = {x, x - k};
    }
    return best;
  }

  // The longest rising run of the units that occur once on both sides of the box.
  [[nodiscard]] std::vector<Point> find_anchors(const Box& box);

  struct Occurrence {
    std::uint32_t in_from;  // how often
    std::uint32_t in_to;    // its place + 1; 0: none
  };
  static constexpr std::uint32_t kTwice = UINT32_MAX;

  const Numbers& from_;
  const Numbers& to_;
  const std::size_t kinds_;  // above every number
  const DiffBounds bounds_;
  std::uint64_t steps_ = 0;
  Frontier forward_;
  Frontier backward_;
  std::vector<Box> boxes_;
  Numbers partner_;
  std::vector<Occurrence> once_;
};

std::vector<Point> longest_rising(const std::vector<Point>& points) {
  // tails[n]: of the rising runs of n + 1 points found so far, the last point of the one that ends
  // lowest.
  std::vector<std::size_t> tails;
  std::vector<std::size_t> before(points.size(), points.size());
  for (std::size_t i = 0; i < points.size(); ++i) {
    const auto tail = std::ranges::lower_bound(tails, points[i].to, {},
                                               [&](std::size_t place) { return points[place].to; });
    if (tail != tails.begin()) before[i] = *(tail - 1);
    if (tail == tails.end())
      tails.push_back(i);
    else
      *tail = i;
  }
  std::vector<Point> run;
  for (std::size_t i = tails.empty() ? points.size() : tails.back(); i < points.size();
       i = before[i])
    run.push_back(points[i]);
  std::ranges::reverse(run);
  return run;
}

std::vector<Point> Aligner::find_anchors(const Box& box) {
  // By number; all zeros again when it returns, so each call costs its box only.
  once_.resize(kinds_, {0, 0});
  std::vector<Point> points;
  for (std::ptrdiff_t i = box.from_begin; i < box.from_end; ++i) ++once_[from_at(i)].in_from;
  for (std::ptrdiff_t i = box.to_begin; i < box.to_end; ++i) {
    Occurrence& unit = once_[to_at(i)];
    unit.in_to = unit.in_to == 0 ? static_cast<std::uint32_t>(i) + 1 : kTwice;
  }
  for (std::ptrdiff_t i = box.from_begin; i < box.from_end; ++i) {
    const Occurrence& unit = once_[from_at(i)];
    if (unit.in_from == 1 && unit.in_to != 0 && unit.in_to != kTwice)
      points.push_back({i, static_cast<std::ptrdiff_t>(unit.in_to) - 1});
  }
  for (std::ptrdiff_t i = box.from_begin; i < box.from_end; ++i) once_[from_at(i)] = {0, 0};
  for (std::ptrdiff_t i = box.to_begin; i < box.to_end; ++i) once_[to_at(i)] = {0, 0};
  return longest_rising(points);
}

// The places of the units that occur in the other text too: no other can have a partner.
Numbers shared_places(const Numbers& units, const std::vector<bool>& in_other, std::size_t head,
                      std::size_t tail) {
  Numbers places;
  places.reserve(units.size());
  for (std::size_t i = head; i + tail < units.size(); ++i)
    if (units[i] < in_other.size() && in_other[units[i]])
      places.push_back(static_cast<std::uint32_t>(i));
  return places;
}

std::vector<bool> occurring(const Numbers& units) {
  std::vector<bool> occurs(units.empty() ? 0 : std::size_t{std::ranges::max(units)} + 1);
  for (const std::uint32_t number : units) occurs[number] = true;
  return occurs;
}

Numbers numbers_at(const Numbers& units, const Numbers& places) {
  Numbers picked;
  picked.reserve(places.size());
  for (const std::uint32_t place : places) picked.push_back(units[place]);
  return picked;
}

}  // namespace

UnitNumbers align(const UnitNumbers& from, const UnitNumbers& to, const DiffBounds& bounds) {
  WAGGLE_CHECK(bounds.coarse_depth >= 2 && bounds.exact_depth >= bounds.coarse_depth);
  WAGGLE_CHECK(bounds.steps_max >= bounds.steps);
  // Match the common ends first. Once the units of only one text are dropped, a blank line far
  // from an edit is indistinguishable from one inside it.
  Numbers result(from.size(), kUnmatched);
  const std::size_t shorter = std::min(from.size(), to.size());
  std::size_t head = 0;
  std::size_t tail = 0;
  for (; head < shorter && from[head] == to[head]; ++head)
    result[head] = static_cast<std::uint32_t>(head);
  for (; head + tail < shorter && from[from.size() - 1 - tail] == to[to.size() - 1 - tail]; ++tail)
    result[from.size() - 1 - tail] = static_cast<std::uint32_t>(to.size() - 1 - tail);
  const std::vector<bool> in_from = occurring(from);
  const Numbers from_places = shared_places(from, occurring(to), head, tail);
  const Numbers to_places = shared_places(to, in_from, head, tail);
  const Numbers shared_from = numbers_at(from, from_places);
  const Numbers shared_to = numbers_at(to, to_places);
  const Numbers partner = Aligner(shared_from, shared_to, in_from.size(), bounds).run();
  for (std::size_t i = 0; i < partner.size(); ++i)
    if (partner[i] != kUnmatched) result[from_places[i]] = to_places[partner[i]];
  slide_hunks(from, to, result);
  return result;
}

}  // namespace waggle
