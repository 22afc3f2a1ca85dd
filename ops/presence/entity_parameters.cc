// The parameters of presence_set.

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "features/presence/blocking.h"
#include "ops/input/nearest.h"
#include "ops/input/op_fields.h"
#include "ops/operation.h"
#include "ops/presence/parameters.h"
#include "ops/presence/presence_json.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

const Operation& move_schema() {
  using enum ParameterType;
  static const Operation kSchema{
      .name = "entities",
      .summary = {},
      .parameters = {
          {"entity", kString, "ENTITY", "Entity name, unique in its space"},
          {"position", kNumbers, "--position X,Y[,Z]", "Cartesian position in metres"},
          {"lat", kNumber, "--lat DEGREES", "WGS84 latitude"},
          {"lon", kNumber, "--lon DEGREES", "WGS84 longitude"},
          {"at", kNumbers, "--at X,Y[,Z]",
           "Position in the space's system; Cartesian in a new space"},
          {"velocity", kNumbers, "--velocity X,Y[,Z]",
           "Metres per second; north and east in WGS84"},
      }};
  return kSchema;
}

Status add_update(const Arguments& arguments, presence::SetCall& call) {
  if (!arguments.has("entity")) return wrong(R"("entity" is required)");
  const Result<presence::Position> position = location_from(arguments);
  if (!position) return std::unexpected(position.error());
  presence::Move move{arguments.text("entity"), *position};
  const std::vector<double> velocity = numbers_from(arguments, "velocity");
  if (velocity.size() == 1 || velocity.size() > move.velocity.size())
    return wrong(R"("velocity" must have 2 or 3 components)");
  if (!velocity.empty() && !move.position) return wrong(R"("velocity" needs a position)");
  std::ranges::copy(velocity, move.velocity.begin());
  call.updates.push_back({std::move(move)});
  return {};
}

Status read_updates(const Arguments& arguments, presence::SetCall& call) {
  const Json* list = arguments.find("entities");
  if (list == nullptr) return add_update(arguments, call);
  for (const Parameter& parameter : move_schema().parameters)
    if (arguments.has(parameter.name))
      return wrong(R"(with "entities", give each name, position and velocity inside the list)");
  for (const Json& item : *list->array()) {
    const Result<Arguments> one = nested_arguments(move_schema(), item);
    if (!one) return std::unexpected(one.error());
    if (Status added = add_update(*one, call); !added) return added;
  }
  return {};
}

Status read_privacy(const Json* object, presence::Settings& settings) {
  using enum ParameterType;
  static const Operation kSchema{.name = "privacy",
                                 .summary = {},
                                 .parameters = {{"allow", kStrings, "", ""},
                                                {"deny", kStrings, "", ""},
                                                {"hidden", kStrings, "", ""},
                                                {"precision", kNumber, "", ""},
                                                {"cloak", kNumber, "", ""},
                                                {"noise", kNumber, "", ""},
                                                {"k_anonymity", kNatural, "", ""},
                                                {"retention", kDuration, "", ""},
                                                {"rules", kJson, "", ""},
                                                {"anonymizer", kString, "", ""}}};
  if (object == nullptr) return {};
  const Result<Arguments> given = nested_arguments(kSchema, *object);
  if (!given) return std::unexpected(given.error());
  settings.privacy = presence::Privacy{.deny = given->texts("deny"),
                                       .hidden = given->texts("hidden"),
                                       .precision = number_from(*given, "precision").value_or(0),
                                       .cloak = number_from(*given, "cloak").value_or(0),
                                       .noise = number_from(*given, "noise").value_or(0),
                                       .k_anonymity = given->natural("k_anonymity"),
                                       .retention = duration_from(*given, "retention"),
                                       .anonymizer = given->text("anonymizer")};
  if (given->has("allow")) settings.privacy->allow = given->texts("allow");
  if (given->has("anonymizer") && settings.privacy->anonymizer.empty())
    return wrong(R"("anonymizer" is empty; leave it out or give a name)");
  if (!given->has("rules")) return {};
  Result<std::vector<presence::ContextRule>> rules = context_rules_from(*given->find("rules"));
  if (!rules) return std::unexpected(rules.error());
  settings.privacy->rules = *std::move(rules);
  return {};
}

Status read_timetable(const Json* windows, presence::Settings& settings) {
  if (windows == nullptr) return {};
  Result<presence::Timetable> timetable = timetable_from(*windows);
  if (!timetable) return std::unexpected(timetable.error());
  settings.timetable = *std::move(timetable);
  return {};
}

// Takes what the prediction covers out of the settings, which are real.
Status read_prediction(const Arguments& arguments, presence::Settings& settings,
                       presence::SetCall& call) {
  if (!arguments.flag("predicted"))
    return arguments.has("predicted_for") ? wrong(R"("predicted_for" needs "predicted")")
                                          : Status();
  if (!settings.confidence || !arguments.has("predicted_for"))
    return wrong(R"(a predicted update needs "confidence" and "predicted_for")");
  call.prediction = presence::Prediction{*std::exchange(settings.confidence, std::nullopt),
                                         duration_from(arguments, "predicted_for"),
                                         std::exchange(settings.status, std::nullopt),
                                         std::exchange(settings.attributes, std::nullopt)};
  return {};
}

Status read_coalescing(const Json* object, presence::Settings& settings) {
  using enum ParameterType;
  static const Operation kSchema{.name = "coalesce",
                                 .summary = {},
                                 .parameters = {{"min_distance", kNumber, "", ""},
                                                {"min_interval", kDuration, "", ""},
                                                {"min_change", kNumber, "", ""}}};
  if (object == nullptr) return {};
  const Result<Arguments> given = nested_arguments(kSchema, *object);
  if (!given) return std::unexpected(given.error());
  settings.coalescing = presence::Coalescing{number_from(*given, "min_distance").value_or(0),
                                             duration_from(*given, "min_interval"),
                                             number_from(*given, "min_change").value_or(0)};
  return {};
}

presence::Settings plain_settings(const Arguments& arguments) {
  presence::Settings settings{.confidence = number_from(arguments, "confidence"),
                              .broadcast_radius = number_from(arguments, "broadcast_radius")};
  if (arguments.has("type")) settings.type = arguments.text("type");
  if (arguments.has("status")) settings.status = arguments.text("status");
  if (arguments.has("attributes")) settings.attributes = attributes_from(arguments);
  if (arguments.has("ttl")) settings.ttl = duration_from(arguments, "ttl");
  if (arguments.has("durable")) settings.durable = arguments.flag("durable");
  if (arguments.has("trail")) settings.trail = duration_from(arguments, "trail");
  if (arguments.has("max_propagation"))
    settings.max_propagation = arguments.natural("max_propagation");
  if (arguments.has("power_mode"))
    settings.power_mode = static_cast<presence::PowerMode>(
        std::ranges::find(kPowerModes, arguments.text("power_mode")) - kPowerModes.begin());
  return settings;
}

// Also true for a misspelling, which makes the call fail.
bool means_privacy(std::string_view given) {
  const std::string name = lower_case(given);
  return name.starts_with("priv") ||
         (name.starts_with('p') && name.size() <= 7 && edit_distance(name, "privacy") <= 1);
}

bool asks_for_privacy(const Json& object) {
  if (object.object() == nullptr) return false;
  return std::ranges::any_of(*object.object(), [](const auto& member) {
    const auto& [name, value] = member;
    return means_privacy(name) && !value.is_null() && value != Json(Json::Object());
  });
}

}  // namespace

std::vector<Parameter> entity_parameters() {
  using enum ParameterType;
  std::vector<Parameter> all = move_schema().parameters;
  all.insert(all.begin(), space_parameter());
  all.insert(
      all.end(),
      {
          {"entities", kWrites, "", "Several entities, each with its name, position and velocity"},
          {"type", kString, "--type NAME",
           "mobile, static, temporary, recurring or your own [mobile]"},
          {"status", kString, "--status NAME", "active, inactive, busy, away or your own [active]"},
          {"confidence", kNumber, "--confidence N", "Confidence in the position, 0 to 1 [1]"},
          {"attributes", kScalarMap, "--attribute NAME=VALUE", "Replaces all attributes"},
          {"broadcast_radius", kNumber, "--broadcast-radius METRES", "Not found from further away"},
          {"ttl", kDuration, "--ttl TIME", "Expires this long after its last update; 0s for never"},
          Parameter{"power_mode", kString, "--power-mode", "Default thresholds for coalescing"}
              .one_of(std::vector<std::string>(kPowerModes.begin(), kPowerModes.end())),
          {"existing", kFlag, "--existing", "Fail instead of creating the entity"},
          {"durable", kFlag, "--durable", "Store this static entity on disk"},
          {"privacy", kJson, "--privacy JSON",
           "An object of allow, deny, rules, hidden, precision, cloak, noise, anonymizer, "
           "k_anonymity and retention"},
          {"coalesce", kJson, "", "An object of min_distance, min_interval and min_change"},
          {"max_propagation", kNatural, "--max-propagation N",
           "Up to N other entities relay its broadcast"},
          {"trail", kDuration, "--trail TIME", "Keep its earlier positions this long; 0s for none"},
          {"timetable", kJson, "--timetable JSON",
           "When it is present: a list of objects of from, until, every, for, time_zone and "
           "weekdays"},
          {"predicted", kFlag, "--predicted", "A prediction; needs confidence and predicted_for"},
          {"predicted_for", kDuration, "--predicted-for TIME",
           "The last real state applies again after this time"},
      });
  return all;
}

Result<presence::SetCall> set_call_from(const Arguments& arguments) {
  presence::SetCall call{arguments.text("space")};
  if (arguments.flag("existing")) call.mode = presence::SetMode::kUpdateOnly;
  presence::Settings settings = plain_settings(arguments);
  for (const Status& read :
       {read_updates(arguments, call), read_privacy(arguments.find("privacy"), settings),
        read_coalescing(arguments.find("coalesce"), settings),
        read_timetable(arguments.find("timetable"), settings),
        read_prediction(arguments, settings, call)})
    if (!read) return std::unexpected(read.error());
  if (settings != presence::Settings{})
    call.settings = std::make_shared<const presence::Settings>(std::move(settings));
  return call;
}

std::optional<presence::BlockCall> block_call_from(const Json& arguments) {
  const auto name_in = [](const Json& object, std::string_view field) -> std::string {
    const Json* name = object.find(field);
    if (name == nullptr) return {};
    return name->text() != nullptr ? *name->text() : name->dump();
  };
  const bool all_private = asks_for_privacy(arguments);
  presence::BlockCall block{name_in(arguments, "space")};
  if (all_private) block.entities.push_back(name_in(arguments, "entity"));
  // Settings inside an item are an error, but show that its owner wants it private.
  if (const Json* list = arguments.find("entities"); list != nullptr && list->array() != nullptr)
    for (const Json& item : *list->array())
      if (all_private || asks_for_privacy(item)) block.entities.push_back(name_in(item, "entity"));
  return presence::with_valid_names(std::move(block));
}

}  // namespace waggle::cli
