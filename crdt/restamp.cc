#include "crdt/restamp.h"

#include <memory>
#include <utility>
#include <variant>

namespace waggle {
namespace {

struct Restamp {
  const Dot& dot;
  Hlc hlc;

  // A writer's name would count toward the size limit once per element.
  [[nodiscard]] Dots dots() const { return {Dot{dot.revision, dot.index, {}}}; }

  // Fields and siblings show their writer. Only the name is kept, so that no process takes the new
  // dot for its own.
  [[nodiscard]] Dot named_like(const Dot& old, std::uint32_t index) const {
    return {dot.revision, index, {old.writer.agent, {}, {}}};
  }

  template <typename Type>
  [[nodiscard]] Result<Value> sequence(const Type& old, std::vector<std::string> content) const {
    Type fresh;
    if (old.sequence.size() > 0) {
      const Status inserted = fresh.sequence.edit({SequenceEdit{0, 0, std::move(content)}}, dot,
                                                  {Revision(), [](const Dot&) { return true; }});
      if (!inserted) return std::unexpected(inserted.error());
    }
    fresh.sequence.fold(dot.revision);
    return fresh;
  }

  Result<Value> operator()(const Text& old) const { return sequence(old, {old.sequence.text()}); }
  Result<Value> operator()(const List& old) const { return sequence(old, old.sequence.elements()); }
  Result<Value> operator()(const EnableFlag& old) const {
    return EnableFlag{old.on() ? dots() : Dots()};
  }
  Result<Value> operator()(const DisableFlag& old) const {
    return DisableFlag{old.on() ? Dots() : dots()};
  }
  Result<Value> operator()(const ResettableCounter& old) const {
    return ResettableCounter{old.total(), dot.revision, {}};
  }

  Result<Value> operator()(const OrSet& old) const {
    OrSet set;
    for (const auto& [element, adds] : old.elements) set.elements.set(element, dots());
    return set;
  }

  Result<Value> operator()(const RemoveWinsSet& old) const {
    RemoveWinsSet set;
    set.swept = dot.revision;
    for (const auto& [element, marks] : old.elements)
      if (marks.present()) set.elements.set(element, {dots(), {}});
    return set;
  }

  Result<Value> operator()(const MultiRegister& old) const {
    MultiRegister fresh;
    std::uint32_t index = dot.index;
    for (const Sibling& sibling : old.siblings)
      fresh.siblings.push_back({named_like(sibling.dot, index++), hlc, sibling.value});
    return fresh;
  }

  Result<Value> operator()(const Map& old) const {
    Map map;
    for (const auto& [id, field] : old.fields) {
      Result<Value> value = restamp(field.value->value, dot, hlc);
      if (!value) return value;
      map.fields.set(id, {std::make_shared<const Nested>(Nested{*std::move(value)}),
                          hlc,
                          {named_like(field.updates.back(), dot.index)}});
    }
    return map;
  }

  // The remaining types have no dots.
  Result<Value> operator()(const auto& old) const { return old; }
};

}  // namespace

Result<Value> restamp(const Value& value, const Dot& dot, Hlc hlc) {
  return std::visit(Restamp{dot, hlc}, value);
}

}  // namespace waggle
