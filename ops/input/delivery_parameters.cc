#include "ops/input/delivery_parameters.h"

#include <algorithm>
#include <charconv>
#include <string>

#include "ops/input/durations.h"

namespace waggle::cli {

std::vector<Parameter> with_delivery_parameters(std::vector<Parameter> own) {
  using enum ParameterType;
  const std::vector<Parameter> shared{
      Parameter{"consistency", kString, "--consistency", "Consistency level; eventual by default"}
          .one_of({"eventual", "strong", "temporal", "spatial"}),
      {"max_staleness", kDuration, "--max-staleness TIME", "Age limit for temporal consistency"},
      {"max_hz", kNumber, "--max-hz N", "Maximum number of batches per second"},
      {"priority", kNatural, "--priority N", "0 to 9, 5 by default; higher goes first"},
      {"batch", kDuration, "--batch TIME", "How long a change waits to be sent with others"},
      {"bandwidth", kJson, "--bandwidth SIZE",
       "Bytes per second: a number, or a size such as 64KiB"},
      {"ttl", kDuration, "--ttl TIME", "End the subscription after this long"}};
  own.insert(own.end(), shared.begin(), shared.end());
  return own;
}

Result<DeliveryOptions> delivery_options_from(const Arguments& arguments) {
  DeliveryOptions options;
  options.batch_window = {arguments.millis("batch")};
  options.max_staleness = {arguments.millis("max_staleness")};
  options.ttl = {arguments.millis("ttl")};
  if (arguments.has("consistency")) {
    const auto level = parse_consistency(arguments.text("consistency"));
    if (!level) return std::unexpected(level.error());
    options.consistency = *level;
  } else if (arguments.has("max_staleness")) {
    options.consistency = ConsistencyLevel::kTemporal;
  }
  if (arguments.has("priority")) {
    options.priority = static_cast<std::uint8_t>(
        std::min<std::uint64_t>(arguments.natural("priority"), UINT8_MAX));
  }
  if (arguments.has("max_hz")) {
    const std::string text = arguments.text("max_hz");
    double hertz = 0;  // stays invalid if the number is out of range
    std::from_chars(text.data(), text.data() + text.size(), hertz);
    const auto interval = interval_for_frequency(hertz);
    if (!interval) return std::unexpected(interval.error());
    options.min_interval = *interval;
  }
  if (arguments.has("bandwidth")) {
    const auto bytes = parse_size(arguments.text("bandwidth"));
    if (!bytes) return failed(Code::kRejected, "bandwidth: " + bytes.error().text);
    options.bytes_per_second = *bytes;
  }
  if (const Status valid = check_delivery_options(options); !valid)
    return std::unexpected(valid.error());
  return options;
}

void add_delivery_options(Json& out, const DeliveryOptions& options) {
  const auto add_duration = [&](const char* name, Millis duration) {
    if (duration.count != 0) out.set(name, std::to_string(duration.count) + "ms");
  };
  out.set("consistency", to_text(options.consistency));
  add_duration("max_staleness", options.max_staleness);
  if (options.min_interval.count != 0)
    out.set("max_hz", 1000.0 / static_cast<double>(options.min_interval.count));
  out.set("priority", std::uint64_t{options.priority});
  add_duration("batch", options.batch_window);
  if (options.bytes_per_second != 0) out.set("bandwidth", options.bytes_per_second);
  add_duration("ttl", options.ttl);
}

}  // namespace waggle::cli
