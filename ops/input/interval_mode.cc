#include "ops/input/interval_mode.h"

#include <algorithm>

namespace waggle::cli {

std::vector<Parameter> interval_parameters() {
  using enum ParameterType;
  return {
      {"interval", kFlag, "--interval",
       "Sync in batches, for a metered link; the next four options imply it"},
      {"flush_count", kPositive, "--flush-count N", "Sync when N writes are waiting [50]"},
      {"flush_after", kDuration, "--flush-after TIME", "Sync when a write has waited so long [5s]"},
      {"sync_every", kDuration, "--sync-every TIME", "Sync this often without writes [30s]"},
      Parameter{"compression", kString, "--compression", "Compression of batches [zstd]"}.one_of(
          {"zstd", "lz4", "gzip", "none"}),
  };
}

Result<std::optional<IntervalOptions>> interval_from(const Arguments& arguments) {
  if (std::ranges::none_of(interval_parameters(),
                           [&](const Parameter& option) { return arguments.has(option.name); }))
    return std::nullopt;
  IntervalOptions options;
  if (arguments.has("flush_count")) options.flush_count = arguments.natural("flush_count");
  if (arguments.has("flush_after")) options.flush_after = {arguments.millis("flush_after")};
  if (arguments.has("sync_every")) options.sync_every = {arguments.millis("sync_every")};
  const std::string codec = arguments.text("compression");
  if (codec == "lz4") options.compression = Packing::kLz4;
  if (codec == "gzip") options.compression = Packing::kGzip;
  if (codec == "none") options.compression = Packing::kNone;
  if (const Status valid = check_interval(options); !valid) return std::unexpected(valid.error());
  return options;
}

}  // namespace waggle::cli
