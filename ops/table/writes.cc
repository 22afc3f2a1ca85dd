// Operations that write keys.

#include <algorithm>
#include <utility>

#include "ops/op_words.h"
#include "ops/table/rows.h"
#include "ops/table/write_handlers.h"

namespace waggle::cli {
namespace {

// Adds the parameters that every write has.
std::vector<Parameter> keyed(std::vector<Parameter> own) {
  using enum ParameterType;
  own.insert(own.begin(), key_parameter());
  if (std::ranges::find(own, "field", &Parameter::name) == own.end())
    own.push_back(field_parameter());
  own.insert(own.end(), {token_parameter(),
                         {"if_version", kNatural, "--if-version VERSION",
                          "Write only if the key has this version; 0 means absent"},
                         {"if_mine", kPositive, "",
                          "Write only if the current value is this agent's write with this seq"},
                         {"if_unchanged", kFlag, "",
                          "Write only if nobody else changed the key since the writer saw it"},
                         dependencies_parameter()});
  return own;
}

// For a write that leaves a value behind.
std::vector<Parameter> updating(std::vector<Parameter> own) {
  own = keyed(std::move(own));
  own.push_back({"ttl", ParameterType::kDuration, "--ttl TIME",
                 "Delete the key after this time, unless it is written again"});
  own.push_back(metadata_parameter());
  return own;
}

// For a write that can also create the key.
std::vector<Parameter> creating(std::vector<Parameter> own) {
  own = updating(std::move(own));
  own.push_back(
      {"if_absent", ParameterType::kFlag, "--if-absent", "Write only if the key does not exist"});
  return own;
}

Parameter crdt_parameter(std::string_view verb, std::string_view syntax = "--type") {
  return Parameter{"type", ParameterType::kString, syntax,
                   "CRDT type; a new key gets the first one by default"}
      .one_of(type_words(verb));
}

}  // namespace

std::vector<Operation> write_rows() {
  using enum ParameterType;
  const Parameter value = Parameter{"value", kValue, "VALUE", "Value to store"}.may_be_empty();
  const Parameter file =
      Parameter{"file", kString, "--file FILE", "Read the content from this file"}.cli_only();
  const Parameter ephemeral = {
      "ephemeral", kFlag, "--ephemeral",
      R"(The key is kept in memory only; its policy must set class = "ephemeral")"};
  const Parameter amount = Parameter{"amount", kAmount, "", "Number of units"}.required();
  const Parameter elements = Parameter{"elements", kElements, "ELEMENT", "Set elements"}.required();
  const Parameter candidate =
      Parameter{"value", kValue, "VALUE", "A number, or a string if the kind is bytes"}
          .required_on_cli()
          .may_be_empty();
  const Parameter kind = Parameter{"kind", kString, "--kind",
                                   "How to compare values; by default the first kind that fits"}
                             .one_of({"integer", "natural", "real", "bytes"});
  const Parameter field_name =
      Parameter{"name", kFieldPath, "FIELD", "Field name, or a path such as /home/city"}
          .required()
          .cli_only();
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
  std::vector<Operation> rows = {
      {.name = "put",
       .command = "state put",
       .summary = "Write a value",
       .parameters = creating(
           {value,
            file,
            base64_parameter(),
            content_parameter(),
            {"beside", kFlag, "--beside", "Keep concurrent values side by side (a multi-register)"},
            ephemeral}),
       .example = R"({"key":"plan","value":{"go":"north"}})",
       .cli_example = "plan 'go north'",
       .cli_help =
           "Prints the new revision, except for an ephemeral key. Reads standard input if VALUE\n"
           "is - or missing. Put -- before a value that starts with a dash.",
       .build = build_put},
      {.name = "patch",
       .command = "state patch",
       .summary = "Change part of a JSON document",
       .parameters =
           creating({Parameter{"patch", kValue, "PATCH",
                               "A merge patch (RFC 7396) or a list of operations (RFC 6902)"}
                         .required()
                         .required_on_cli(false),
                     file}),
       .example = R"({"key":"plan","patch":{"status":"done"}})",
       .cli_example = R"(plan '{"status":"done","owner":null}')",
       .cli_help =
           "Reads standard input if PATCH is - or missing. After a concurrent write the patch\n"
           "is retried until --timeout, unless --if-version is given.",
       .build = build_patch},
      {.name = "delete",
       .command = "state rm",
       .summary = "Delete a key",
       .parameters =
           keyed({ephemeral,
                  Parameter{"prefix", kFlag, "--prefix",
                            "Delete every key that starts with KEY, and print how many"}
                      .cli_only(),
                  Parameter{"purge", kFlag, "--purge",
                            "Also erase the key's history; needs the administer permission"}
                      .cli_only(),
                  Parameter{"wait", kFlag, "--wait",
                            "With --purge: wait until the bytes are gone, at most --timeout [10m]"}
                      .cli_only()}),
       .example = R"({"key":"plan"})",
       .cli_example = "plan",
       .build = build_delete},
      {.name = "delete_prefix",
       .summary = "Delete the stored keys with a prefix, in commits of up to 256 keys",
       .parameters = {Parameter{"prefix", kKey, "",
                                "Literal prefix; claims, tasks and proposals are never deleted"}
                          .required(),
                      token_parameter()},
       .example = R"({"prefix":"job/"})",
       .call = call_delete_prefix,
       .touches = touches::named_keys},
      {.name = "incr",
       .command = "state incr",
       .summary = "Add to a counter",
       .parameters = creating(
           {Parameter{"amount", kAmount, "AMOUNT", "Amount to add; may be negative or decimal"}
                .defaults_to(1),
            crdt_parameter("incr")}),
       .example = R"({"key":"visits","amount":3})",
       .cli_example = "visits 3",
       .cli_help = "Prints the new revision. Use `waggle state get` to read the counter.",
       .build = build_incr},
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
       .build = build_reserve},
      {.name = "release",
       .summary = "Return reserved units to a bounded counter",
       .needs_agent = true,
       .parameters = updating({amount}),
       .example = R"({"key":"fuel","amount":2})",
       .build = build_release},
      {.name = "handover",
       .summary = "Transfer reserved units to another agent",
       .needs_agent = true,
       .parameters = updating({amount, Parameter{"to", kString, "", "Receiving agent"}.required()}),
       .example = R"({"key":"fuel","amount":2,"to":"scout"})",
       .build = build_handover},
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
       .build = build_reclaim},
      {.name = "add",
       .command = "state add",
       .summary = "Add elements to a set",
       .parameters = creating({elements, objects, crdt_parameter("add")}),
       .example = R"({"key":"tags","elements":["red","round"]})",
       .cli_example = "tags red round",
       .build = build_add},
      {.name = "remove",
       .command = "state remove",
       .summary = "Remove elements from a set",
       .parameters = updating({elements, objects, crdt_parameter("remove")}),
       .example = R"({"key":"tags","elements":["red"]})",
       .cli_example = "tags red",
       .build = build_remove},
      {.name = "max",
       .command = "state max",
       .summary = "Keep the highest value written",
       .parameters = creating({candidate, base64_parameter(), kind}),
       .example = R"({"key":"best","value":7.5})",
       .cli_example = "best 7.5",
       .build = build_max,
       .compares_value = true},
      {.name = "min",
       .command = "state min",
       .summary = "Keep the lowest value written",
       .parameters = creating({candidate, base64_parameter(), kind}),
       .example = R"({"key":"fastest","value":12})",
       .cli_example = "fastest 12",
       .build = build_min,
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
       .parameters = creating({crdt_parameter("on")}),
       .example = R"({"key":"alarm"})",
       .cli_example = "alarm",
       .cli_help = "After concurrent on and off, an enable-flag is on and a disable-flag is off.",
       .build = build_on},
      {.name = "off",
       .command = "state off",
       .summary = "Turn a flag off",
       .parameters = creating({crdt_parameter("off")}),
       .example = R"({"key":"alarm"})",
       .cli_example = "permitted --type disable-flag",
       .build = build_off},
      {.name = "setfield",
       .command = "state setfield",
       .summary = "Write a field of a map",
       .parameters = creating({field_name, field_parameter().required().required_on_cli(false),
                               value, file, base64_parameter(), content_parameter()}),
       .example = R"({"key":"ada","field":["home","city"],"value":"Ulm"})",
       .cli_example = "ada /home/city Ulm",
       .cli_help =
           "A field that starts with '/' is a path, in which ~1 means '/' and ~0 means '~'.\n"
           "For fields of other types, use --field with incr, add and the other commands.",
       .build = build_put},
      {.name = "rmfield",
       .command = "state rmfield",
       .summary = "Remove a field of a map",
       .parameters = updating({field_name,
                               field_parameter().required().required_on_cli(false),
                               {"type", kString, "--type TYPE",
                                "Remove only the field of this type, if several share the name"}}),
       .example = R"({"key":"ada","field":"mood"})",
       .cli_example = "ada mood",
       .build = build_rmfield},
      {.name = "insert",
       .command = "state insert",
       .summary = "Insert into a text or a list",
       .parameters = creating({at, text, items, list, objects, as_of}),
       .example = R"({"key":"song","at":0,"text":"hum "})",
       .cli_example = "song 0 'hum '",
       .cli_help = "The position is adjusted for concurrent edits.",
       .build = build_insert},
      {.name = "erase",
       .command = "state erase",
       .summary = "Erase part of a text or a list",
       .parameters = updating(
           {at,
            Parameter{"count", kPositive, "COUNT", "Number of characters or elements"}.defaults_to(
                1),
            crdt_parameter("erase", ""), list, as_of}),
       .example = R"({"key":"song","at":0,"count":2})",
       .cli_example = "song 0 2",
       .build = build_erase},
      {.name = "append",
       .command = "state append",
       .summary = "Append to a text or a list",
       .parameters = creating({text, items, list, objects}),
       .example = R"({"key":"song","text":" and hum"})",
       .cli_example = "steps build test --list",
       .build = build_append},
      {.name = "group",
       .summary = "Commit several writes atomically",
       .parameters = {Parameter{"entries", kWrites, "", "Write operations, each on a different key"}
                          .required(),
                      token_parameter(), dependencies_parameter()},
       .example = R"({"entries":[{"op":"put","key":"a","value":1},{"op":"incr","key":"b"}]})",
       .build = build_group},
  };
  for (Operation& row : rows)
    if (row.effect != Effect::kAdmin) row.effect = Effect::kWrite;
  return rows;
}

}  // namespace waggle::cli
