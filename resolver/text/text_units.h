#pragma once

// A text cut into the units that a merge compares. The units of a text put
// together are the text, byte by byte; nothing is normalised, so "\r\n" and "\n" are different line
// ends.
//
//   kLine       up to and with '\n'; the last line may lack it, and is then a different unit
//   kToken      a run of word bytes (A-Z a-z 0-9 _ and all of 0x80 and above, so UTF-8 is never
//               cut), a run of white space, or any other byte alone
//   kCharacter  a Unicode scalar value in UTF-8
//
// Cost: linear, and nobody can choose units whose hashes collide.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string_view>
#include <vector>

namespace waggle {

enum class TextUnit : std::uint8_t { kLine, kToken, kCharacter };
using UnitNumbers = std::vector<std::uint32_t>;

// REQUIRES: the text outlives it, and has less than 4 GiB.
class UnitText {
 public:
  UnitText(std::string_view text, TextUnit unit);
  // Cut by the caller: where each unit starts, and the text's size.
  UnitText(std::string_view text, std::vector<std::uint32_t> starts);

  [[nodiscard]] std::size_t size() const { return starts_.size() - 1; }
  // Units [begin, end).
  [[nodiscard]] std::string_view slice(std::size_t begin, std::size_t end) const {
    return text_.substr(starts_[begin], starts_[end] - starts_[begin]);
  }
  // One number a unit, see number_units(); zeros before.
  [[nodiscard]] const UnitNumbers& numbers() const { return numbers_; }

  friend void number_units(std::initializer_list<UnitText*> texts);

 private:
  std::string_view text_;
  std::vector<std::uint32_t> starts_;  // of each unit, and the text's size
  UnitNumbers numbers_;
};

// Numbers the units from 0 without gaps: two units of these texts have the same number iff they
// have the same bytes.
void number_units(std::initializer_list<UnitText*> texts);

// True iff the byte is part of a token that is a word.
[[nodiscard]] bool is_word_byte(char byte);
// False for a continuation byte of UTF-8.
[[nodiscard]] inline bool starts_character(char byte) {
  return (static_cast<unsigned char>(byte) & 0xc0) != 0x80;
}

[[nodiscard]] inline std::size_t count_characters(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, starts_character));
}

}  // namespace waggle
