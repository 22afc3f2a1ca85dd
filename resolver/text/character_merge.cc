#include "resolver/text/character_merge.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/check.h"
#include "base/text.h"
#include "crdt/sequence/sequence.h"
#include "resolver/text/text_edits.h"
#include "resolver/text/text_units.h"

namespace waggle {
namespace {

// Replacements of neighbouring characters are in different places. An insertion beside a
// replacement is in the same place.
bool in_same_place(const TextEdit& a, const TextEdit& b) {
  if (a.begin == a.end || b.begin == b.end) return a.begin <= b.end && b.begin <= a.end;
  return a.begin < b.end && b.begin < a.end;
}

// True if `longer` inserts what `shorter` does, perhaps with more before or after it. Unless both
// replace the same text, that must be whole words: "a" is not the beginning of "and".
bool includes_insertion(const TextEdit& longer, const TextEdit& shorter) {
  const std::string_view whole = longer.inserted;
  const std::string_view part = shorter.inserted;
  if (whole.size() <= part.size()) return whole == part;
  const bool replace_same =
      longer.begin < longer.end && longer.begin == shorter.begin && longer.end == shorter.end;
  const auto may_split = [&](std::size_t at) {
    return replace_same || !is_word_byte(whole[at - 1]) || !is_word_byte(whole[at]);
  };
  return (whole.starts_with(part) && may_split(part.size())) ||
         (whole.ends_with(part) && may_split(whole.size() - part.size()));
}

// Of two insertions in one place, drops the one that the other includes. Each is paired only once.
void drop_repeated_insertions(std::vector<TextEdit>& first, std::vector<TextEdit>& second) {
  auto a = first.begin();
  auto b = second.begin();
  while (a != first.end() && b != second.end()) {
    if (!a->inserted.empty() && !b->inserted.empty() && in_same_place(*a, *b)) {
      const auto [shorter, longer] =
          a->inserted.size() < b->inserted.size() ? std::pair(a, b) : std::pair(b, a);
      if (includes_insertion(*longer, *shorter)) {
        shorter->inserted = {};
        ++a;
        ++b;
        continue;
      }
    }
    if (a->end < b->end)
      ++a;
    else
      ++b;
  }
}

// Orders the insertions at one position, so that each stays next to the text that it belongs to. A
// new line or word goes before an addition to the following one, and after an addition to the
// preceding one. A replacement comes last, because it stands for the text after the position.
int rank_of(const TextEdit& edit) {
  if (edit.begin < edit.end || edit.inserted.empty()) return 5;
  const auto separation = [](char byte) { return byte == '\n' ? 2 : is_word_byte(byte) ? 0 : 1; };
  return 2 + separation(edit.inserted.front()) - separation(edit.inserted.back());
}

// The shared text orders concurrent insertions by writer, so each rank of a side gets its own.
using EditsByWriter = std::map<std::string, std::vector<SequenceEdit>>;

void add_side(std::string_view base, const std::vector<TextEdit>& edits, int side,
              EditsByWriter& writers) {
  std::size_t byte = 0;
  std::uint64_t position = 0;
  for (const TextEdit& edit : edits) {
    position += count_characters(base.substr(byte, edit.begin - byte));
    byte = edit.begin;
    writers[fmt::format("{}{}", rank_of(edit), side)].push_back(
        {position,
         count_characters(base.substr(edit.begin, edit.end - edit.begin)),
         {std::string(edit.inserted)}});
  }
}

}  // namespace

std::optional<std::string> merge_characters(std::string_view base, std::string_view ours,
                                            std::string_view theirs) {
  if (!is_utf8(base) || !is_utf8(ours) || !is_utf8(theirs)) return std::nullopt;
  const auto [lesser, greater] = std::minmax(ours, theirs);
  std::optional<std::vector<TextEdit>> first = find_edits(base, lesser);
  if (!first) return std::nullopt;
  std::optional<std::vector<TextEdit>> second = find_edits(base, greater);
  if (!second) return std::nullopt;
  drop_repeated_insertions(*first, *second);
  EditsByWriter writers;
  add_side(base, *first, 0, writers);
  add_side(base, *second, 1, writers);

  Sequence text;
  Revision revision;
  const auto commit = [&](const std::string& writer, const std::vector<SequenceEdit>& edits,
                          Revision seen) {
    revision = revision.next();
    const Status applied =
        text.edit(edits, {revision, 0, {AgentId(writer), Incarnation(1), Seq(1)}},
                  {seen, [](const Dot&) { return false; }});
    WAGGLE_CHECK(applied.has_value(), applied.error().text);
  };
  commit("base", {{0, 0, {std::string(base)}}}, revision);
  const Revision of_base = revision;
  for (auto& [writer, edits] : writers) {
    // From the end backwards, every position still refers to the base.
    std::ranges::reverse(edits);
    commit(writer, edits, of_base);
  }
  return text.text();
}

}  // namespace waggle
