#include "resolver/text/diff3.h"

#include <algorithm>
#include <span>
#include <utility>

#include "resolver/text/moves.h"
#include "resolver/text/text_diff.h"

namespace waggle {
namespace {

// Counts the lines before a place. Places only rise, so all conflicts together read the text once.
class LineCounter {
 public:
  // The line of the place right behind the first `bytes` of the text, from 1.
  std::size_t line_behind(std::string_view text, std::size_t bytes) {
    const std::string_view passed = text.substr(bytes_, bytes - bytes_);
    line_ += static_cast<std::size_t>(std::ranges::count(passed, '\n'));
    bytes_ = bytes;
    return line_;
  }

 private:
  std::size_t bytes_ = 0;
  std::size_t line_ = 1;
};

struct Version {
  Version(std::string_view text_, TextUnit unit) : text(text_), units(text_, unit) {}
  std::string_view text;
  UnitText units;
  LineCounter lines;
};

// Units [begin, end) of a version.
struct Piece {
  Version* version;
  std::size_t begin, end;

  [[nodiscard]] std::string_view bytes() const { return version->units.slice(begin, end); }
  [[nodiscard]] std::span<const std::uint32_t> numbers() const {
    return std::span(version->units.numbers()).subspan(begin, end - begin);
  }
  [[nodiscard]] std::size_t line() const {
    return version->lines.line_behind(version->text, version->units.slice(0, begin).size());
  }
  friend bool operator==(const Piece& left, const Piece& right) {
    return std::ranges::equal(left.numbers(), right.numbers());
  }
};

class LineMerger {
 public:
  LineMerger(std::string_view base, std::string_view ours, std::string_view theirs,
             const TextMergeOptions& options)
      : options_(options),
        base_(base, options.unit),
        ours_(ours, options.unit),
        theirs_(theirs, options.unit) {
    number_units({&base_.units, &ours_.units, &theirs_.units});
  }

  TextMerge run() {
    std::vector<ChangedPiece> pieces = changed_pieces();
    // A union keeps both sides of every conflict, so it cannot lose moved text.
    if (!options_.ignores_moves && options_.favor != TextFavor::kUnion)
      merge_.disputed_move = mark_conflicting_moves({&base_.units, &ours_.units, &theirs_.units},
                                                    options_.unit, pieces);
    std::size_t done = 0;
    for (const ChangedPiece& piece : pieces) {
      const auto [base, ours, theirs] = versions_of(piece);
      append(base_.units.slice(std::exchange(done, base.end), base.begin));
      if (piece.conflict)
        on_conflict(base, ours, theirs);
      else
        append(ours == base ? theirs.bytes() : ours.bytes());
    }
    append(base_.units.slice(done, base_.units.size()));
    merge_.automergeable = merge_.conflicts.empty();
    return std::move(merge_);
  }

 private:
  void append(std::string_view bytes) { merge_.text.append(bytes); }

  std::array<Piece, 3> versions_of(const ChangedPiece& piece) {
    return {{{&base_, piece.begin[0], piece.end[0]},
             {&ours_, piece.begin[1], piece.end[1]},
             {&theirs_, piece.begin[2], piece.end[2]}}};
  }

  std::vector<ChangedPiece> changed_pieces() {
    const UnitNumbers in_ours = align(base_.units.numbers(), ours_.units.numbers());
    const UnitNumbers in_theirs = align(base_.units.numbers(), theirs_.units.numbers());
    std::vector<ChangedPiece> pieces;
    std::array<std::size_t, 3> begin{};
    const auto cut_at = [&](std::array<std::size_t, 3> end) {
      ChangedPiece piece{std::exchange(begin, {end[0] + 1, end[1] + 1, end[2] + 1}), end};
      if (piece.begin == end) return;
      const auto [base, ours, theirs] = versions_of(piece);
      piece.alike = ours == theirs;
      piece.conflict = !piece.alike && ours != base && theirs != base;
      pieces.push_back(piece);
    };
    for (std::size_t i = 0; i < base_.units.size(); ++i)
      if (in_ours[i] != kUnmatched && in_theirs[i] != kUnmatched)
        cut_at({i, in_ours[i], in_theirs[i]});
    cut_at({base_.units.size(), ours_.units.size(), theirs_.units.size()});
    return pieces;
  }

  void on_conflict(const Piece& base, Piece ours, Piece theirs) {
    std::string_view before;
    std::string_view behind;
    if (options_.style != MarkerStyle::kDiff3 || options_.favor == TextFavor::kUnion) {
      before = take_common_front(ours, theirs);
      behind = take_common_back(ours, theirs);
    }
    append(before);
    switch (options_.favor) {
      case TextFavor::kOurs:
        append(ours.bytes());
        break;
      case TextFavor::kTheirs:
        append(theirs.bytes());
        break;
      case TextFavor::kUnion:
        append(ours.bytes());
        append(separator(ours.bytes(), theirs.bytes()));
        append(theirs.bytes());
        break;
      case TextFavor::kNone:
        leave_conflict({base.line(), ours.line(), theirs.line(), std::string(base.bytes()),
                        std::string(ours.bytes()), std::string(theirs.bytes())});
        break;
    }
    append(behind);
  }

  static std::string_view take_common_front(Piece& ours, Piece& theirs) {
    const auto differ = std::ranges::mismatch(ours.numbers(), theirs.numbers());
    const auto count = static_cast<std::size_t>(differ.in1 - ours.numbers().begin());
    ours.begin += count;
    theirs.begin += count;
    return ours.version->units.slice(ours.begin - count, ours.begin);
  }

  static std::string_view take_common_back(Piece& ours, Piece& theirs) {
    const std::size_t end = ours.end;
    while (ours.begin < ours.end && theirs.begin < theirs.end &&
           ours.numbers().back() == theirs.numbers().back()) {
      --ours.end;
      --theirs.end;
    }
    return ours.version->units.slice(ours.end, end);
  }

  // Between two units that no version had side by side: without it they could become one.
  [[nodiscard]] std::string_view separator(std::string_view left, std::string_view right) const {
    if (left.empty() || right.empty()) return "";
    if (options_.unit == TextUnit::kLine) return left.ends_with('\n') ? "" : "\n";
    return is_word_byte(left.back()) && is_word_byte(right.front()) ? " " : "";
  }

  void leave_conflict(TextConflict conflict) {
    if (options_.markers)
      append_marked(conflict);
    else
      append(options_.keeps_theirs ? conflict.theirs : conflict.ours);
    merge_.conflicts.push_back(std::move(conflict));
  }

  void append_marked(const TextConflict& conflict) {
    append_marker('<', options_.ours_label);
    append(conflict.ours);
    if (options_.style != MarkerStyle::kMerge) {
      append_marker('|', options_.base_label);
      append(conflict.base);
    }
    append_marker('=', "");
    append(conflict.theirs);
    append_marker('>', options_.theirs_label);
  }

  void append_marker(char sign, std::string_view label) {
    if (!merge_.text.empty() && !merge_.text.ends_with('\n')) append("\n");
    merge_.text.append(std::min(options_.marker_size, kMarkerSizeMax), sign);
    if (!label.empty()) merge_.text.append(" ").append(label);
    append("\n");
  }

  const TextMergeOptions& options_;
  Version base_;
  Version ours_;
  Version theirs_;
  TextMerge merge_;
};

}  // namespace

TextMerge merge_text(std::string_view base, std::string_view ours, std::string_view theirs,
                     const TextMergeOptions& options) {
  return LineMerger(base, ours, theirs, options).run();
}

}  // namespace waggle
