#include "resolver/text/moves.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <string_view>

namespace waggle {
namespace {

// How often a unit occurs in the base, ours and theirs.
using UnitCounts = std::map<std::string_view, std::array<int, 3>>;

// A move can change a line's indentation and line end. Blank lines and braces identify nothing.
std::string_view trimmed_unit(const UnitText& text, std::size_t at) {
  constexpr std::string_view kSpace = " \t\r\n";
  std::string_view unit = text.slice(at, at + 1);
  if (std::ranges::none_of(unit, is_word_byte)) return {};
  unit.remove_prefix(unit.find_first_not_of(kSpace));
  return unit.substr(0, unit.find_last_not_of(kSpace) + 1);
}

UnitCounts count_units(const MergeTexts& texts, const ChangedPiece& piece) {
  UnitCounts counts;
  for (std::size_t text = 0; text < texts.size(); ++text)
    for (std::size_t i = piece.begin[text]; i < piece.end[text]; ++i)
      if (const auto unit = trimmed_unit(*texts[text], i); !unit.empty()) ++counts[unit][text];
  return counts;
}

// The pieces that moves connect, as a union-find forest.
class LinkedPieces {
 public:
  explicit LinkedPieces(std::size_t count) : parents_(count) {
    std::iota(parents_.begin(), parents_.end(), 0);
  }
  std::size_t root(std::size_t piece) {
    while (parents_[piece] != piece) piece = parents_[piece] = parents_[parents_[piece]];
    return piece;
  }
  void link(std::size_t a, std::size_t b) { parents_[root(a)] = root(b); }

 private:
  std::vector<std::size_t> parents_;
};

// Where one side has removed a unit, and whether the other side has removed it there too.
struct UnitRemoval {
  std::vector<std::size_t> pieces;
  bool by_both = false;
};

// `lines` counts the base's lines, and is empty for smaller units.
bool link_moves(std::size_t side, const std::vector<UnitCounts>& counts, const UnitCounts& lines,
                std::vector<ChangedPiece>& pieces, LinkedPieces& linked) {
  const std::size_t other = 3 - side;
  std::map<std::string_view, UnitRemoval> removed;
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    // What both sides have replaced with the same text has not moved.
    const auto is_added = [&](const auto& one) { return one.second[side] > one.second[0]; };
    if (pieces[i].alike && std::ranges::count_if(counts[i], is_added) >=
                               std::ranges::count_if(counts[i], [&](const auto& one) {
                                 return one.second[side] < one.second[0];
                               }))
      continue;
    for (const auto& [unit, count] : counts[i]) {
      if (count[side] >= count[0]) continue;
      UnitRemoval& removal = removed[unit];
      removal.by_both |= count[other] < count[0];
      if (!pieces[i].alike) removal.pieces.push_back(i);
    }
  }
  bool disputed = false;
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    // Amid new text, a word or a common line is a coincidence.
    const bool adds_text = std::ranges::any_of(counts[i], [&](const auto& one) {
      return one.second[side] > one.second[0] && !removed.contains(one.first);
    });
    for (const auto& [unit, count] : counts[i]) {
      if (count[side] <= std::max(count[0], count[other]) || !removed.contains(unit)) continue;
      if (adds_text && (lines.empty() || lines.at(unit)[0] > 1)) continue;
      UnitRemoval& removal = removed.at(unit);
      for (const std::size_t origin : removal.pieces) linked.link(origin, i);
      removal.pieces = {i};
      if (removal.by_both) disputed = pieces[i].conflict = true;
    }
  }
  return disputed;
}

}  // namespace

bool mark_conflicting_moves(const MergeTexts& texts, TextUnit unit,
                            std::vector<ChangedPiece>& pieces) {
  const auto both_changed = [](const ChangedPiece& piece) { return piece.alike || piece.conflict; };
  if (pieces.size() < 2 || std::ranges::none_of(pieces, both_changed)) return false;
  std::vector<UnitCounts> counts;
  counts.reserve(pieces.size());
  for (const ChangedPiece& piece : pieces) counts.push_back(count_units(texts, piece));
  const UnitCounts lines =
      unit == TextUnit::kLine ? count_units(texts, {{}, {texts[0]->size(), 0, 0}}) : UnitCounts();
  LinkedPieces linked(pieces.size());
  bool disputed = false;
  for (const std::size_t side : {1U, 2U})
    disputed |= link_moves(side, counts, lines, pieces, linked);
  for (std::size_t i = 0; i < pieces.size(); ++i)
    pieces[linked.root(i)].conflict |= pieces[i].conflict;
  for (std::size_t i = 0; i < pieces.size(); ++i)
    pieces[i].conflict = pieces[linked.root(i)].conflict;
  return disputed;
}

bool reorders_lines(std::string_view base, std::string_view side) {
  const UnitText from(base, TextUnit::kLine);
  const UnitText to(side, TextUnit::kLine);
  UnitCounts counts = count_units({&from, &to, &to}, {{}, {from.size(), to.size(), 0}});
  const auto order = [&](const UnitText& text) {
    std::vector<std::string_view> lines;
    for (std::size_t i = 0; i < text.size(); ++i)
      if (counts[trimmed_unit(text, i)] == std::array{1, 1, 0})
        lines.push_back(trimmed_unit(text, i));
    return lines;
  };
  return order(from) != order(to);
}

bool has_surplus_line(std::string_view base, std::string_view ours, std::string_view theirs,
                      std::string_view merged) {
  const auto lines = [](std::string_view text) { return UnitText(text, TextUnit::kLine); };
  const auto [b, o, t, m] = std::array{lines(base), lines(ours), lines(theirs), lines(merged)};
  UnitCounts before = count_units({&b, &o, &t}, {{}, {b.size(), o.size(), t.size()}});
  return std::ranges::any_of(count_units({&m, &m, &m}, {{}, {m.size(), 0, 0}}),
                             [&](const auto& line) {
                               const auto [in_base, in_ours, in_theirs] = before[line.first];
                               return in_base == 1 && std::max(in_ours, in_theirs) == 1 &&
                                      line.second[0] > std::min(in_ours, in_theirs);
                             });
}

}  // namespace waggle
