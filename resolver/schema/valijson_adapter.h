#pragma once

// Lets valijson read a Json in place. Only json_schema.cc includes this. valijson dictates the
// names of the methods.

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include <valijson/internal/basic_adapter.hpp>
#include <valijson/internal/frozen_value.hpp>

#include "base/json/json_document.h"
#include "base/json/json_number.h"

// NOLINTBEGIN(readability-identifier-naming)
namespace waggle::schema {

class Evaluation;
class ValueAdapter;
using MemberAdapter = std::pair<std::string, ValueAdapter>;

// Yields a ValueAdapter for an array's iterator, and a MemberAdapter for an object's.
template <typename Position, typename Item>
class AdapterIterator {
 public:
  AdapterIterator(Position position, Evaluation* evaluation)
      : position_(position), evaluation_(evaluation) {}

  Item operator*() const {
    if constexpr (std::random_access_iterator<Position>)
      return {*position_, evaluation_};
    else
      return {position_->first, {position_->second, evaluation_}};
  }
  auto operator->() const { return valijson::adapters::DerefProxy<Item>(**this); }
  AdapterIterator& operator++() {
    ++position_;
    return *this;
  }
  AdapterIterator operator++(int) { return {position_++, evaluation_}; }
  AdapterIterator& operator--() {
    --position_;
    return *this;
  }
  void advance(std::ptrdiff_t count) { std::advance(position_, count); }
  bool operator==(const AdapterIterator&) const = default;

 private:
  Position position_;
  Evaluation* evaluation_;
};

template <typename Container, typename Item>
class ContainerAdapter {
 public:
  using const_iterator = AdapterIterator<typename Container::const_iterator, Item>;

  ContainerAdapter() = default;
  ContainerAdapter(const Container& items, Evaluation* evaluation)
      : items_(&items), evaluation_(evaluation) {}

  [[nodiscard]] const_iterator begin() const { return {items_->begin(), evaluation_}; }
  [[nodiscard]] const_iterator end() const { return {items_->end(), evaluation_}; }
  [[nodiscard]] const_iterator find(const std::string& name) const {
    return {items_->find(name), evaluation_};
  }
  [[nodiscard]] std::size_t size() const { return items_->size(); }

 private:
  static const Container& empty() {
    static const Container kEmpty;
    return kEmpty;
  }

  const Container* items_ = &empty();
  Evaluation* evaluation_ = nullptr;
};

using ArrayAdapter = ContainerAdapter<Json::Array, ValueAdapter>;
using ObjectAdapter = ContainerAdapter<Json::Object, MemberAdapter>;

// valijson sees only the type of a scalar. It would round numbers and cut strings at a NUL, so
// json_schema.cc gives it no keyword that reads or copies one.
struct ValueAccess {
  const Json* value;
  Evaluation* evaluation;

  static bool hasStrictTypes() { return true; }
  [[nodiscard]] bool isNull() const { return value->is_null(); }
  [[nodiscard]] bool isBool() const { return std::holds_alternative<bool>(value->content); }
  [[nodiscard]] bool isNumber() const { return value->number() != nullptr; }
  [[nodiscard]] bool isInteger() const {
    return isNumber() && is_integral_json_number(value->number()->text);
  }
  [[nodiscard]] bool isDouble() const { return isNumber() && !isInteger(); }
  [[nodiscard]] bool isString() const { return value->text() != nullptr; }
  [[nodiscard]] bool isArray() const { return value->array() != nullptr; }
  [[nodiscard]] bool isObject() const { return value->object() != nullptr; }

  [[nodiscard]] std::optional<ArrayAdapter> getArrayOptional() const {
    return isArray() ? std::optional(ArrayAdapter(*value->array(), evaluation)) : std::nullopt;
  }
  [[nodiscard]] std::optional<ObjectAdapter> getObjectOptional() const {
    return isObject() ? std::optional(ObjectAdapter(*value->object(), evaluation)) : std::nullopt;
  }
  bool getArraySize(std::size_t& size) const {
    size = isArray() ? value->array()->size() : 0;
    return isArray();
  }
  bool getObjectSize(std::size_t& size) const {
    size = isObject() ? value->object()->size() : 0;
    return isObject();
  }

  static bool getBool(bool& /*out*/) { return false; }
  static bool getDouble(double& /*out*/) { return false; }
  static bool getInteger(std::int64_t& /*out*/) { return false; }
  static bool getString(std::string& /*out*/) { return false; }
  static valijson::adapters::FrozenValue* freeze() { return nullptr; }
};

// Carries the evaluation through valijson to the subschemas that it applies.
class ValueAdapter final
    : public valijson::adapters::BasicAdapter<ValueAdapter, ArrayAdapter, MemberAdapter,
                                              ObjectAdapter, ValueAccess> {
 public:
  ValueAdapter(const Json& value, Evaluation* evaluation)
      : BasicAdapter({&value, evaluation}), access_{&value, evaluation} {}

  [[nodiscard]] const Json& value() const { return *access_.value; }
  [[nodiscard]] Evaluation& evaluation() const { return *access_.evaluation; }

 private:
  ValueAccess access_;
};

}  // namespace waggle::schema
// NOLINTEND(readability-identifier-naming)
