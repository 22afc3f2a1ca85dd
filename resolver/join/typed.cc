// The join of offers into mergeable types. Each offer becomes the operations that bring the value
// up to it, so the types' own rules apply.

#include <algorithm>
#include <set>
#include <tuple>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/element.h"
#include "base/json/json_document.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "crdt/rules/merge_type.h"
#include "protocol/writes/shape.h"
#include "resolver/join/join.h"

namespace waggle {
namespace {

ValueType family_of(ValueType type) {
  if (is_counter(type)) return ValueType::kCounter;
  switch (type) {
    case ValueType::kGrowSet:
    case ValueType::kRemoveWinsSet:
      return ValueType::kOrSet;
    case ValueType::kOnceFlag:
    case ValueType::kDisableFlag:
      return ValueType::kEnableFlag;
    case ValueType::kMultiRegister:
      return ValueType::kRegister;
    default:
      return type;
  }
}

template <typename Number>
std::optional<Number> number_as(const Json& json) {
  if (json.number() == nullptr) return std::nullopt;
  return parse_number<Number>(json.number()->text);
}

std::optional<std::int64_t> integer_of(const Json& json) {
  if (const auto integer = number_as<std::int64_t>(json)) return integer;
  // Canonical JSON writes 100000.0 as 1e+05.
  const std::optional<double> real = number_as<double>(json);
  if (!real || *real < -0x1p53 || *real > 0x1p53) return std::nullopt;
  const auto whole = static_cast<std::int64_t>(*real);
  return static_cast<double>(whole) == *real ? std::optional(whole) : std::nullopt;
}

std::optional<Scalar> scalar_of(const Json& json) {
  if (json.text() != nullptr) return *json.text();
  if (const auto integer = integer_of(json)) return *integer;
  if (const auto natural = number_as<std::uint64_t>(json)) return *natural;
  if (const auto real = number_as<double>(json)) return *real;
  return std::nullopt;
}

Register register_from(const Json& json) {
  if (json.text() != nullptr) return {ContentType::kText, *json.text()};
  return {ContentType::kJson, to_json(json)};
}

// As in an `add`, {"base64": TEXT} stands for bytes.
Result<std::string> set_element(const Json& item) {
  const Json::Object* const object = item.object();
  if (object == nullptr) return string_element(register_from(item).bytes);
  if (const auto encoded = object->find("base64");
      object->size() == 1 && encoded != object->end() && encoded->second.text() != nullptr)
    return from_base64(*encoded->second.text());
  return object_element(to_json(item));
}

bool set_contains(const Value& set, const std::string& element) {
  if (const auto* plain = std::get_if<OrSet>(&set)) return plain->elements.contains(element);
  if (const auto* growing = std::get_if<GrowSet>(&set)) return growing->elements.contains(element);
  // A removed element counts too: its removal wins over offers.
  return std::get<RemoveWinsSet>(set).elements.contains(element);
}

// Joins one offer. On failure the Join's value is untouched.
class OfferJoiner {
 public:
  using Outcome = std::expected<void, UnusedOffer>;

  using ShareList = std::vector<MergeState::Shares::value_type>;

  // An agent has one offer, so the new shares can be collected and merged after the last offer.
  OfferJoiner(Join& join, const MergeState& state, ShareList& new_shares, const RoundInput& input,
              Dot& dot, SetObjects objects)
      : join_(join),
        state_(state),
        new_shares_(new_shares),
        input_(input),
        offer_(input.offer),
        author_{input.agent, {}, {}, input.offer.stamp(), dot.revision, {}},
        dot_(dot),
        objects_(objects),
        value_(join.value) {}

  Outcome run(ValueType type) {
    if (offer_.hints.crdt && !fits_type(*offer_.hints.crdt, type))
      return refuse(Reason::kTypeMismatch, fmt::format("the key is a {}, but the offer is a {}",
                                                       to_text(type), to_text(*offer_.hints.crdt)));
    if (Outcome joined = join_root({type, join_.value ? &*join_.value : nullptr}); !joined)
      return joined;
    join_.value = std::move(value_);
    new_shares_.insert(new_shares_.end(), changes_.shares.begin(), changes_.shares.end());
    for (const auto& [from, to] : falls_) join_.falls.add(author_.agent, from, to);
    for (const auto& [path, stamp] : changes_.stamps) join_.state.stamps[path] = stamp;
    return {};
  }

  // True if the refusal depends on the offer's process, which a receipt does not record.
  [[nodiscard]] bool refused_total() const { return refused_total_; }

 private:
  // The key or a map field, as it was before this offer.
  struct Target {
    ValueType type;
    const Value* value;  // null: absent
    PathHash path = kRootPath;
    Hlc stamp = {};
  };

  Outcome join_root(const Target& target) {
    const Register& offered = offer_.value;
    if (offered.content == ContentType::kSealed)
      return refuse(Reason::kTypeMismatch, "a sealed value cannot be merged");
    if (target.type == ValueType::kMultiRegister) return join_sibling(target, offered);
    // Text counts as the JSON that it spells, so that offer(key, "42") works for a counter.
    const Scalar* held = extreme_of(target);
    const bool wants_text = held != nullptr && std::holds_alternative<std::string>(*held);
    const Result<Json> json = parse_json_document(offered.bytes);
    const bool is_json = json && (offered.content == ContentType::kJson || !wants_text);
    return join_value(target, is_json ? *json : Json{offered.bytes});
  }

  Outcome join_value(const Target& target, const Json& json) {
    switch (family_of(target.type)) {
      case ValueType::kCounter:
        return join_counter(target, json);
      case ValueType::kMax:
      case ValueType::kMin:
        if (auto scalar = scalar_of(json)) return apply(RaiseOp{*std::move(scalar), target.type});
        return mismatch(target, "a number or a string", json);
      case ValueType::kOrSet:
        return join_set(target, json);
      case ValueType::kEnableFlag:
        return join_flag(target, json);
      case ValueType::kMap:
        return join_map(target, json);
      case ValueType::kRegister:
        if (target.type == ValueType::kRegister) return join_field(target, register_from(json));
        return join_sibling(target, register_from(json));
      default:
        return join_sequence(target, json);
    }
  }

  Outcome join_counter(const Target& target, const Json& json) {
    if (json.number() == nullptr) return mismatch(target, "a number", json);
    Result<Amount> total = parse_amount(json.number()->text);
    if (!total) total = parse_amount(without_rounding_error(json).dump());
    if (!total) return mismatch(target, "a 64-bit number with at most 18 decimal places", json);
    const auto found = state_.shares.find({target.path, author_.agent});
    const OfferedTotal* const share = found != state_.shares.end() ? &found->second : nullptr;
    const Amount held = state_.share_of(target.path, author_.agent);
    const TotalEffect effect = effect_of_total(input_, share, *total < held);
    if (effect > TotalEffect::kAdds) return refuse_total(effect, target, share, held);
    const Amount previous = effect == TotalEffect::kReplaces ? held : Amount();
    const Amount step = *total - previous;
    if (!step.fits_signed())
      return refuse(Reason::kOverflow, "the change of this agent's total exceeds 64 bits");
    if (step < 0 && target.type == ValueType::kGrowCounter)
      return refuse(Reason::kInvalid, fmt::format("a grow-counter total cannot fall from {} to {}",
                                                  to_text(previous), to_text(*total)));
    if (step < 0 && share != nullptr && effect == TotalEffect::kReplaces)
      falls_.emplace_back(previous, *total);
    changes_.shares[{target.path, author_.agent}] = {total->whole(), input_.run};
    if (!total->is_whole() || !held.is_whole())
      changes_.shares[{fraction_path(target.path), author_.agent}] = {
          static_cast<std::int64_t>(total->fraction()), input_.run};
    return apply(IncrOp{step, target.type});
  }

  Outcome refuse_total(TotalEffect effect, const Target& target, const OfferedTotal* share,
                       Amount held) {
    refused_total_ = true;
    if (effect == TotalEffect::kNameless)
      return refuse(Reason::kInvalid,
                    fmt::format("the id '{}' was assigned, so a restart cannot continue its total; "
                                "set `total` to since_start, or give the agent an id of its own",
                                author_.agent.value()));
    new_shares_.push_back({{target.path, author_.agent}, {share->total, share->run, input_.run}});
    return refuse(Reason::kInvalid,
                  fmt::format("since its restart, '{}' has offered less than its total of {}, so "
                              "all its totals are refused; set `total` to since_start to add the "
                              "new count, or to correction to replace it",
                              author_.agent.value(), to_text(held)));
  }

  Outcome join_set(const Target& target, const Json& json) {
    if (json.array() == nullptr) return mismatch(target, "an array", json);
    std::set<std::string> added;
    for (const Json& item : *json.array()) {
      const bool as_text = objects_ == SetObjects::kAsText;
      Result<std::string> element = as_text ? register_from(item).bytes : set_element(item);
      if (!element) return refuse(Reason::kInvalid, element.error().text);
      const bool held = target.value != nullptr &&
                        (set_contains(*target.value, *element) ||
                         (as_text && set_contains(*target.value, object_element(*element))));
      if (!held) added.insert(*std::move(element));
    }
    if (!added.empty()) return apply(SetAddOp{{added.begin(), added.end()}, target.type});
    if (!value_) value_ = empty_value(target.type);
    return {};
  }

  Outcome join_flag(const Target& target, const Json& json) {
    const bool* on = std::get_if<bool>(&json.content);
    if (on == nullptr) return mismatch(target, "true or false", json);
    bool changes = target.value == nullptr && (*on || target.type != ValueType::kOnceFlag);
    if (const auto* flag = std::get_if<EnableFlag>(target.value)) changes = *on && !flag->on();
    if (const auto* flag = std::get_if<DisableFlag>(target.value)) changes = !*on && flag->on();
    return changes ? apply(FlagOp{*on, target.type}) : Outcome{};
  }

  Outcome join_map(const Target& target, const Json& json) {
    if (json.object() == nullptr) return mismatch(target, "an object", json);
    if (!value_) value_ = Map{};
    for (const auto& [name, item] : *json.object()) {
      names_.push_back(name);
      if (Outcome joined = join_value(field_of(target, name, item), item); !joined) return joined;
      names_.pop_back();
    }
    return {};
  }

  // A field of a mergeable type keeps it. Otherwise an object is a map and the rest a register.
  [[nodiscard]] Target field_of(const Target& parent, const std::string& name,
                                const Json& json) const {
    const bool nests = json.object() != nullptr && names_.size() < limits::kMapDepth;
    const ValueType plain = nests ? ValueType::kMap : ValueType::kRegister;
    const PathHash path = child_path(parent.path, name);
    if (const auto* map = std::get_if<Map>(parent.value)) {
      for (const ValueType type : kValueTypes) {
        if (type != plain && (type == ValueType::kMap || type == ValueType::kRegister)) continue;
        if (const Field* field = map->fields.find(FieldId{name, type}))
          return {type, &field->value->value, path,
                  std::max(field->hlc, state_.stamp_or(path, {}))};
      }
    }
    return {plain, nullptr, path};
  }

  Outcome join_field(const Target& target, const Register& offered) {
    if (const auto* held = std::get_if<Register>(target.value)) {
      if (std::tie(author_.hlc, offered.bytes, offered.content) <=
          std::tie(target.stamp, held->bytes, held->content))
        return {};
      if (*held == offered) {
        changes_.stamps[target.path] = author_.hlc;
        return {};
      }
    }
    return apply(PutOp{offered.content, offered.bytes});
  }

  Outcome join_sibling(const Target& target, const Register& offered) {
    const auto* multi = std::get_if<MultiRegister>(target.value);
    if (multi != nullptr && std::ranges::count(multi->siblings, offered, &Sibling::value) > 0)
      return {};
    // An offer replaces no sibling, or repeating a round would alternate between the values.
    const Revision seen = std::exchange(author_.seen, {});
    Outcome outcome = apply(PutOp{offered.content, offered.bytes, target.type});
    author_.seen = seen;
    return outcome;
  }

  Outcome join_sequence(const Target& target, const Json& json) {
    const auto bytes_of = [](const Json& item) { return register_from(item).bytes; };
    const auto untagged = [](const std::string& one) {
      return string_in(std::string(object_in(one).value_or(one)));
    };
    const auto* text = std::get_if<Text>(target.value);
    const auto* list = std::get_if<List>(target.value);
    if (text != nullptr && text->sequence.text() == bytes_of(json)) return {};
    if (list != nullptr && json.array() != nullptr &&
        std::ranges::equal(*json.array(), list->sequence.elements(), {}, bytes_of, untagged))
      return {};
    return refuse(Reason::kTypeMismatch,
                  fmt::format("a {} merges edits, not whole values; write the edit instead",
                              to_text(target.type)));
  }

  static const Scalar* extreme_of(const Target& target) {
    if (const auto* max = std::get_if<MaxValue>(target.value)) return &max->value;
    if (const auto* min = std::get_if<MinValue>(target.value)) return &min->value;
    return nullptr;
  }

  Outcome apply(Op op) {
    if (!names_.empty()) op = field_op(names_, std::move(op));
    if (const Status valid = check_entry({Key("offer"), {}, op, {}}); !valid)
      return refuse(Reason::kInvalid, valid.error().text);
    dot_.writer = author_.writer();
    Verdict verdict = merge_op(op, value_ ? &*value_ : nullptr, {author_, dot_, {}, true});
    ++dot_.index;
    if (verdict.kind == Verdict::Kind::kNothing) return {};
    if (verdict.kind != Verdict::Kind::kApply) return refuse(verdict.reason, verdict.text);
    if (size_of(*verdict.value) > limits::kValueBytes)
      return refuse(Reason::kTooLarge,
                    fmt::format("the merged value would exceed {} bytes", limits::kValueBytes));
    value_ = std::move(verdict.value);
    return {};
  }

  [[nodiscard]] Outcome mismatch(const Target& target, std::string_view expected,
                                 const Json& json) const {
    return refuse(Reason::kTypeMismatch,
                  fmt::format("{} is a {} and needs {}, but the offer has {}",
                              names_.empty() ? "the key" : "field '" + names_.back() + "'",
                              to_text(target.type), expected, printable(to_json(json), 40)));
  }

  [[nodiscard]] Outcome refuse(Reason reason, std::string text) const {
    return std::unexpected(UnusedOffer{author_.agent, reason, std::move(text)});
  }

  Join& join_;
  const MergeState& state_;  // before this offer
  ShareList& new_shares_;
  const RoundInput& input_;
  const Offer& offer_;
  Author author_;
  Dot& dot_;
  SetObjects objects_;
  std::optional<Value> value_;
  MergeState changes_;
  std::vector<std::pair<Amount, Amount>> falls_;
  std::vector<std::string> names_;  // path of the field being joined
  bool refused_total_ = false;
};

}  // namespace

bool fits_type(ValueType named, ValueType type) {
  return named == type || named == family_of(type);
}

MergeState state_to_join(ValueType type, const Record* current) {
  if (current == nullptr || !current->merge_state) return {};
  if (current->live()) return *current->merge_state;
  return is_counter(type) ? MergeState{current->merge_state->shares, {}, {}} : MergeState{};
}

Join join_typed(ValueType type, const Record* current, const std::vector<RoundInput>& inputs,
                Revision revision, SetObjects objects) {
  Join join;
  if (current != nullptr) join.value = current->value;
  join.state = state_to_join(type, current);

  std::vector<const RoundInput*> offers;
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    if (inputs[i].kind != AnswerKind::kOffer) continue;
    // Joining a report again could only undo a removal.
    if (inputs[i].repeats && join.value)
      join.repeated.push_back(i);
    else
      offers.push_back(&inputs[i]);
  }
  // Newest first, so that a field is written at most once and a repeated round rewrites nothing.
  std::ranges::sort(offers, std::greater{}, [](const RoundInput* input) {
    return std::pair(input->offer.stamp(), std::string_view(input->agent.value()));
  });
  // The first offer decides whether a new max or min holds numbers or strings. JSON is the best
  // evidence, and text that could be either is the worst.
  if (type == ValueType::kMax || type == ValueType::kMin)
    std::ranges::stable_sort(offers, {}, [](const RoundInput* input) {
      if (input->offer.value.content == ContentType::kJson) return 0;
      return parse_json_document(input->offer.value.bytes) ? 2 : 1;
    });
  Dot dot{revision, 0, {}};
  OfferJoiner::ShareList new_shares;
  for (const RoundInput* input : offers) {
    OfferJoiner joiner(join, join.state, new_shares, *input, dot, objects);
    if (auto joined = joiner.run(type); !joined) join.unused.push_back(std::move(joined.error()));
    if (joiner.refused_total())
      join.repeated.push_back(static_cast<std::size_t>(input - inputs.data()));
  }
  std::ranges::sort(join.repeated);
  join.state.set_shares(std::move(new_shares));
  return join;
}

Join try_typed(const Record& current, const RoundInput& input, Revision revision) {
  const MergeState& state = *current.merge_state;
  Join join{current.value, {}, {}};
  Dot dot{revision, 0, {}};
  OfferJoiner::ShareList shares;
  OfferJoiner joiner(join, state, shares, input, dot, SetObjects::kAsObjects);
  if (auto joined = joiner.run(type_of(*current.value)); !joined)
    join.unused.push_back(std::move(joined.error()));
  std::erase_if(shares, [&](const auto& one) { return state.shares.contains(one.first); });
  std::erase_if(join.state.stamps,
                [&](const auto& one) { return state.stamps.contains(one.first); });
  join.state.set_shares(std::move(shares));
  return join;
}

}  // namespace waggle
