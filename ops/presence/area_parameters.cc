// The parameters of queries, watches and regions.

#include <algorithm>

#include "features/presence/checks.h"
#include "features/presence/region.h"
#include "ops/input/op_fields.h"
#include "ops/presence/parameters.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

std::vector<Parameter> area_parameters() {
  using enum ParameterType;
  return {
      {"space", kString, "--space NAME", "Presence space of the area"},
      {"at", kNumbers, "--at X,Y[,Z]", "Centre of the area; LAT,LON in a WGS84 space"},
      {"position", kNumbers, "", "The centre, which must be Cartesian"},
      {"lat", kNumber, "", "Latitude of the centre"},
      {"lon", kNumber, "", "Longitude of the centre"},
      {"radius", kNumber, "--radius METRES", "Radius of the area"},
      {"box", kNumbers, "--box X,Y,X,Y", "Lower and upper corner; SOUTH,WEST,NORTH,EAST in WGS84"},
      {"wgs84", kFlag, "--wgs84", "The coordinates are latitudes and longitudes"},
  };
}

Result<presence::Selector> area_from(const Arguments& arguments) {
  const Result<presence::Position> at = location_from(arguments);
  if (!at) return std::unexpected(at.error());
  presence::Selector area{
      .space = arguments.text("space"), .at = *at, .radius = number_from(arguments, "radius")};
  if (!arguments.has("box")) return area;
  const Result<presence::Box> box =
      presence::box_from(numbers_from(arguments, "box"), pair_system(arguments));
  if (!box) return std::unexpected(box.error());
  area.box = *box;
  return area;
}

}  // namespace

Parameter space_parameter() {
  return Parameter{"space", ParameterType::kString, "--space NAME", "Space name"}.required();
}

std::vector<Parameter> selector_parameters(const std::vector<Parameter>& more) {
  using enum ParameterType;
  std::vector<Parameter> all = area_parameters();
  all.front() = space_parameter();
  all.insert(
      all.end(),
      {
          {"around", kString, "--around ENTITY", "Centre the area on this entity"},
          {"type", kNames, "--type NAME,...", "Only entities of these types"},
          {"status", kNames, "--status NAME,...", "Only entities with one of these statuses"},
          {"attributes", kScalarMap, "--attribute NAME=VALUE", "Only entities with these values"},
          {"min_confidence", kNumber, "--min-confidence N",
           "Only entities with this confidence or more"},
          {"max_age", kDuration, "--max-age TIME", "Only entities updated within this time"},
          {"since", kTime, "--since TIMESTAMP",
           "Only entities last updated at or after this time (RFC 3339 or Unix ms)"},
          {"until", kTime, "--until TIMESTAMP",
           "Only entities last updated at or before this time (RFC 3339 or Unix ms)"},
          {"resolution", kNumber, "--resolution METRES", "Round positions to a grid of this size"},
          {"time_resolution", kDuration, "--time-resolution TIME",
           "Round timestamps down to this step"},
          {"attribute_resolution", kNumber, "--attribute-resolution N",
           "Round numeric attributes to this step"},
      });
  all.insert(all.end(), more.begin(), more.end());
  return all;
}

Result<presence::Selector> selector_from(const Arguments& arguments) {
  Result<presence::Selector> selector = area_from(arguments);
  if (!selector) return selector;
  selector->around = arguments.text("around");
  selector->types = arguments.texts("type");
  selector->statuses = arguments.texts("status");
  selector->attributes = attributes_from(arguments);
  selector->min_confidence = number_from(arguments, "min_confidence").value_or(0);
  selector->max_age = duration_from(arguments, "max_age");
  selector->since = period_bound_from(arguments, "since");
  selector->until = period_bound_from(arguments, "until");
  selector->past = arguments.flag("past");
  selector->resolution = number_from(arguments, "resolution").value_or(0);
  selector->time_resolution = duration_from(arguments, "time_resolution");
  selector->attribute_resolution = number_from(arguments, "attribute_resolution").value_or(0);
  return selector;
}

std::vector<Parameter> with_region_parameters(std::vector<Parameter> own) {
  for (const Parameter& parameter : area_parameters()) own.push_back(parameter);
  return own;
}

Result<std::string> region_from(const Arguments& arguments) {
  if (std::ranges::none_of(area_parameters(),
                           [&](const Parameter& one) { return arguments.has(one.name); }))
    return std::string();
  const Result<presence::Selector> area = area_from(arguments);
  if (!area) return std::unexpected(area.error());
  const bool one_shape = area->box ? !area->at && !area->radius : area->at && area->radius;
  if (!arguments.has("space") || !one_shape)
    return wrong(R"(a region needs "space", and either "at" and "radius", or "box")");
  if (const Status valid = presence::check_selector(*area); !valid)
    return std::unexpected(valid.error());
  return area->box ? presence::region_name(area->space, *area->box)
                   : presence::region_name(area->space, area->at, *area->radius);
}

}  // namespace waggle::cli
