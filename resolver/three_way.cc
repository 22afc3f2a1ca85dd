#include "resolver/three_way.h"

#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "resolver/json/json_merge.h"
#include "resolver/moved_parts.h"
#include "resolver/text/character_merge.h"
#include "resolver/text/diff3.h"
#include "resolver/text/moves.h"

namespace waggle {
namespace {

// What a union leaves to be decided: it took both arrays, and a change before a removal.
bool is_united(const JsonConflict& conflict) {
  if (conflict.kind == JsonConflictKind::kDeleteEdit) return true;
  return conflict.ours.starts_with('[') && conflict.theirs.starts_with('[') &&
         conflict.kind != JsonConflictKind::kBothMoved;
}

std::string name_of(const JsonConflict& conflict) {
  std::string place = conflict.path.empty() ? "the whole value" : conflict.path;
  if (conflict.kind == JsonConflictKind::kBothChanged) return place;
  return fmt::format("{} ({})", place, to_text(conflict.kind));
}

// Numbers are compared by their text, and a stored value may have an older spelling.
Result<Json> parse_side(const Register& side, const MergeRule& rule) {
  Result<Json> document = parse_json_document(side.bytes);
  const bool respell =
      !rule.legacy_json && (side.bytes.contains("e+") || side.bytes.contains("-0"));
  if (document && respell) document = parse_json(document->canonical());
  return document;
}

void add_dispute(MoveDispute dispute, const Register& favored, ThreeWay& result) {
  if (dispute == MoveDispute::kUnresolved)
    result = {favored, {"the whole (a part was moved)"}};
  else if (dispute == MoveDispute::kFavoredSideWon && result.conflicts.empty())
    result.conflicts.emplace_back("a moved part");
}

std::optional<ThreeWay> merge_documents(const Register& base, const Register& ours,
                                        const Register& theirs, const MergeRule& rule) {
  const Result<Json> began = parse_side(base, rule);
  const Result<Json> first = parse_side(ours, rule);
  const Result<Json> second = parse_side(theirs, rule);
  if (!began || !first || !second) return std::nullopt;
  const bool favors_theirs = rule.favor == MergeFavor::kTheirs;
  JsonMergeOptions options{.favor = JsonFavor::kOurs,
                           .additive_numbers = rule.additive_numbers,
                           .array_keys = rule.array_keys};
  if (rule.legacy_moves) options.array_matching = ArrayMatching::kMovesUndoRemovals;
  if (rule.legacy_json) options.array_matching = ArrayMatching::kAlwaysAligned;
  if (rule.unite) {
    options.favor = JsonFavor::kUnion;
  } else if (favors_theirs) {
    options.favor = JsonFavor::kTheirs;
  }
  // What a union can't unite stays as the first side has it, so that side is the favored one.
  const bool exchanged = rule.unite && favors_theirs;
  const JsonMerge merged = exchanged ? merge_json(*began, *second, *first, options)
                                     : merge_json(*began, *first, *second, options);
  ThreeWay result;
  result.value = {ContentType::kJson, to_json(merged.value)};
  // Where it is what one side wrote, it stays as that side spelt it.
  if (result.value.bytes == to_json(*first)) {
    result.value = ours;
  } else if (result.value.bytes == to_json(*second)) {
    result.value = theirs;
  }
  for (const JsonConflict& conflict : merged.conflicts)
    if (!rule.unite || !is_united(conflict)) result.conflicts.push_back(name_of(conflict));
  if (rule.unite || rule.legacy_moves) return result;
  std::array versions{&*began, &*first, &*second, &merged.value};
  if (favors_theirs) std::swap(versions[1], versions[2]);
  add_dispute(check_moved_items(versions, rule), favors_theirs ? theirs : ours, result);
  return result;
}

ThreeWay merge_texts(const Register& base, const Register& ours, const Register& theirs,
                     const MergeRule& rule) {
  TextMergeOptions options;
  // Merging by line first gives the result that an agent, which knows no policies, computes itself.
  const bool by_character = rule.unit == TextUnit::kCharacter;
  options.unit = by_character ? TextUnit::kLine : rule.unit;
  options.markers = false;  // what stands is never a text that nobody wrote
  options.keeps_theirs = rule.favor == MergeFavor::kTheirs;
  options.ignores_moves = rule.legacy_moves;
  if (rule.unite && !by_character) options.favor = TextFavor::kUnion;
  TextMerge merged = merge_text(base.bytes, ours.bytes, theirs.bytes, options);
  const Register& favored = options.keeps_theirs ? theirs : ours;
  const Register& other = options.keeps_theirs ? ours : theirs;
  const auto dispute_in = [&](std::string_view text) {
    if (rule.legacy_moves || options.favor == TextFavor::kUnion) return MoveDispute::kNone;
    return check_moved_words({base.bytes, favored.bytes, other.bytes, text});
  };
  const auto mishandles_move = [&](std::string_view text) {
    return !rule.legacy_moves &&
           (reorders_lines(base.bytes, ours.bytes) || reorders_lines(base.bytes, theirs.bytes)) &&
           (merged.disputed_move || has_surplus_line(base.bytes, ours.bytes, theirs.bytes, text));
  };
  if (by_character && !merged.conflicts.empty())
    if (auto text = merge_characters(base.bytes, ours.bytes, theirs.bytes);
        text && !mishandles_move(*text) && dispute_in(*text) == MoveDispute::kNone)
      return {{ContentType::kText, *std::move(text)}, {}};
  ThreeWay result;
  for (const TextConflict& conflict : merged.conflicts)
    result.conflicts.push_back(fmt::format("line {}", conflict.ours_line));
  result.value = {ContentType::kText, std::move(merged.text)};
  add_dispute(dispute_in(result.value.bytes), favored, result);
  return result;
}

}  // namespace

std::optional<ThreeWay> merge_three_way(const Register& base, const Register& ours,
                                        const Register& theirs, const MergeRule& rule) {
  if (base.content != ours.content || ours.content != theirs.content) return std::nullopt;
  std::optional<ThreeWay> merged;
  if (ours.content == ContentType::kJson) {
    merged = merge_documents(base, ours, theirs, rule);
  } else if (ours.content == ContentType::kText) {
    merged = merge_texts(base, ours, theirs, rule);
  }
  // Both sides together may be more than a value may be.
  if (merged && merged->value.bytes.size() > limits::kValueBytes) return std::nullopt;
  return merged;
}

std::optional<Register> apply_change(const Register& known, const Register& from,
                                     const Register& to, const MergeRule& rule) {
  // A disputed move would take all of `to`, and not only its change.
  std::optional<ThreeWay> merged = merge_three_way(
      from, known, to,
      {.favor = MergeFavor::kTheirs, .array_keys = rule.array_keys, .legacy_moves = true});
  if (!merged) return std::nullopt;
  return std::move(merged->value);
}

Result<Register> merge_sides(const ParkedConflict& conflict) {
  // From nothing a removal would look like an addition of the other side.
  if (!conflict.ancestor)
    return failed(Code::kConflict,
                  "cannot merge: the sides have no retained common ancestor; choose a side or "
                  "supply a value");
  std::optional<Register> value;
  for (const ConflictSide& side : conflict.sides) {
    if (!side.value) return failed(Code::kConflict, "cannot merge: one side is a deletion");
    if (!value) {
      value = side.value;
      continue;
    }
    const std::optional<ThreeWay> both = merge_three_way(*conflict.ancestor, *value, *side.value);
    if (!both || !both->conflicts.empty())
      return failed(
          Code::kConflict,
          fmt::format("the sides conflict{}; choose a side or supply a value",
                      both && !both->conflicts.empty() ? " in " + both->conflicts.front()
                                                       : std::string(", and can't be merged")));
    value = both->value;
  }
  return *value;
}

}  // namespace waggle
