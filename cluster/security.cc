#include "cluster/security.h"

#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace waggle::cluster {
namespace {

struct Protection {
  std::int64_t bit;
  std::string_view name;
  std::string_view flag;
};
constexpr Protection kProtections[] = {{kSecurityKeys, "keys", "--key"},
                                       {kSecurityAccessRules, "access_rules", "--access-rules"}};

std::vector<std::string> describe_protections(std::int64_t security,
                                              std::string_view Protection::* field) {
  std::vector<std::string> words;
  for (const Protection& protection : kProtections)
    if ((security & protection.bit) != 0) words.emplace_back(protection.*field);
  return words;
}

}  // namespace

std::vector<std::string> security_names(std::int64_t security) {
  return describe_protections(security, &Protection::name);
}

Result<std::int64_t> admit_node(Catalog& catalog, std::int64_t security, bool lower) {
  while (true) {
    const Result<std::int64_t> required = catalog.read_security();
    if (!required) return required;
    const std::int64_t missing = *required & ~security;
    if (missing != 0 && !lower)
      return failed(
          Code::kDenied,
          fmt::format("this node would serve the cluster's swarms with less protection "
                      "than the others; add {}, or change the whole cluster with "
                      "--cluster-lower-security",
                      fmt::join(describe_protections(missing, &Protection::flag), " and ")));
    const Result<bool> replaced = catalog.replace_security(*required, security);
    if (!replaced) return std::unexpected(replaced.error());
    if (*replaced) return missing;
  }
}

}  // namespace waggle::cluster
