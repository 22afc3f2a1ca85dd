// Operations that write counters, sets, flags, texts and lists.

#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/element.h"
#include "ops/builders.h"
#include "ops/input/op_fields.h"
#include "ops/input/op_words.h"
#include "ops/json/field_values.h"
#include "ops/json/value_json.h"
#include "ops/table/rows.h"
#include "ops/table/write_parts.h"
#include "resolver/update.h"

namespace waggle::cli {
namespace {

ValueType chosen_type(const Request& request) {
  return request.arguments.has("type") ? *value_type_of(request.arguments.text("type"))
                                       : request.operation->types.front();
}

Amount given_amount(const Request& request) {
  return *parse_amount(request.arguments.text("amount"));
}

template <EscrowVerb kVerb>
Status build_escrow(Request& request) {
  const Amount amount = given_amount(request);
  if (amount <= 0)
    return wrong_type("amount", "a number above 0", *request.arguments.find("amount"));
  const char* const agent = kVerb == EscrowVerb::kReclaim ? "from" : "to";
  return set_write(request, EscrowOp{kVerb, amount, AgentId(request.arguments.text(agent))});
}

template <ValueType kType>
Status build_extreme(Request& request) {
  const Arguments& arguments = request.arguments;
  const Json* value = arguments.find("value");
  if (arguments.text("kind") == "bytes") {
    if (value != nullptr && value->text() == nullptr)
      return wrong_type("value", R"(a string, as "kind" is bytes)", *value);
    const auto content = register_of(arguments.json());
    if (!content) return std::unexpected(content.error());
    return set_write(request, RaiseOp{Scalar(content->bytes), kType});
  }
  if (value == nullptr || !value->is_number() || arguments.has("base64"))
    return wrong(R"(expected a number in "value"; use "kind":"bytes" to compare text or bytes)");
  const Result<Scalar> scalar = scalar_of(value->dump(), arguments.text("kind"));
  if (!scalar) return wrong("\"value\": " + scalar.error().text);
  return set_write(request, RaiseOp{*scalar, kType});
}

Result<EditOp> requested_insertion(const Arguments& arguments) {
  if (arguments.has("text") == arguments.has("elements"))
    return wrong(R"(expected either "text" or, for a list, "elements")");
  const std::uint64_t at = arguments.natural("at");
  if (arguments.has("text")) return insertion(at, {arguments.text("text")}, ValueType::kText);
  auto elements = elements_of(arguments.json());
  if (!elements) return std::unexpected(elements.error());
  return insertion(at, *std::move(elements), ValueType::kList);
}

Status build_add(Request& request) {
  auto elements = elements_of(request.arguments.json());
  if (!elements) return std::unexpected(elements.error());
  return set_write(request, SetAddOp{sorted_unique(*std::move(elements)), chosen_type(request)});
}

Status build_remove(Request& request) {
  auto elements = elements_of(request.arguments.json());
  if (!elements) return std::unexpected(elements.error());
  // Version 0.3.0 stored some numbers in another spelling.
  for (const Json& item : *request.arguments.find("elements")->array())
    if (item.object() != nullptr && !is_binary_element(item))
      elements->push_back(object_element(to_json(item)));
  if (!elements->empty())
    request.not_found =
        fmt::format("the set '{}' holds none of these elements", shown_key(request));
  return set_write(request, SetRemoveOp{sorted_unique(*std::move(elements)), chosen_type(request)});
}

Status build_incr(Request& request) {
  return set_write(request, IncrOp{given_amount(request), chosen_type(request)});
}

Status build_reset(Request& request) {
  return set_write(request, ResetOp{});
}

Status build_once(Request& request) {
  return set_write(request, FlagOp{true, ValueType::kOnceFlag});
}

template <bool kOn>
Status build_flag(Request& request) {
  return set_write(request, FlagOp{kOn, chosen_type(request)});
}

Status build_erase(Request& request) {
  return set_write(request, erasure(request.arguments.natural("at"),
                                    request.arguments.natural("count"), chosen_type(request)));
}

Status build_insert(Request& request) {
  auto edit = requested_insertion(request.arguments);
  if (!edit) return std::unexpected(edit.error());
  return set_write(request, *std::move(edit));
}

Status build_append(Request& request) {
  auto edit = requested_insertion(request.arguments);
  if (!edit) return std::unexpected(edit.error());
  const auto derive = [added = *std::move(edit), path = request.arguments.texts("field")](
                          Entry entry, const Record* current) {
    entry.op = append_op(current, path, added.edits.front().inserted, added.type);
    // An append goes to the end, whatever its author saw.
    if (std::holds_alternative<std::monostate>(entry.expect)) entry.base.given.reset();
    return Result<std::vector<Entry>>(std::vector{std::move(entry)});
  };
  UpdateCommand command;
  command.appends = true;
  return set_update(request, derive, std::move(command));
}

constexpr std::array kCounters = {ValueType::kCounter, ValueType::kGrowCounter,
                                  ValueType::kResettableCounter, ValueType::kBoundedCounter};
// Removing from a grow-set is refused later, by check_entry().
constexpr std::array kSets = {ValueType::kOrSet, ValueType::kGrowSet, ValueType::kRemoveWinsSet};
constexpr std::array kFlags = {ValueType::kEnableFlag, ValueType::kDisableFlag};
constexpr std::array kSequences = {ValueType::kText, ValueType::kList};

Parameter crdt_parameter(std::span<const ValueType> types, std::string_view syntax = "--type") {
  std::vector<std::string> names;
  for (const ValueType type : types) names.emplace_back(to_text(type));
  return Parameter{"type", ParameterType::kString, syntax,
                   "CRDT type; a new key gets the first one by default"}
      .one_of(std::move(names));
}

}  // namespace

std::vector<Operation> typed_write_rows() {
  using enum ParameterType;
  const Parameter amount = Parameter{"amount", kAmount, "", "Number of units"}.required();
  const Parameter elements = Parameter{"elements", kElements, "ELEMENT", "Set elements"}.required();
  const Parameter candidate =
      Parameter{"value", kValue, "VALUE", "A number, or a string if the kind is bytes"}
          .required_on_cli()
          .may_be_empty();
  const Parameter kind = Parameter{"kind", kString, "--kind",
                                   "How to compare values; by default the first kind that fits"}
                             .one_of({"integer", "natural", "real", "bytes"});
  const Parameter at =
      Parameter{"at", kNatural, "AT", "Position from 0, in Unicode scalar values or list elements"}
          .required();
  const Parameter as_of = {"as_of", kCursor, "--as-of CURSOR",
                           "The state that the position refers to"};
  const Parameter text = {"text", kString, "", "String to insert into a text"};
  const Parameter items =
      Parameter{"elements", kElements, "TEXT", "Content to insert; several elements for a list"}
          .required_on_cli()
          .may_be_empty();
  const Parameter list =
      Parameter{"list", kFlag, "--list", "The key holds a list, not a text"}.cli_only();
  const Parameter objects =
      Parameter{"objects", kFlag, "--objects", "Each element is a JSON object"}.cli_only();
  return {
      {.name = "incr",
       .command = "state incr",
       .summary = "Add to a counter",
       .parameters = creating(
           {Parameter{"amount", kAmount, "AMOUNT", "Amount to add; may be negative or decimal"}
                .defaults_to(1),
            crdt_parameter(kCounters)}),
       .example = R"({"key":"visits","amount":3})",
       .cli_example = "visits 3",
       .cli_help = "Prints the new revision. Use `waggle state get` to read the counter.",
       .build = build_incr,
       .types = kCounters},
      {.name = "reset",
       .command = "state reset",
       .summary = "Reset a resettable counter, keeping concurrent increments",
       .parameters = updating({}),
       .example = R"({"key":"errors"})",
       .cli_example = "errors",
       .build = build_reset},
      {.name = "reserve",
       .summary = "Reserve units of a bounded counter for this agent",
       .needs_agent = true,
       .parameters = updating({amount}),
       .example = R"({"key":"fuel","amount":2})",
       .build = build_escrow<EscrowVerb::kReserve>},
      {.name = "release",
       .summary = "Return reserved units to a bounded counter",
       .needs_agent = true,
       .parameters = updating({amount}),
       .example = R"({"key":"fuel","amount":2})",
       .build = build_escrow<EscrowVerb::kRelease>},
      {.name = "handover",
       .summary = "Transfer reserved units to another agent",
       .needs_agent = true,
       .parameters = updating({amount, Parameter{"to", kString, "", "Receiving agent"}.required()}),
       .example = R"({"key":"fuel","amount":2,"to":"scout"})",
       .build = build_escrow<EscrowVerb::kHandOver>},
      {.name = "reclaim",
       .command = "state reclaim",
       .summary = "Free the units that another agent has reserved in a bounded counter",
       .effect = Effect::kAdmin,
       .parameters = updating(
           {Parameter{"amount", kAmount, "AMOUNT", "Number of units"}.required(),
            Parameter{"from", kString, "--from AGENT", "Agent that reserved them"}.required()}),
       .example = R"({"key":"fuel","amount":2,"from":"scout"})",
       .cli_example = "fuel 2 --from scout",
       .cli_help = "For an agent that will not return. Needs the administer permission on the key.",
       .build = build_escrow<EscrowVerb::kReclaim>},
      {.name = "add",
       .command = "state add",
       .summary = "Add elements to a set",
       .parameters = creating({elements, objects, crdt_parameter(kSets)}),
       .example = R"({"key":"tags","elements":["red","round"]})",
       .cli_example = "tags red round",
       .build = build_add,
       .types = kSets},
      {.name = "remove",
       .command = "state remove",
       .summary = "Remove elements from a set",
       .parameters = updating({elements, objects, crdt_parameter(kSets)}),
       .example = R"({"key":"tags","elements":["red"]})",
       .cli_example = "tags red",
       .build = build_remove,
       .types = kSets},
      {.name = "max",
       .command = "state max",
       .summary = "Keep the highest value written",
       .parameters = creating({candidate, base64_parameter(), kind}),
       .example = R"({"key":"best","value":7.5})",
       .cli_example = "best 7.5",
       .build = build_extreme<ValueType::kMax>,
       .compares_value = true},
      {.name = "min",
       .command = "state min",
       .summary = "Keep the lowest value written",
       .parameters = creating({candidate, base64_parameter(), kind}),
       .example = R"({"key":"fastest","value":12})",
       .cli_example = "fastest 12",
       .build = build_extreme<ValueType::kMin>,
       .compares_value = true},
      {.name = "once",
       .command = "state once",
       .summary = "Set a flag permanently",
       .parameters = creating({}),
       .example = R"({"key":"migrated"})",
       .cli_example = "migrated",
       .build = build_once},
      {.name = "on",
       .command = "state on",
       .summary = "Turn a flag on",
       .parameters = creating({crdt_parameter(kFlags)}),
       .example = R"({"key":"alarm"})",
       .cli_example = "alarm",
       .cli_help = "After concurrent on and off, an enable-flag is on and a disable-flag is off.",
       .build = build_flag<true>,
       .types = kFlags},
      {.name = "off",
       .command = "state off",
       .summary = "Turn a flag off",
       .parameters = creating({crdt_parameter(kFlags)}),
       .example = R"({"key":"alarm"})",
       .cli_example = "permitted --type disable-flag",
       .build = build_flag<false>,
       .types = kFlags},
      {.name = "insert",
       .command = "state insert",
       .summary = "Insert into a text or a list",
       .parameters = creating({at, text, items, list, objects, as_of}),
       .example = R"({"key":"song","at":0,"text":"hum "})",
       .cli_example = "song 0 'hum '",
       .cli_help = "The position is adjusted for concurrent edits.",
       .build = build_insert,
       .types = kSequences},
      {.name = "erase",
       .command = "state erase",
       .summary = "Erase part of a text or a list",
       .parameters = updating(
           {at,
            Parameter{"count", kPositive, "COUNT", "Number of characters or elements"}.defaults_to(
                1),
            crdt_parameter(kSequences, ""), list, as_of}),
       .example = R"({"key":"song","at":0,"count":2})",
       .cli_example = "song 0 2",
       .build = build_erase,
       .types = kSequences},
      {.name = "append",
       .command = "state append",
       .summary = "Append to a text or a list",
       .parameters = creating({text, items, list, objects}),
       .example = R"({"key":"song","text":" and hum"})",
       .cli_example = "steps build test --list",
       .build = build_append,
       .types = kSequences},
  };
}

}  // namespace waggle::cli
