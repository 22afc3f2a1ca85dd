#pragma once

// The delivery options as operation parameters, shared by key subscriptions and presence watches.

#include <vector>

#include "ops/input/arguments.h"
#include "ops/input/parameter.h"
#include "protocol/sessions/delivery_options.h"

namespace waggle::cli {

[[nodiscard]] std::vector<Parameter> with_delivery_parameters(std::vector<Parameter> own);
// `max_staleness` alone implies temporal consistency.
[[nodiscard]] Result<DeliveryOptions> delivery_options_from(const Arguments& arguments);
// Adds the options to a JSON object, in the form that delivery_options_from() reads.
void add_delivery_options(Json& out, const DeliveryOptions& options);

}  // namespace waggle::cli
