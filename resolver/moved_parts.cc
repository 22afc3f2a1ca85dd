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

struct PlacedWord {
  std::size_t begin, end, line;
  std::uint32_t number;
};
using PlacedWords = std::span<const PlacedWord>;

std::vector<PlacedWord> placed_words(const UnitText& tokens) {
  std::vector<PlacedWord> words;
  for (std::size_t i = 0, at = 0, line = 0; i < tokens.size(); ++i) {
    const std::string_view token = tokens.slice(i, i + 1);
    if (is_word_byte(token.front()))
      words.push_back({at, at + token.size(), line, tokens.numbers()[i]});
    if (token.contains('\n')) ++line;
    at += token.size();
  }
  return words;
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

  [[nodiscard]] MoveDispute dispute() {
    std::vector<const PartCounts*> movable;
    for (const Item& item : items_) {
      // Cells are overwritten, not moved.
      const auto& lengths = item.array->lengths;
      if (!item.has_id && lengths[0] == lengths[1] && lengths[0] == lengths[2]) continue;
      if (item.version == 0) {
        PartCounts& counts = counts_[item.words];
        ++counts[0];
        // What was removed along with its enclosing item has not moved.
        if (item.owner->present[1] && item.owner->present[2]) movable.push_back(&counts);
        for (const std::string& word : item.words)
          if (!origins_.emplace(word, &item).second) origins_[word] = nullptr;
      } else if (PartCounts* counts = recognize(item)) {
        ++(*counts)[item.version];
      }
    }
    MoveDispute worst = MoveDispute::kNone;
    for (const PartCounts* counts : movable) worst = std::max(worst, dispute_of(*counts));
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
    bool has_id = false;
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
  }

  void collect(const Json& value, Node& node, const Node& owner) {
    const auto nests = [](const Json& one) { return one.object() || one.array(); };
    if (const Json::Object* object = value.object()) {
      for (const auto& [name, member] : *object)
        if (nests(member)) collect(member, nodes_[{&node, {name}}], owner);
    } else if (const Json::Array* array = value.array()) {
      node.lengths[version_] += array->size();
      for (const Json& element : *array) {
        identify(element, items_.emplace_back(Item{version_, &node, &owner}));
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
  std::vector<UnitText> tokens;
  tokens.reserve(versions.size());
  for (const std::string_view text : versions) tokens.emplace_back(text, TextUnit::kToken);
  number_units({&tokens.at(0), &tokens.at(1), &tokens.at(2), &tokens.at(3)});
  std::array<std::vector<PlacedWord>, 4> words;
  std::vector<PartCounts> counts;
  for (std::size_t version = 0; version < versions.size(); ++version) {
    words[version] = placed_words(tokens[version]);
    for (const PlacedWord& word : words[version]) {
      if (word.number >= counts.size()) counts.resize(word.number + 1);
      ++counts[word.number][version];
    }
  }
  MoveDispute worst = MoveDispute::kNone;
  if (std::ranges::all_of(counts,
                          [&](const PartCounts& one) { return dispute_of(one) == worst; }) ||
      !std::ranges::all_of(versions, is_utf8))
    return worst;
  for (const std::size_t side : {1U, 2U}) {
    std::vector<WordEdit> edits;
    for (const TextEdit& edit :
         find_edits(versions[0], versions[side]).value_or(std::vector<TextEdit>())) {
      const auto at = static_cast<std::size_t>(edit.inserted.data() - versions[side].data());
      edits.push_back({words_touching(words[0], edit.begin, edit.end),
                       words_touching(words[side], at, at + edit.inserted.size())});
    }
    worst = std::max(worst, dispute_of(edits, counts));
  }
  return worst;
}

MoveDispute check_moved_items(const std::array<const Json*, 4>& versions, const MergeRule& rule) {
  return ItemCensus(versions, rule).dispute();
}

}  // namespace waggle
