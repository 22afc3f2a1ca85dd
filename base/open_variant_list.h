#pragma once

// The parts of OpenVariant that need all alternatives. A family specializes Alternatives in a
// header of its own, and instantiates OpenVariant in one source file.

#include <cstddef>
#include <memory>
#include <utility>

#include "base/open_variant.h"

namespace waggle {

// Specializations derive from AlternativeList.
template <typename Variant>
struct Alternatives;

template <typename... Ts>
struct AlternativeList {
  static constexpr std::size_t kCount = sizeof...(Ts);
  static_assert(
      std::same_as<std::index_sequence<Ts::kKind.index...>, std::index_sequence_for<Ts...>>,
      "each kKind must state its position in the list");

  template <typename Visitor, typename Variant>
  static decltype(auto) visit(Visitor& visitor, Variant& variant) {
    using Call = std::common_type_t<decltype(&call<Ts, Visitor, Variant>)...>;
    static constexpr Call kCalls[] = {&call<Ts, Visitor, Variant>...};
    return kCalls[variant.index()](visitor, variant);
  }

  // Calls `function` with a default value of each alternative.
  template <typename Function>
  static void for_each(Function function) {
    (function(Ts{}), ...);
  }

 private:
  template <typename T, typename Visitor, typename Variant>
  static auto call(Visitor& visitor, Variant& variant)
      -> decltype(visitor(variant.template unchecked<T>())) {
    return visitor(variant.template unchecked<T>());
  }
};

// Like std::visit.
template <typename Visitor, typename Variant>
decltype(auto) visit_alternative(Visitor&& visitor, Variant& variant) {
  return Alternatives<std::remove_const_t<Variant>>::visit(visitor, variant);
}

template <typename Family>
OpenVariant<Family>::OpenVariant(const OpenVariant& other) : index_(other.index_) {
  visit_alternative([this]<typename T>(const T& value) { new (storage_) T(value); }, other);
}

template <typename Family>
OpenVariant<Family>::OpenVariant(OpenVariant&& other) noexcept : index_(other.index_) {
  visit_alternative([this]<typename T>(T& value) { new (storage_) T(std::move(value)); }, other);
}

template <typename Family>
OpenVariant<Family>& OpenVariant<Family>::operator=(const OpenVariant& other) {
  if (this != &other) *this = OpenVariant(other);
  return *this;
}

template <typename Family>
OpenVariant<Family>& OpenVariant<Family>::operator=(OpenVariant&& other) noexcept {
  if (this != &other) {
    std::destroy_at(this);
    std::construct_at(this, std::move(other));
  }
  return *this;
}

template <typename Family>
OpenVariant<Family>::~OpenVariant() {
  visit_alternative([]<typename T>(T& value) { value.~T(); }, *this);
}

}  // namespace waggle
