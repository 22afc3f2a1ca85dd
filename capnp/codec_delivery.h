#pragma once

// Encodes the delivery options that key subscriptions and presence watches share.

#include "capnp/parts.h"
#include "protocol/delivery_options.h"

namespace waggle::codec {

void write_delivery(wire::DeliveryOptions::Builder to, const DeliveryOptions& from);
// Refuses options that fail check_delivery_options().
[[nodiscard]] DeliveryOptions read_delivery(wire::DeliveryOptions::Reader from);

}  // namespace waggle::codec
