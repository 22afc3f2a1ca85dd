#include "base/glob.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace waggle {

namespace {

// Only the last `*` is ever taken back: what an earlier one could take more, the last one can too.
// `takes`: whether that byte of the pattern, which is no `*`, stands for that byte of the text.
template <typename Takes>
bool match(std::string_view pattern, std::string_view text, const Takes& takes) {
  // What stands behind the last `*` has one place: most texts are told from there at once.
  if (const std::size_t last = pattern.rfind('*'); last != std::string_view::npos) {
    for (; pattern.size() > last + 1; pattern.remove_suffix(1), text.remove_suffix(1))
      if (text.empty() || !takes(pattern.back(), text.back())) return false;
  }
  std::size_t at = 0;
  std::size_t in = 0;
  std::size_t star = std::string_view::npos;  // of the last `*` passed
  std::size_t star_end = 0;                   // where the text that it takes ends
  while (in < text.size()) {
    if (at < pattern.size() && pattern[at] == '*') {
      star = at++;
      star_end = in;
    } else if (at < pattern.size() && takes(pattern[at], text[in])) {
      ++at;
      ++in;
    } else if (star != std::string_view::npos) {
      at = star + 1;
      in = ++star_end;
    } else {
      return false;
    }
  }
  while (at < pattern.size() && pattern[at] == '*') ++at;
  return at == pattern.size();
}

// For each byte where a text can have it, 64 places in a word.
class Places {
 public:
  // A `?` of the text can be every byte.
  explicit Places(std::string_view text)
      : size_(text.size()), words_(text.size() / 64 + 2), places_(256 * words_) {
    for (std::size_t i = 0; i < text.size(); ++i)
      places_[row(text[i]) + i / 64] |= std::uint64_t{1} << (i % 64);
    if (text.find('?') == std::string_view::npos) return;
    const std::uint64_t* any = &places_[row('?')];
    for (std::size_t at = 0; at < places_.size(); at += words_)
      for (std::size_t i = 0; i < words_; ++i) places_[at + i] |= any[i];
  }

  // Where the piece, which has no `*`, first stands at or after `from`; npos: nowhere.
  [[nodiscard]] std::size_t find(std::string_view piece, std::size_t from) const {
    for (; from + piece.size() <= size_; from += 64) {
      const std::size_t more = size_ - piece.size() - from;  // starts behind the first one
      std::uint64_t starts = ~std::uint64_t{0} >> (63 - std::min<std::size_t>(more, 63));
      for (std::size_t i = 0; i < piece.size() && starts != 0; ++i)
        if (piece[i] != '?') starts &= from_place(piece[i], from + i);
      if (starts != 0) return from + static_cast<std::size_t>(std::countr_zero(starts));
    }
    return std::string_view::npos;
  }

 private:
  [[nodiscard]] std::size_t row(char byte) const {
    return static_cast<unsigned char>(byte) * words_;
  }
  [[nodiscard]] std::uint64_t from_place(char byte, std::size_t place) const {
    const std::uint64_t* word = &places_[row(byte) + place / 64];
    return word[0] >> (place % 64) | word[1] << 1 << (63 - place % 64);
  }

  std::size_t size_;
  std::size_t words_;  // of a row, with one that stays empty
  std::vector<std::uint64_t> places_;
};

// Whether a text can match both, which have no `*` and one length. Without a branch: it is compiled
// to steps of many bytes.
bool alike(std::string_view a, std::string_view b) {
  unsigned char differ = 0;
  for (std::size_t i = 0; i < a.size(); ++i)
    differ |= a[i] == b[i] || a[i] == '?' || b[i] == '?' ? 0 : 1;
  return differ == 0;
}

std::string with_star(std::string_view folder) {
  return std::string(folder) + '*';
}

}  // namespace

bool glob_match(std::string_view pattern, std::string_view text) {
  if (pattern.ends_with('/')) return glob_match(with_star(pattern), text);
  return match(pattern, text, [](char one, char byte) { return one == '?' || one == byte; });
}

// The inner pattern as a text in which a `*` is a byte that only a `*` stands for.
bool glob_covers(std::string_view outer, std::string_view inner) {
  if (outer.ends_with('/')) return glob_covers(with_star(outer), inner);
  if (inner.ends_with('/')) return glob_covers(outer, with_star(inner));
  return match(outer, inner,
               [](char one, char byte) { return byte != '*' && (one == '?' || one == byte); });
}

bool has_wildcard(std::string_view text) {
  return text.find_first_of("*?") != std::string_view::npos;
}

bool is_plain_key(std::string_view pattern) {
  return !has_wildcard(pattern) && !pattern.ends_with('/');
}

// Two that have a `*` each share a text if what stands before the first ones, and behind the last
// ones, can be the same: one `*` takes all that is between in the other. Where only one has it, the
// other is a text with gaps, in which each piece between two stars takes its first place.
bool globs_overlap(std::string_view a, std::string_view b) {
  if (a.ends_with('/')) return globs_overlap(with_star(a), b);
  if (b.ends_with('/')) return globs_overlap(a, with_star(b));
  if (a.find('*') == std::string_view::npos) std::swap(a, b);
  const std::size_t star = a.find('*');
  if (star == std::string_view::npos) return a.size() == b.size() && alike(a, b);
  const std::size_t other = b.find('*');
  const bool both = other != std::string_view::npos;
  const std::size_t head = both ? std::min(star, other) : star;
  const std::size_t behind = a.size() - a.rfind('*') - 1;
  const std::size_t tail = both ? std::min(behind, b.size() - b.rfind('*') - 1) : behind;
  if (head + tail > b.size()) return false;
  if (!alike(a.substr(0, head), b.substr(0, head)) ||
      !alike(a.substr(a.size() - tail), b.substr(b.size() - tail)))
    return false;
  if (both) return true;
  a = a.substr(head, a.size() - head - tail);
  b = b.substr(head, b.size() - head - tail);
  if (a.find_first_not_of('*') == std::string_view::npos) return true;
  const Places places(b);
  std::size_t from = 0;
  while (!a.empty()) {
    const std::string_view piece = a.substr(0, a.find('*'));
    from = places.find(piece, from);
    if (from == std::string_view::npos) return false;
    from += piece.size();
    a.remove_prefix(std::min(a.size(), piece.size() + 1));
  }
  return true;
}

std::string_view glob_prefix(std::string_view pattern) {
  return pattern.substr(0, pattern.find_first_of("*?"));
}

}  // namespace waggle
