#include "resolver/moved_parts.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "resolver/text/text_edits.h"
#include "resolver/text/text_units.h"

namespace waggle {
namespace {

// How often a part occurs in each of the four versions.
using PartCounts = std::array<int, 4>;

MoveDispute dispute_of(const PartCounts& counts) {
  const auto [base, favored, other, result] = counts;
  if (base != 1 || std::max(favored, other) != 1 || result == std::min(favored, other))
    return MoveDispute::kNone;
  return result == favored ? MoveDispute::kFavoredSideWon : MoveDispute::kUnresolved;
}

// Fewer words than a phrase recur in new text by chance. A passage never does.
constexpr std::size_t kPhraseWords = 3;
constexpr std::size_t kPassageWords = 8;

struct PlacedWord {
  std::size_t begin, end, line;
  std::uint32_t number = 0;
  std::uint32_t phrase = 0;  // the number of the kPhraseWords words that begin here
};
using PlacedWords = std::span<const PlacedWord>;

// The scripts that have no spaces take three or more bytes for a character.
bool starts_wide_character(char byte) {
  return static_cast<unsigned char>(byte) >= 0xe0;
}

// With `unspaced`, each wide character is a word.
std::vector<PlacedWord> placed_words(std::string_view text, bool unspaced) {
  std::vector<PlacedWord> words;
  for (std::size_t at = 0, line = 0; at < text.size(); ++at) {
    if (text[at] == '\n') ++line;
    if (!is_word_byte(text[at])) continue;
    if (words.empty() || words.back().end < at ||
        (unspaced && starts_character(text[at]) &&
         (starts_wide_character(text[at]) || starts_wide_character(text[words.back().begin]))))
      words.push_back({at, at, line});
    ++words.back().end;
  }
  return words;
}

// Numbers each run of `length` words in the `field` of its first word, and counts the numbers.
std::vector<PartCounts> count_word_runs(const std::array<std::string_view, 4>& versions,
                                        std::array<std::vector<PlacedWord>, 4>& words,
                                        std::size_t length, std::uint32_t PlacedWord::* field) {
  std::string text;
  std::vector<std::uint32_t> starts{0};
  for (std::size_t version = 0; version < versions.size(); ++version)
    for (PlacedWords rest = words[version]; !rest.empty(); rest = rest.subspan(1)) {
      for (const PlacedWord& word : rest.first(std::min(length, rest.size())))
        text.append(versions[version], word.begin, word.end - word.begin).push_back(' ');
      starts.push_back(static_cast<std::uint32_t>(text.size()));
    }
  UnitText runs(text, std::move(starts));
  number_units({&runs});
  std::vector<PartCounts> counts;
  for (std::size_t version = 0, run = 0; version < versions.size(); ++version)
    for (PlacedWord& word : words[version]) {
      word.*field = runs.numbers()[run++];
      if (word.*field >= counts.size()) counts.resize(word.*field + 1);
      ++counts[word.*field][version];
    }
  return counts;
}

PlacedWords words_touching(PlacedWords words, std::size_t begin, std::size_t end) {
  return {std::ranges::upper_bound(words, begin, {}, &PlacedWord::end),
          std::ranges::lower_bound(words, end, {}, &PlacedWord::begin)};
}

// Chance matches split a rewritten sentence into many edits, so this much of a line counts with
// each.
constexpr std::size_t kContextBytes = 40;

struct WordEdit {
  PlacedWords removed, inserted;
};

// The worst dispute about a word that these edits of one side move.
MoveDispute dispute_of(const std::vector<WordEdit>& edits, const std::vector<PartCounts>& counts) {
  std::vector<bool> removed(counts.size());
  std::vector<bool> inserted(counts.size());
  for (const WordEdit& edit : edits) {
    for (const PlacedWord& word : edit.removed) removed[word.number] = true;
    for (const PlacedWord& word : edit.inserted) inserted[word.number] = true;
  }
  const auto count_unpaired = [&](PlacedWords words) {
    return std::ranges::count_if(words, [&](const PlacedWord& word) {
      return removed[word.number] != inserted[word.number];
    });
  };
  std::vector<std::pair<std::size_t, std::size_t>> new_words;  // by line and offset
  for (const WordEdit& edit : edits)
    for (const PlacedWord& word : edit.inserted)
      if (!removed[word.number] && (new_words.empty() || new_words.back().second < word.begin))
        new_words.emplace_back(word.line, word.begin);
  const auto new_words_around = [&](PlacedWords run) {
    const auto at = [&](std::size_t offset) {
      return std::ranges::lower_bound(new_words, std::pair(run[0].line, offset));
    };
    return at(run.back().end + kContextBytes) -
           at(run[0].begin - std::min(run[0].begin, kContextBytes));
  };
  // A word that new text has replaced has not moved.
  std::map<std::uint32_t, const WordEdit*> origins;
  for (const WordEdit& edit : edits)
    if (count_unpaired(edit.inserted) < std::ssize(edit.removed))
      for (const PlacedWord& word : edit.removed)
        if (counts[word.number][0] == 1) origins[word.number] = &edit;
  MoveDispute worst = MoveDispute::kNone;
  for (const WordEdit& edit : edits) {
    const auto replaced = count_unpaired(edit.removed);
    for (PlacedWords rest = edit.inserted; !rest.empty();) {
      const PlacedWords line(rest.begin(),
                             std::ranges::upper_bound(rest, rest[0].line, {}, &PlacedWord::line));
      rest = rest.subspan(line.size());
      auto moved = line | std::views::filter([&](const PlacedWord& word) {
                     return origins.contains(word.number) && origins.at(word.number) != &edit;
                   });
      // Amid new text, or in place of other text, a word is a coincidence.
      if (std::ranges::distance(moved) <= std::max(new_words_around(line), replaced)) continue;
      for (const PlacedWord& word : moved) worst = std::max(worst, dispute_of(counts[word.number]));
    }
  }
  return worst;
}

// Words that recur in order have moved, whatever surrounds them, if they are a passage or most of
// what the edit removed.
MoveDispute dispute_of(const WordEdit& edit, const std::vector<PartCounts>& phrases) {
  MoveDispute worst = MoveDispute::kNone;
  if (edit.inserted.size() >= edit.removed.size()) return worst;
  const std::size_t enough = std::min(edit.removed.size() / 2 + 1, kPassageWords);
  for (std::size_t first = 0, i = 0; i + kPhraseWords <= edit.removed.size(); ++i) {
    const auto& counts = phrases[edit.removed[i].phrase];
    // A phrase that the base repeats continues a run, but does not start one.
    if (dispute_of(counts) == MoveDispute::kNone && (counts[0] == 1 || first == i))
      first = i + 1;
    else if (i + kPhraseWords - first >= enough)
      worst = std::max(worst, dispute_of(counts));
  }
  return worst;
}

MoveDispute dispute_of(const std::array<std::string_view, 4>& versions, bool unspaced) {
  std::array<std::vector<PlacedWord>, 4> words;
  for (std::size_t version = 0; version < versions.size(); ++version)
    words[version] = placed_words(versions[version], unspaced);
  const auto counts = count_word_runs(versions, words, 1, &PlacedWord::number);
  const auto phrases = count_word_runs(versions, words, kPhraseWords, &PlacedWord::phrase);
  MoveDispute worst = MoveDispute::kNone;
  const auto is_undisputed = [](const PartCounts& one) {
    return dispute_of(one) == MoveDispute::kNone;
  };
  if ((std::ranges::all_of(counts, is_undisputed) && std::ranges::all_of(phrases, is_undisputed)) ||
      !std::ranges::all_of(versions, is_utf8))
    return worst;
  for (const std::size_t side : {1U, 2U}) {
    std::vector<WordEdit> edits;
    for (const TextEdit& edit :
         find_edits(versions[0], versions[side]).value_or(std::vector<TextEdit>())) {
      const auto at = static_cast<std::size_t>(edit.inserted.data() - versions[side].data());
      edits.push_back({words_touching(words[0], edit.begin, edit.end),
                       words_touching(words[side], at, at + edit.inserted.size())});
      worst = std::max(worst, dispute_of(edits.back(), phrases));
    }
    worst = std::max(worst, dispute_of(edits, counts));
  }
  return worst;
}

// The items of all arrays in the four versions of a document.
class ItemCensus {
 public:
  ItemCensus(const std::array<const Json*, 4>& versions, const MergeRule& rule) {
    for (const auto& [pointer, member] : rule.array_keys) id_members_.push_back(member);
    id_members_.emplace_back("id");
    for (; version_ < versions.size(); ++version_) {
      root_.present[version_] = true;
      collect(*versions[version_], root_, root_);
    }
  }

  // A cell is an item without an id, in an array whose length neither side has changed.
  [[nodiscard]] MoveDispute dispute(bool with_cells) {
    counts_.clear();
    origins_.clear();
    std::vector<std::pair<const Item*, const PartCounts*>> movable;
    std::map<std::pair<const Node*, std::size_t>, int> new_values;  // of the sides, by cell
    for (const Item& item : items_) {
      const auto& lengths = item.array->lengths;
      const bool is_cell = !item.has_id && lengths[0] == lengths[1] && lengths[0] == lengths[2];
      if (is_cell && (!with_cells || item.is_blank)) continue;
      if (item.version == 0) {
        PartCounts& counts = counts_[item.words];
        ++counts[0];
        // What was removed along with its enclosing item has not moved.
        if (item.owner->present[1] && item.owner->present[2]) movable.emplace_back(&item, &counts);
        for (const std::string& word : item.words)
          if (!origins_.emplace(word, &item).second) origins_[word] = nullptr;
      } else if (PartCounts* counts = recognize(item)) {
        ++(*counts)[item.version];
      } else if (is_cell && item.version < 3) {
        ++new_values[{item.array, item.index}];
      }
    }
    MoveDispute worst = MoveDispute::kNone;
    // A cell that both sides have overwritten with new values has not moved.
    for (const auto& [item, counts] : movable)
      if (dispute_of(*counts) > worst && new_values[{item->array, item->index}] < 2)
        worst = dispute_of(*counts);
    return worst;
  }

 private:
  using Words = std::vector<std::string>;
  // A path, in which an item is named by its words.
  struct Node {
    std::array<bool, 4> present{};
    std::array<std::size_t, 4> lengths{};
  };
  struct Item {
    std::size_t version;
    const Node* array;
    const Node* owner;  // the enclosing item, or the root
    std::size_t index;
    bool has_id = false;
    bool is_blank = false;
    Words words = {};
  };

  // Leaves out nested arrays, whose items count by themselves.
  static void add_words(const Json& value, Words& words) {
    if (const Json::Object* object = value.object()) {
      for (const auto& [name, member] : *object) add_words(member, words);
    } else if (const std::string* text = value.text()) {
      for (const auto word : std::views::split(*text, ' '))
        words.emplace_back(word.begin(), word.end());
    } else if (value.array() == nullptr) {
      words.push_back(to_json(value));
    }
  }

  void identify(const Json& value, Item& item) const {
    for (const std::string& name : id_members_) {
      if (value.object() == nullptr || !value.object()->contains(name)) continue;
      item.has_id = true;
      item.words = {name + " " + to_json(value.object()->at(name))};
      return;
    }
    add_words(value, item.words);
    if (const Json::Array* tuple = value.array())
      for (const Json& cell : *tuple) add_words(cell, item.words);
    item.is_blank =
        std::ranges::all_of(item.words, [](const auto& word) { return word == "null"; });
  }

  void collect(const Json& value, Node& node, const Node& owner) {
    const auto nests = [](const Json& one) { return one.object() || one.array(); };
    if (const Json::Object* object = value.object()) {
      for (const auto& [name, member] : *object)
        if (nests(member)) collect(member, nodes_[{&node, {name}}], owner);
    } else if (const Json::Array* array = value.array()) {
      for (const Json& element : *array) {
        identify(element,
                 items_.emplace_back(Item{version_, &node, &owner, node.lengths[version_]++}));
        if (!nests(element)) continue;
        Node& child = nodes_[{&node, items_.back().words}];
        child.present[version_] = true;
        collect(element, child, child);
      }
    }
  }

  // Returns the counts of the base's item that equals this one, or that is the only source of most
  // of its words. Words that several items of the base share do not count.
  PartCounts* recognize(const Item& item) {
    if (const auto equal = counts_.find(item.words); equal != counts_.end()) return &equal->second;
    std::map<const Item*, std::size_t> votes;
    std::size_t voters = item.words.size();
    for (const std::string& word : item.words)
      if (const auto origin = origins_.find(word); origin != origins_.end())
        origin->second != nullptr ? ++votes[origin->second] : --voters;
    for (const auto& [origin, count] : votes)
      if (2 * count > voters && 2 * (count + item.words.size() - voters) > origin->words.size())
        return &counts_.at(origin->words);
    return nullptr;
  }

  Words id_members_;
  std::size_t version_ = 0;  // the one being collected
  Node root_;
  std::map<std::pair<const Node*, Words>, Node> nodes_;  // by parent and name
  std::vector<Item> items_;                              // the base's come first
  std::map<Words, PartCounts> counts_;
  std::map<std::string_view, const Item*> origins_;  // null if the base repeats the word
};

}  // namespace

MoveDispute check_moved_words(const std::array<std::string_view, 4>& versions) {
  const MoveDispute spaced = dispute_of(versions, false);
  if (std::ranges::none_of(versions[0], starts_wide_character)) return spaced;
  return std::max(spaced, dispute_of(versions, true));
}

MoveDispute check_moved_items(const std::array<const Json*, 4>& versions, const MergeRule& rule) {
  ItemCensus census(versions, rule);
  // A cell that happens to equal an item of a list must not hide that item's move.
  return std::max(census.dispute(false), census.dispute(true));
}

}  // namespace waggle
