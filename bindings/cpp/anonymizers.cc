#include "bindings/cpp/anonymizers.h"

#include <memory>

#include "features/presence/checks.h"

namespace waggle {

Status add_anonymizers(const std::map<std::string, presence::Anonymizer>& anonymizers,
                       CoordinatorOptions& options) {
  for (const auto& [name, anonymizer] : anonymizers) {
    if (Status valid = presence::check_anonymizer(name, anonymizer); !valid) return valid;
    options.anonymizers[name] = std::make_shared<const presence::Anonymizer>(anonymizer);
  }
  return {};
}

}  // namespace waggle
