#include "capnp/codec_delivery.h"

namespace waggle::codec {

void write_delivery(wire::DeliveryOptions::Builder to, const DeliveryOptions& from) {
  to.setConsistency(number_of(from.consistency));
  to.setPriority(from.priority);
  to.setMinIntervalMillis(from.min_interval.count);
  to.setBatchWindowMillis(from.batch_window.count);
  to.setMaxStalenessMillis(from.max_staleness.count);
  to.setTtlMillis(from.ttl.count);
  to.setBytesPerSecond(from.bytes_per_second);
}

DeliveryOptions read_delivery(wire::DeliveryOptions::Reader from) {
  const DeliveryOptions options{.consistency = static_cast<ConsistencyLevel>(from.getConsistency()),
                                .priority = from.getPriority(),
                                .min_interval = {from.getMinIntervalMillis()},
                                .batch_window = {from.getBatchWindowMillis()},
                                .max_staleness = {from.getMaxStalenessMillis()},
                                .ttl = {from.getTtlMillis()},
                                .bytes_per_second = from.getBytesPerSecond()};
  if (const Status valid = check_delivery_options(options); !valid) refuse(valid.error().text);
  return options;
}

}  // namespace waggle::codec
