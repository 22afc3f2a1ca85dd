#pragma once

// Describes a binary layout once, for both writing and reading, in the encoding of base/bytes.h:
//
//   void layout(Fields& fields, Note& note) {
//     fields.fixed(note.process);
//     fields.string(note.text, kTextBytes);
//     if (fields.has_more()) fields.number(note.count);  // older releases did not write it
//   }
//
// Bounds apply only to reading. A layout must not change its value unless reads() is true.

#include <algorithm>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"
#include "base/hlc.h"
#include "base/ids.h"
#include "base/limits.h"

namespace waggle {

class Fields {
 public:
  explicit Fields(ByteWriter& out) : out_(&out) {}
  explicit Fields(ByteReader& in) : in_(&in) {}

  [[nodiscard]] bool reads() const { return in_ != nullptr; }
  // Whether an optional part follows. When writing, returns `written`.
  [[nodiscard]] bool has_more(bool written = true) const {
    return reads() ? !in_->at_end() : written;
  }

  // For integers that are not negative, and for enumerations.
  template <typename T>
  void number(T& value, std::type_identity_t<T> max) {
    if (!reads()) return out_->number(static_cast<std::uint64_t>(value));
    value = static_cast<T>(in_->number(static_cast<std::uint64_t>(max)));
  }
  template <std::integral T>
  void number(T& value) {
    number(value, std::numeric_limits<T>::max());
  }
  template <typename Tag>
  void number(StrongInt<Tag>& id, std::uint64_t max = limits::kNumberMax) {
    if (!reads()) return out_->number(id.value());
    id = StrongInt<Tag>(in_->number(max));
  }
  void signed_number(std::int64_t& value) {
    if (!reads()) return out_->signed_number(value);
    value = in_->signed_number();
  }
  template <typename T>
  void byte(T& value) {
    if (!reads()) return out_->u8(static_cast<std::uint8_t>(value));
    value = static_cast<T>(in_->u8());
  }
  // One byte, lowest bit first.
  void flags(std::initializer_list<bool*> bits) {
    unsigned packed = 0;
    for (unsigned i = 0; const bool* bit : bits) packed |= unsigned{*bit} << i++;
    byte(packed);
    if (reads())
      for (unsigned i = 0; bool* bit : bits) *bit = (packed >> i++ & 1) != 0;
  }
  void fixed(std::uint64_t& value) {
    if (!reads()) return out_->fixed64(value);
    value = in_->fixed64();
  }
  template <typename Tag>
  void fixed(StrongInt<Tag>& id) {
    if (!reads()) return out_->fixed64(id.value());
    id = StrongInt<Tag>(in_->fixed64());
  }
  void fixed(Hlc& time) { fixed(time.bits); }
  void fixed(Hash128& hash) {
    fixed(hash.high);
    fixed(hash.low);
  }
  void string(std::string& text, std::size_t max = SIZE_MAX) {
    if (!reads()) return out_->string(text);
    text = in_->string(max);
  }
  template <typename Tag>
  void string(StrongText<Tag>& name) {
    if (!reads()) return out_->string(name.value());
    name.assign(in_->string(std::is_same_v<Tag, KeyTag> ? limits::kKeyBytes : limits::kIdBytes));
  }
  // All remaining bytes, without a length.
  void rest(std::string& bytes) {
    if (!reads()) return out_->raw(bytes);
    bytes = in_->take(in_->remaining());
  }
  // A count, and then the elements.
  template <typename T, typename Each>
  void list(std::vector<T>& elements, std::size_t max, const Each& each) {
    std::size_t count = elements.size();
    number(count, reads() ? std::min(max, in_->remaining()) : max);
    if (reads()) elements.resize(count);
    for (T& element : elements) each(element);
  }
  // Elements up to the end, without a count.
  template <typename T, typename Each>
  void series(std::vector<T>& elements, const Each& each) {
    for (std::size_t i = 0; has_more(i < elements.size()); ++i)
      each(reads() ? elements.emplace_back() : elements[i]);
  }

 private:
  ByteWriter* out_ = nullptr;
  ByteReader* in_ = nullptr;
};

// `context` is passed on to the layout.
template <typename T>
[[nodiscard]] std::string encode_fields(const T& value, const auto&... context) {
  ByteWriter out;
  Fields fields(out);
  layout(fields, const_cast<T&>(value), context...);  // NOLINT(*-const-cast): it only reads
  return out.take();
}

// Bytes that are left over are no error, so a later release can append fields to a layout whose
// last field is always written and has a known length.
template <typename T>
[[nodiscard]] Result<T> decode_fields(std::string_view bytes, const auto&... context) {
  ByteReader in("stored row", bytes);
  Fields fields(in);
  T value{};
  layout(fields, value, context...);
  if (in.failed()) return std::unexpected(in.finish().error());
  return value;
}

}  // namespace waggle
