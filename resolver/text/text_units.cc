#include "resolver/text/text_units.h"

#include <array>
#include <cstring>
#include <string>
#include <utility>

#include "base/hash.h"

namespace waggle {
namespace {

enum class ByteClass : std::uint8_t { kWord, kSpace, kOther };

// Not <cctype>, whose answer depends on the locale.
ByteClass class_of(char byte) {
  if ((byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') || byte == '_' ||
      (byte >= '0' && byte <= '9') || static_cast<unsigned char>(byte) >= 0x80)
    return ByteClass::kWord;
  return byte == ' ' || (byte >= '\t' && byte <= '\r') ? ByteClass::kSpace : ByteClass::kOther;
}

std::size_t line_end(std::string_view text, std::size_t start) {
  const std::size_t newline = text.find('\n', start);
  return newline == std::string_view::npos ? text.size() : newline + 1;
}

std::size_t token_end(std::string_view text, std::size_t start) {
  const ByteClass first = class_of(text[start]);
  std::size_t end = start + 1;
  if (first == ByteClass::kOther) return end;
  while (end < text.size() && class_of(text[end]) == first) ++end;
  return end;
}

std::size_t unit_end(std::string_view text, std::size_t start, TextUnit unit) {
  if (unit == TextUnit::kLine) return line_end(text, start);
  if (unit == TextUnit::kToken) return token_end(text, start);
  std::size_t end = start + 1;
  while (end < text.size() && !starts_character(text[end])) ++end;
  return end;
}

// Numbers the units as they come. The seed is of the texts themselves, by a hash that resists an
// adversary, so nobody can choose units that meet in one slot; it does not reach a result.
class UnitTable {
 public:
  explicit UnitTable(const ChainHash& seed) {
    std::memcpy(&start_, seed.data(), sizeof start_);
    std::memcpy(&factor_, seed.data() + sizeof start_, sizeof factor_);
    factor_ |= 1;
    of_byte_.fill(kNone);
  }

  std::uint32_t number_of(std::string_view bytes) {
    if (bytes.size() == 1) {  // most tokens
      std::uint32_t& number = of_byte_[static_cast<unsigned char>(bytes.front())];
      if (number == kNone) number = next_++;
      return number;
    }
    const std::uint64_t key = key_of(bytes);
    Slot& slot = slot_of(key, bytes);
    if (slot.data != nullptr) return slot.number;
    slot = {key, bytes.data(), static_cast<std::uint32_t>(bytes.size()), next_++};
    const std::uint32_t number = slot.number;
    if (++used_ > slots_.size() / 2) grow();
    return number;
  }

 private:
  __extension__ using Product = unsigned __int128;
  static constexpr std::uint32_t kNone = UINT32_MAX;

  struct Slot {
    std::uint64_t key = 0;
    const char* data = nullptr;  // null: free
    std::uint32_t size = 0;
    std::uint32_t number = 0;

    [[nodiscard]] bool holds(std::uint64_t other, std::string_view bytes) const {
      return key == other && size == bytes.size() &&
             (size <= sizeof key || std::memcmp(data, bytes.data(), size) == 0);
    }
  };

  // That of the unit, or the free one for it.
  [[nodiscard]] Slot& slot_of(std::uint64_t key, std::string_view bytes) {
    std::size_t at = mixed(key ^ start_ ^ bytes.size());
    for (;; ++at) {
      Slot& slot = slots_[at % slots_.size()];
      if (slot.data == nullptr || slot.holds(key, bytes)) return slot;
    }
  }
  void grow() {
    std::vector<Slot> old(4 * slots_.size());
    old.swap(slots_);
    for (const Slot& slot : old)
      if (slot.data != nullptr) slot_of(slot.key, {slot.data, slot.size}) = slot;
  }

  // Both halves of the product: each bit of the result depends on all of the seed's.
  [[nodiscard]] std::uint64_t mixed(std::uint64_t word) const {
    const Product product = static_cast<Product>(word) * factor_;
    return static_cast<std::uint64_t>(product >> 64) ^ static_cast<std::uint64_t>(product);
  }
  // A short unit is its own key.
  [[nodiscard]] std::uint64_t key_of(std::string_view bytes) const {
    std::uint64_t word = 0;
    std::uint64_t key = 0;
    for (; bytes.size() > sizeof word; bytes.remove_prefix(sizeof word)) {
      std::memcpy(&word, bytes.data(), sizeof word);
      key = mixed(key ^ word ^ start_);
    }
    word = 0;
    std::memcpy(&word, bytes.data(), bytes.size());
    return key ^ word;
  }

  std::vector<Slot> slots_ = std::vector<Slot>(16);  // a power of two, at most half full
  std::size_t used_ = 0;
  std::uint64_t start_ = 0;
  std::uint64_t factor_ = 0;
  std::uint32_t next_ = 0;
  std::array<std::uint32_t, 256> of_byte_;
};

ChainHash seed_of(std::initializer_list<UnitText*> texts) {
  std::string hashes;
  for (const UnitText* text : texts)
    for (const std::uint8_t byte : chain_hash(text->slice(0, text->size())))
      hashes.push_back(static_cast<char>(byte));
  return chain_hash(hashes);
}

}  // namespace

bool is_word_byte(char byte) {
  return class_of(byte) == ByteClass::kWord;
}

UnitText::UnitText(std::string_view text, TextUnit unit) : text_(text), starts_{0} {
  while (starts_.back() < text.size())
    starts_.push_back(static_cast<std::uint32_t>(unit_end(text, starts_.back(), unit)));
  numbers_.resize(size());
}

UnitText::UnitText(std::string_view text, std::vector<std::uint32_t> starts)
    : text_(text), starts_(std::move(starts)) {
  numbers_.resize(size());
}

void number_units(std::initializer_list<UnitText*> texts) {
  UnitTable table(seed_of(texts));
  for (UnitText* text : texts)
    for (std::size_t i = 0; i < text->size(); ++i)
      text->numbers_[i] = table.number_of(text->slice(i, i + 1));
}

}  // namespace waggle
