#pragma once

// A variant whose users include only the alternatives that they use. With std::variant, a new
// alternative rebuilds every user, and each of them compiles the special members of all.
//
// A family states the size of its largest alternative as `kBytes`. An alternative declares its
// position in the family's list as `static constexpr VariantKind<Family> kKind`. Only code that
// visits all alternatives needs that list; see base/open_variant_list.h.

#include <concepts>
#include <cstddef>
#include <new>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/check.h"

namespace waggle {

template <typename Family>
struct VariantKind {
  std::size_t index = 0;
  std::string_view name{};  // optional
};

template <typename T, typename Family>
concept AlternativeOf = requires {
  { std::remove_cvref_t<T>::kKind } -> std::same_as<const VariantKind<Family>&>;
};

// Like std::variant, it allocates nothing, and keeps its alternative when it is moved from.
template <typename Family>
class OpenVariant {
 public:
  template <AlternativeOf<Family> T>
  // NOLINTNEXTLINE(bugprone-forwarding-reference-overload): the concept excludes OpenVariant
  OpenVariant(T&& value) : index_(std::remove_cvref_t<T>::kKind.index) {
    static_assert(sizeof(T) <= Family::kBytes, "raise the family's kBytes");
    static_assert(alignof(T) <= alignof(OpenVariant));
    new (storage_) std::remove_cvref_t<T>(std::forward<T>(value));
  }
  OpenVariant(const OpenVariant& other);
  OpenVariant(OpenVariant&& other) noexcept;
  OpenVariant& operator=(const OpenVariant& other);
  OpenVariant& operator=(OpenVariant&& other) noexcept;
  ~OpenVariant();

  [[nodiscard]] std::size_t index() const { return index_; }

  // The variant must hold a T.
  template <AlternativeOf<Family> T>
  [[nodiscard]] T& unchecked() {
    return *std::launder(reinterpret_cast<T*>(storage_));
  }
  template <AlternativeOf<Family> T>
  [[nodiscard]] const T& unchecked() const {
    return *std::launder(reinterpret_cast<const T*>(storage_));
  }

 private:
  alignas(std::max_align_t) std::byte storage_[Family::kBytes];
  std::size_t index_;
};

template <typename T, typename Family>
  requires AlternativeOf<T, Family>
[[nodiscard]] bool holds_alternative(const OpenVariant<Family>& variant) {
  return variant.index() == T::kKind.index;
}

// Also accepts a std::variant.
template <typename... Ts, typename Variant>
[[nodiscard]] bool is_one_of(const Variant& variant) {
  return (holds_alternative<Ts>(variant) || ...);
}

template <typename T, typename Family>
[[nodiscard]] const T* get_if(const OpenVariant<Family>* variant) {
  return variant && holds_alternative<T>(*variant) ? &variant->template unchecked<T>() : nullptr;
}

template <typename T, typename Family>
[[nodiscard]] T* get_if(OpenVariant<Family>* variant) {
  return variant && holds_alternative<T>(*variant) ? &variant->template unchecked<T>() : nullptr;
}

// Like std::get, but a wrong alternative is a failed check.
template <typename T, typename Variant>
[[nodiscard]] decltype(auto) get_as(Variant&& variant) {
  WAGGLE_CHECK(holds_alternative<T>(variant), "the variant holds another alternative");
  if constexpr (std::is_lvalue_reference_v<Variant>)
    return variant.template unchecked<T>();
  else
    return std::move(variant.template unchecked<T>());
}

}  // namespace waggle
