// Operations on real-time categories.

#include <utility>

#include "ops/realtime/realtime_handlers.h"
#include "ops/table/rows.h"

namespace waggle::cli {

std::vector<Operation> realtime_rows() {
  using enum ParameterType;
  const Parameter category = Parameter{"category", kString, "CATEGORY", "Category name"}.required();
  const Parameter value =
      Parameter{"value", kJson, "VALUE", "Any JSON value; other text becomes a string"}
          .required_on_cli();
  const Parameter tick{"tick", kPositive, "--tick N", "Client tick; the current tick by default"};
  const Parameter version{"expected_version", kNatural, "--expected-version N",
                          "Any other version is a conflict; 0 for an absent key"};
  const Parameter clock{"clock", kNumberMap, "--clock AGENT=N",
                        "The key's vector clock as last seen; a difference is a conflict"};
  const Parameter strategy{"strategy", kString, "--strategy", "How to resolve a conflict"};
  const Parameter on_conflict = strategy.one_of({"last_write_wins", "merge", "keep_old", "manual"})
                                    .defaults_to("last_write_wins");
  return {
      {.name = "realtime_set",
       .command = "realtime set",
       .summary = "Set the real-time state of a key",
       .effect = Effect::kWrite,
       .parameters = {category,
                      key_parameter(),
                      value,
                      base64_parameter(),
                      version,
                      clock,
                      on_conflict,
                      tick,
                      {"predicted", kFlag, "--predicted",
                       "A prediction; needs confidence and predicted_for"},
                      {"confidence", kNumber, "--confidence X",
                       "Confidence in the prediction, from 0 to 1"},
                      {"predicted_for", kDuration, "--predicted-for TIME",
                       "When the prediction expires, up to 5m"}},
       .example = R"({"category":"position","key":"ada","value":{"x":3,"y":4}})",
       .cli_example = "position ada '[3,4]'",
       .cli_help =
           "By default, a conflict is reported and the later write wins. For compare-and-set,\n"
           "add --strategy keep_old.\n"
           "The state is kept in memory, until the category has been unused for 5 minutes.",
       .build = build_realtime_set,
       .call = call_realtime},
      {.name = "realtime_remove",
       .command = "realtime rm",
       .summary = "Remove a real-time key",
       .effect = Effect::kWrite,
       .parameters = {category, key_parameter(), version, clock, on_conflict, tick},
       .example = R"({"category":"position","key":"ada"})",
       .cli_example = "position ada",
       .build = build_realtime_remove,
       .call = call_realtime},
      {.name = "realtime_input",
       .command = "realtime input",
       .summary = "Send an input to the step function of a category's authority",
       .effect = Effect::kWrite,
       .parameters = {category,
                      key_parameter(),
                      value,
                      base64_parameter(),
                      tick,
                      {"view_tick", kNumber, "--view-tick T", "The time to rewind to"}},
       .example = R"({"category":"arena","key":"ada","value":1})",
       .cli_example = "arena ada 1",
       .build = build_realtime_input,
       .call = call_realtime},
      {.name = "realtime_resolve",
       .command = "realtime resolve",
       .summary = "Resolve a parked real-time conflict",
       .effect = Effect::kWrite,
       .parameters = {category, key_parameter(),
                      Parameter{"conflict", kPositive, "CONFLICT", "Conflict id"}.required(),
                      strategy.one_of({"last_write_wins", "merge", "keep_old"}).required()},
       .example = R"({"category":"position","key":"ada","conflict":1,"strategy":"keep_old"})",
       .cli_example = "position ada 1 --strategy keep_old",
       .cli_help = "last_write_wins applies the parked update, and keep_old discards it.",
       .build = build_realtime_resolve,
       .call = call_realtime},
      {.name = "realtime_snapshot",
       .command = "realtime snapshot",
       .summary = "Show the keys and parked conflicts of a real-time category",
       .parameters = {category},
       .example = R"({"category":"position"})",
       .cli_example = "position",
       .build = build_realtime_snapshot,
       .call = call_realtime},
      {.name = "realtime_watch",
       .command = "realtime watch",
       .summary = "Follow the changes of a real-time category",
       .needs_agent = true,
       .streams = true,
       .parameters =
           {category,
            Parameter{"rate", kPositive, "--rate HZ", "Maximum frames a second, up to 60"}
                .defaults_to(60),
            Parameter{"count", kPositive, "--count N", "Stop after N lines"}.cli_only(),
            Parameter{"agent", kString, "", "The observer that the command starts"}.cli_only()},
       .example = R"({"category":"position"})",
       .cli_example = "position --count 1",
       .cli_help = "Prints one JSON line per changed frame, starting with the whole state.",
       .build = build_realtime_watch},
      {.name = "realtime_view",
       .summary = "Read the predicted and interpolated states of a watched category",
       .needs_agent = true,
       .parameters = {category},
       .example = R"({"category":"position"})",
       .build = build_realtime_view},
      {.name = "realtime_unwatch",
       .summary = "Stop following a real-time category",
       .needs_agent = true,
       .parameters = {category},
       .example = R"({"category":"position"})",
       .build = build_realtime_unwatch},
  };
}

}  // namespace waggle::cli
