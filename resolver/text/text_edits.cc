#include "resolver/text/text_edits.h"

#include <algorithm>
#include <cstdint>
#include <span>

#include "resolver/text/text_diff.h"
#include "resolver/text/text_units.h"

namespace waggle {
namespace {

// For all alignments of one text by one unit.
constexpr std::uint64_t kAlignmentSteps = 6'000'000;
// In a word that was rewritten, a shorter match is a coincidence.
constexpr std::size_t kMeaningfulBytes = 4;

// Aligns the old and new text of each edit by `unit`, and returns the edits that remain.
std::vector<TextEdit> refine(std::string_view from, const std::vector<TextEdit>& edits,
                             TextUnit unit) {
  const auto bytes_of = [](const TextEdit& edit) {
    return edit.end - edit.begin + edit.inserted.size();
  };
  std::size_t total = 0;
  for (const TextEdit& edit : edits) total += bytes_of(edit);
  std::vector<TextEdit> finer;
  for (const TextEdit& edit : edits) {
    if (edit.begin == edit.end || edit.inserted.empty()) {
      finer.push_back(edit);
      continue;
    }
    UnitText before(from.substr(edit.begin, edit.end - edit.begin), unit);
    UnitText after(edit.inserted, unit);
    number_units({&before, &after});
    DiffBounds bounds;
    bounds.steps = kAlignmentSteps * bytes_of(edit) / total;
    bounds.steps_max = 2 * bounds.steps;
    bounds.exact_depth = std::clamp(static_cast<std::ptrdiff_t>(bytes_of(edit)),
                                    bounds.coarse_depth, bounds.exact_depth);
    const UnitNumbers partners = align(before.numbers(), after.numbers(), bounds);
    std::size_t old_unit = 0;
    std::size_t new_unit = 0;
    for (std::size_t i = 0; i <= before.size(); ++i) {
      const std::size_t partner = i < before.size() ? partners[i] : after.size();
      if (partner == kUnmatched) continue;
      if (old_unit < i || new_unit < partner)
        finer.push_back({edit.begin + before.slice(0, old_unit).size(),
                         edit.begin + before.slice(0, i).size(), after.slice(new_unit, partner)});
      old_unit = i + 1;
      new_unit = partner + 1;
    }
  }
  return finer;
}

std::string_view text_between(std::string_view from, const TextEdit& left, const TextEdit& right) {
  return from.substr(left.end, right.begin - left.end);
}

// Joins neighbouring edits for which `joins(left, the text between them, right)` holds.
template <typename Predicate>
std::vector<TextEdit> join_edits(std::string_view from, std::span<const TextEdit> edits,
                                 const Predicate& joins) {
  std::vector<TextEdit> joined;
  for (std::size_t i = 0; i < edits.size(); ++i) {
    const TextEdit& edit = edits[i];
    if (i == 0 || !joins(edits[i - 1], text_between(from, edits[i - 1], edit), edit)) {
      joined.push_back(edit);
      continue;
    }
    joined.back().end = edit.end;
    joined.back().inserted = {joined.back().inserted.begin(), edit.inserted.end()};
  }
  return joined;
}

bool is_word(std::string_view text) {
  return std::ranges::all_of(text, is_word_byte);
}

// Treats a word that kept fewer than half of its letters as replaced: "red" becomes "green" in one
// edit, although both contain "re". `edits` all lie within one word of `from`.
void add_word_edits(std::string_view from, std::string_view to, std::span<const TextEdit> edits,
                    std::vector<TextEdit>& out) {
  std::size_t removed = 0;
  std::size_t inserted = 0;
  for (const TextEdit& edit : edits) {
    removed += edit.end - edit.begin;
    inserted += edit.inserted.size();
  }
  // The letters that the word keeps at either end, as far as they can matter.
  const auto kept_in = [&](const auto& first, const auto& last) {
    const auto limit =
        std::min(last - first, static_cast<std::ptrdiff_t>(removed + inserted + kMeaningfulBytes));
    return static_cast<std::size_t>(std::find_if_not(first, first + limit, is_word_byte) - first);
  };
  const std::string_view left =
      text_between(from, out.empty() ? TextEdit() : out.back(), edits.front());
  const std::string_view right = from.substr(edits.back().end);
  const std::size_t front = kept_in(left.rbegin(), left.rend());
  const std::size_t back = kept_in(right.begin(), right.end());
  const std::size_t kept = front + back + edits.back().end - edits.front().begin - removed;
  if (removed == 0 || inserted == 0 || kept >= std::max(removed, inserted)) {
    out.insert(out.end(), edits.begin(), edits.end());
    return;
  }
  std::vector<TextEdit> joined =
      join_edits(from, edits, [](const TextEdit&, std::string_view between, const TextEdit&) {
        return between.size() < kMeaningfulBytes;
      });
  const auto offset_of = [&](const TextEdit& edit) {
    return static_cast<std::size_t>(edit.inserted.data() - to.data());
  };
  if (TextEdit& first = joined.front(); front < kMeaningfulBytes) {
    first.begin -= front;
    first.inserted = to.substr(offset_of(first) - front, first.inserted.size() + front);
  }
  if (TextEdit& last = joined.back(); back < kMeaningfulBytes) {
    last.end += back;
    last.inserted = to.substr(offset_of(last), last.inserted.size() + back);
  }
  out.insert(out.end(), joined.begin(), joined.end());
}

}  // namespace

std::optional<std::vector<TextEdit>> find_edits(std::string_view from, std::string_view to) {
  if (from == to) return std::vector<TextEdit>();
  std::vector<TextEdit> edits = refine(from, {{0, from.size(), to}}, TextUnit::kLine);
  if (edits.size() > kTextEditsMax) return std::nullopt;
  edits = refine(from, edits, TextUnit::kToken);
  if (edits.size() > kTextEditsMax) return std::nullopt;
  // Where the number of words changed, a matching space does not show which words correspond.
  const auto spans_words = [&](const TextEdit& edit) {
    return edit.inserted.contains(' ') ||
           from.substr(edit.begin, edit.end - edit.begin).contains(' ');
  };
  edits = join_edits(from, edits,
                     [&](const TextEdit& left, std::string_view between, const TextEdit& right) {
                       return between == " " && (spans_words(left) || spans_words(right));
                     });
  edits = refine(from, edits, TextUnit::kCharacter);
  if (edits.size() > kTextEditsMax) return std::nullopt;

  std::vector<TextEdit> result;
  for (std::size_t first = 0, last = 1; first < edits.size(); first = last++) {
    while (last < edits.size() && is_word(text_between(from, edits[last - 1], edits[last]))) ++last;
    add_word_edits(from, to, std::span(edits).subspan(first, last - first), result);
  }
  return result;
}

}  // namespace waggle
