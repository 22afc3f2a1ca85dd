#include "crdt/sequence/sequence.h"

#include <algorithm>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/element.h"
#include "base/text.h"
#include "crdt/sequence/sequence_runs.h"
#include "crdt/sequence/sequence_view.h"

namespace waggle {

// ---- places ------------------------------------------------------------------------------------

Sequence::Place Sequence::split(Place place, std::uint32_t units, SequenceView& view) {
  place = tree_.split(place, units);
  view.follow(place);
  return place;
}

// The place behind so many units that the author sees; it splits a span for it.
Sequence::Place Sequence::behind(std::uint64_t units, SequenceView& view) {
  if (units == 0) return {};
  const SequenceRoot& root = tree_.root();
  for (Place place; place.group < root.size(); place = {place.group + 1, 0, 0}) {
    const auto passed = [&](const SequenceView::Count& count) {
      if (count.visible >= units) return false;
      units -= count.visible;
      return true;
    };
    if (passed(view.of(place.group))) continue;
    const SequenceGroup& group = *root[place.group].node;
    for (; place.chunk < group.size(); place = {place.group, place.chunk + 1, 0}) {
      if (passed(view.of(place.group, place.chunk))) continue;
      const std::vector<SequenceSpan>& spans = group[place.chunk].node->spans;
      for (; place.span < spans.size(); ++place.span) {
        const SequenceSpan& span = spans[place.span];
        for (std::uint32_t unit = 0; unit < span.count;) {
          const SequenceView::Stretch stretch = view.stretch(span, unit);
          if (!stretch.visible || stretch.units < units) {
            units -= stretch.visible ? stretch.units : 0;
            unit += stretch.units;
            continue;
          }
          unit += static_cast<std::uint32_t>(units);
          if (unit < span.count) return split(place, unit, view);
          return {place.group, place.chunk, place.span + 1};
        }
      }
    }
  }
  WAGGLE_CHECK(false, "a position beyond what its author sees");
}

// The first span from the place on whose first unit the author has seen come; or the end.
Sequence::Place Sequence::next_known(Place place, SequenceView& view) const {
  const SequenceRoot& root = tree_.root();
  for (place = tree_.exact(place); place.group < root.size(); place = tree_.exact(place)) {
    if (place.span == 0 && place.chunk == 0 && !view.of(place.group).known) {
      place = {place.group + 1, 0, 0};
      continue;
    }
    const std::vector<SequenceSpan>& spans = (*root[place.group].node)[place.chunk].node->spans;
    if (place.span == 0 && !view.of(place.group, place.chunk).known) place.span = spans.size();
    for (; place.span < spans.size(); ++place.span)
      if (view.sees(spans[place.span].dot)) return place;
  }
  return place;
}

// ---- editing -----------------------------------------------------------------------------------

namespace {

// What an edit inserts as content of spans, or why it can't be.
Result<std::string> content_of(const SequenceEdit& edit, SequenceUnit unit) {
  std::string content;
  for (const std::string& piece : edit.inserted) {
    if (unit == SequenceUnit::kScalar) {
      if (!is_utf8(piece))
        return failed(Code::kRejected, "edit of a text: expected UTF-8, got other bytes");
      content += piece;
      continue;
    }
    if (piece.size() > element_limit(piece))
      return failed(Code::kRejected, fmt::format("element: expected at most {} bytes, got {}",
                                                 element_limit(piece), piece.size()));
    ByteWriter element(piece.size() + 3);
    element.string(piece);
    content += element.take();
  }
  return content;
}

SpanDot span_dot(const Dot& dot, SequenceTree& tree) {
  return {dot.revision.value(), dot.writer.seq.value(), dot.index,
          tree.writer_place(dot.writer.agent, dot.writer.incarnation)};
}

// A total order of concurrent units that does not depend on which came first.
bool goes_before(const SequenceSpan& a, const SequenceSpan& b, const SequenceTree& tree) {
  if (tree.writer_less(a.dot.writer, b.dot.writer)) return true;
  if (tree.writer_less(b.dot.writer, a.dot.writer)) return false;
  return std::tie(a.dot.seq, a.dot.index, a.offset) < std::tie(b.dot.seq, b.dot.index, b.offset);
}

// Where among these spans a unit is, found by its name: each unit is in one of them at most.
class UnitPlaces {
 public:
  explicit UnitPlaces(std::span<const SequenceSpan* const> spans) : spans_(spans) {
    for (const SequenceSpan* span : spans) oldest_ = std::min(oldest_, span->dot.revision);
  }
  // The index of its span, which is mostly the `likely` one; spans.size(): it is in none.
  [[nodiscard]] std::size_t of(const UnitRef& name, std::size_t likely) {
    if (name.kind != UnitRef::Kind::kUnit || name.revision < oldest_) return spans_.size();
    if (likely < spans_.size() && holds(likely, name)) return likely;
    if (by_name_.empty()) sort();
    for (const bool rising : {false, true}) {
      // The last span of its line that begins at or before it.
      const auto behind = std::ranges::upper_bound(by_name_, line_of(rising, name), {},
                                                   [](const auto& one) { return one.first; });
      if (behind == by_name_.begin()) continue;
      const std::size_t found = std::prev(behind)->second;
      if (holds(found, name)) return found;
    }
    return spans_.size();
  }

 private:
  // Names of one line follow each other: by the offset within a commit, or, rising, by the commit.
  using Line = std::tuple<bool, std::uint32_t, std::uint64_t, std::uint64_t>;
  static Line line_of(bool rising, const UnitRef& name) {
    return rising ? Line{true, name.index, name.offset, name.revision}
                  : Line{false, name.index, name.revision, name.offset};
  }
  [[nodiscard]] bool holds(std::size_t span, const UnitRef& name) const {
    return spans_[span]->find(name) < spans_[span]->count;
  }
  void sort() {
    by_name_.reserve(spans_.size());
    for (std::size_t i = 0; i < spans_.size(); ++i)
      by_name_.emplace_back(line_of(spans_[i]->rising, spans_[i]->name_of(0)), i);
    std::ranges::sort(by_name_);
  }

  std::span<const SequenceSpan* const> spans_;
  std::uint64_t oldest_ = UINT64_MAX;                  // revision
  std::vector<std::pair<Line, std::size_t>> by_name_;  // once it is asked for
};

// How many of the spans that its author does not know come before a new one: FugueMax, told as a
// walk over the list from the left origin to the right one. What hangs on a passed unit is passed
// with it; among those with the same left origin the one whose right origin is further right comes
// first. Here a right origin is either among the unknown, so before that of the new one, or the
// same, or behind it.
std::size_t place_among(std::span<const SequenceSpan* const> unknown, const SequenceSpan& fresh,
                        const SequenceTree& tree) {
  UnitPlaces places(unknown);
  std::size_t place = 0;
  bool scanning = false;
  for (std::size_t i = 0; i < unknown.size(); ++i) {
    const SequenceSpan& other = *unknown[i];
    if (other.left == fresh.left) {
      const bool same_right = other.right == fresh.right;
      if (same_right && goes_before(fresh, other, tree)) break;
      const std::size_t right = same_right ? unknown.size() : places.of(other.right, i + 1);
      scanning = right >= i && right < unknown.size();
    } else if (places.of(other.left, i - 1) >= i) {
      break;  // it hangs on something further left
    }
    if (!scanning) place = i + 1;
  }
  return place;
}

// Where the new span comes between two places with only unknown ones between them.
SequenceTree::Place pass_unknown(SequenceTree::Place place, SequenceTree::Place end,
                                 const SequenceSpan& fresh, const SequenceTree& tree) {
  const auto spans_at = [&](const SequenceTree::Place& at) -> const std::vector<SequenceSpan>& {
    return (*tree.root()[at.group].node)[at.chunk].node->spans;
  };
  std::vector<const SequenceSpan*> unknown;
  for (auto each = tree.exact(place); each != end; each = tree.exact(each)) {
    const std::vector<SequenceSpan>& spans = spans_at(each);
    const bool last = each.group == end.group && each.chunk == end.chunk;
    for (const std::size_t behind = last ? end.span : spans.size(); each.span < behind; ++each.span)
      unknown.push_back(&spans[each.span]);
  }
  for (std::size_t passed = place_among(unknown, fresh, tree); passed > 0;) {
    place = tree.exact(place);
    const std::size_t some = std::min(passed, spans_at(place).size() - place.span);
    place.span += some;
    passed -= some;
  }
  return place;
}

}  // namespace

Status Sequence::edit(const std::vector<SequenceEdit>& edits, const Dot& dot,
                      const Author& author) {
  if (!reaches(author.seen))
    return failed(Code::kRejected,
                  fmt::format("the edit is based on revision {}, but history starts at revision "
                              "{}; read the current value and edit it again",
                              author.seen.value(), base_.value()));
  WAGGLE_CHECK(dot.revision >= newest() && dot.revision.value() > 0,
               "a dot below one that is there");
  // Named before its writer has a place, which a refused edit does not get.
  SequenceView view(author, tree_, {dot.revision.value(), 0, dot.index, 0});
  std::uint64_t visible = view.visible();
  std::vector<std::string> contents;
  contents.reserve(edits.size());
  bool nothing = true;
  for (const SequenceEdit& edit : edits) {
    const std::uint64_t at = author.appends ? visible : edit.at;
    if (at > visible || edit.removed > visible - at)
      return failed(
          Code::kRejected,
          fmt::format("edit {} of {}: position {} with {} to remove is past the end (length {})",
                      contents.size() + 1, edits.size(), at, edit.removed, visible));
    Result<std::string> content = content_of(edit, unit());
    if (!content) return std::unexpected(content.error());
    nothing = nothing && edit.removed == 0 && content->empty();
    visible += units_in(*content, unit()) - edit.removed;
    contents.push_back(*std::move(content));
  }
  if (nothing) return {};
  const SpanDot own = span_dot(dot, tree_);
  std::uint32_t offset = 0;
  for (std::size_t i = 0; i < edits.size(); ++i) {
    const std::uint64_t at = author.appends ? view.visible() : edits[i].at;
    if (edits[i].removed > 0) remove(at, edits[i].removed, own, view);
    if (!contents[i].empty()) insert(at, contents[i], own, offset, view);
  }
  return {};
}

bool Sequence::remove_seen(const Author& author, const Dot& dot) {
  WAGGLE_CHECK(reaches(author.seen), "an author below the base");
  WAGGLE_CHECK(dot.revision >= newest() && dot.revision.value() > 0,
               "a dot below one that is there");
  SequenceView view(author, tree_, {dot.revision.value(), 0, dot.index, 0});
  const std::uint64_t visible = view.visible();
  if (visible == 0) return false;
  remove(0, visible, span_dot(dot, tree_), view);
  return true;
}

void Sequence::remove(std::uint64_t at, std::uint64_t count, const SpanDot& dot,
                      SequenceView& view) {
  Place place = behind(at, view);
  while (count > 0) {
    place = tree_.exact(place);
    if (place.span == 0 && place.chunk == 0 && view.of(place.group).visible == 0) {
      place = {place.group + 1, 0, 0};
      continue;
    }
    if (place.span == 0 && view.of(place.group, place.chunk).visible == 0) {
      place = {place.group, place.chunk + 1, 0};
      continue;
    }
    const SequenceSpan& span = *tree_.at(place);
    const SequenceView::Stretch stretch = view.stretch(span, 0);
    const auto units = static_cast<std::uint32_t>(
        stretch.visible ? std::min<std::uint64_t>(stretch.units, count) : stretch.units);
    const bool whole = units == span.count;
    if (!stretch.visible) {
      place = whole ? tree_.behind(place) : split(place, units, view);
      continue;
    }
    if (!whole) {
      place = split(place, units, view);
      --place.span;  // both halves stand in one chunk, or the first at the end of its chunk
    }
    count -= units;
    tree_.remove(place, dot);
    view.removed(place, units);
    place = tree_.join(place);
  }
  (void)tree_.join(place);
}

void Sequence::insert(std::uint64_t at, std::string_view content, const SpanDot& dot,
                      std::uint32_t& offset, SequenceView& view) {
  Place place = behind(at, view);
  Place known = next_known(place, view);
  // An append also follows deleted units, because its author's next edit may count positions in an
  // older version that has them. It passes a group or chunk at once if it has seen all of it.
  for (; view.appends() && tree_.at(known) != nullptr; known = next_known(place, view)) {
    const auto& group = tree_.root()[known.group];
    const std::size_t last = view.sees_all(group.sum.newest) ? group.node->size() - 1 : known.chunk;
    if (const auto& chunk = (*group.node)[last]; view.sees_all(chunk.sum.newest)) {
      place = {known.group, last, chunk.node->spans.size()};
      continue;
    }
    const SequenceSpan& deleted = *tree_.at(known);
    std::uint32_t units = deleted.rising ? 1 : deleted.count;
    while (units < deleted.count && view.sees(deleted.dot_of(units))) ++units;
    place = units == deleted.count ? tree_.behind(known) : split(known, units, view);
  }
  const SequenceSpan* const before = tree_.before(place);
  const SequenceSpan* const next = tree_.at(known);
  SequenceSpan span;
  span.dot = dot;
  span.offset = offset;
  if (before != nullptr) span.left = before->name_of(before->count - 1);
  if (next != nullptr) span.right = next->name_of(0);
  // Next to what the same operation put among the unknown it is settled on which side of them the
  // new one comes: none of them hangs on that unit, and those left of it were passed when it came.
  // So an operation walks them once, however often it inserts there.
  const bool behind_own = before != nullptr && view.own(before->dot_of(before->count - 1));
  const bool before_own = next != nullptr && view.own(next->dot);
  if (tree_.exact(place) != known && !behind_own)
    place = before_own ? known : pass_unknown(place, known, span, tree_);
  while (!content.empty()) {
    const std::string_view piece = content.substr(0, piece_bytes(content, unit()));
    span.count = units_in(piece, unit());
    span.bytes = static_cast<std::uint32_t>(piece.size());
    span.offset = offset;
    place = tree_.insert(place, span, piece);
    view.follow(place);
    span.left = span.name_of(span.count - 1);
    offset += span.count;
    content.remove_prefix(piece.size());
  }
}

// ---- reading -----------------------------------------------------------------------------------

std::string Sequence::text() const {
  std::string text;
  text.reserve(tree_.content_bytes());
  for (const auto& group : tree_.root())
    for (const auto& chunk : *group.node) text += chunk.node->content;
  return text;
}

std::vector<std::string> Sequence::elements() const {
  std::vector<std::string> elements;
  elements.reserve(size());
  for (const auto& group : tree_.root())
    for (const auto& chunk : *group.node) {
      ByteReader content("list", chunk.node->content);
      while (!content.at_end()) elements.emplace_back(content.element());
    }
  return elements;
}

std::vector<UnitRef> Sequence::units_seen(const Author& author) const {
  SequenceView view(author, tree_, {});
  std::vector<UnitRef> units;
  units.reserve(view.visible());
  std::uint32_t base_units = 0;
  tree_.for_each([&](const SequenceSpan& span, std::string_view) {
    for (std::uint32_t from = 0; from < span.count;) {
      const SequenceView::Stretch stretch = view.stretch(span, from);
      for (std::uint32_t unit = from; stretch.visible && unit < from + stretch.units; ++unit)
        units.push_back(span.base() ? UnitRef{UnitRef::Kind::kUnit, 0, base_units + unit, 0}
                                    : span.name_of(unit));
      from += stretch.units;
    }
    if (span.base()) base_units += span.count;
  });
  return units;
}

bool Sequence::existed_at(Revision revision) const {
  return tree_.any_of(
      [&](const SequenceSpan& span) { return span.dot.revision <= revision.value(); });
}

std::optional<Revision> Sequence::first_change(
    Revision after, const std::function<bool(const AgentId&, Incarnation)>& counts) const {
  std::optional<Revision> first;
  const auto note = [&](const SpanDot& one_end, const SpanDot& other_end) {
    const auto [low, high] = std::minmax(one_end.revision, other_end.revision);
    if (high <= after.value()) return;
    const SequenceWriter& writer = tree_.writers()[one_end.writer];
    const Revision at = std::max(Revision(low), after.next());
    if (counts(writer.agent, writer.incarnation)) first = std::min(at, first.value_or(at));
  };
  tree_.for_each([&](const SequenceSpan& span, std::string_view) {
    note(span.dot, span.dot_of(span.count - 1));
    note(span.deletion, span.deletion_of(span.count - 1));
    if (span.later)
      for (const SpanDot& deletion : *span.later) note(deletion, deletion);
  });
  return first;
}

Revision Sequence::newest() const {
  return std::max(base_, Revision(tree_.sum().newest.revision));
}

Hash128 Sequence::hash() const {
  CanonicalBytes head;
  head.u8(static_cast<std::uint8_t>(unit()));
  head.u64(base_.value());
  Hash128 hash = head.hash();
  hash += tree_.hash();
  return hash;
}

std::size_t Sequence::runs() const {
  std::size_t runs = 0;
  tree_.for_each([&](const SequenceSpan&, std::string_view) { ++runs; });
  return runs;
}

bool operator==(const Sequence& a, const Sequence& b) {
  if (a.unit() != b.unit() || a.base_ != b.base_) return false;
  if (&a.tree_.root() == &b.tree_.root()) return true;
  return a.hash() == b.hash() && encode(a) == encode(b);
}

void Sequence::check_invariants() const {
  tree_.check_invariants();
  const Status sound = check_names(tree_, base_);
  WAGGLE_CHECK(sound.has_value(), sound.error().text);
}

}  // namespace waggle
