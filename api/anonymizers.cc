#include "api/anonymizers.h"

#include <memory>

#include "api/convert.h"
#include "presence/checks.h"

namespace waggle {

Status add_anonymizers(const std::map<std::string, presence::Anonymizer>& anonymizers,
                       CoordinatorOptions& options) {
  for (const auto& [name, anonymizer] : anonymizers) {
    if (Status valid = presence::check_anonymizer(name, anonymizer); !valid) return valid;
    // A blocking call from the coordinator's own thread would never be answered.
    const auto guarded = [disclose = anonymizer.disclose](const presence::ExactPosition& exact) {
      const InCallback in_callback;
      return disclose(exact);
    };
    options.anonymizers[name] = std::make_shared<const presence::Anonymizer>(
        presence::Anonymizer{anonymizer.accuracy, guarded});
  }
  return {};
}

}  // namespace waggle
