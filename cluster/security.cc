#include "cluster/security.h"

#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/postgres/migration.h"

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

std::string flags_for(std::int64_t security) {
  return fmt::format("{}", fmt::join(describe_protections(security, &Protection::flag), " and "));
}

Status check_none_missing(std::int64_t missing) {
  if (missing == 0) return {};
  return failed(Code::kDenied,
                fmt::format("this node would serve the cluster's swarms with less protection "
                            "than the others; add {}, or change the whole cluster with "
                            "--cluster-lower-security",
                            flags_for(missing)));
}

Status check_unrecorded(std::int64_t security) {
  const std::int64_t missing = (kSecurityKeys | kSecurityAccessRules) & ~security;
  if (missing == 0) return {};
  return failed(Code::kDenied,
                fmt::format("the cluster was created by an earlier Waggle, which did not record "
                            "its security settings; add {} if its nodes use that, or else start "
                            "this node once with --cluster-lower-security",
                            flags_for(missing)));
}

}  // namespace

std::vector<std::string> security_names(std::int64_t security) {
  return describe_protections(security, &Protection::name);
}

Digests guards_in(const Digests& digests) {
  Digests guards = digests;
  guards.erase("schedules");
  return guards;
}

std::string lacks_guards_text(const std::vector<std::string>& settings) {
  return fmt::format(
      "this node's {} differ from those in force, so it must not serve the cluster's swarms; copy "
      "them from the node that changed them last, or replace them by starting this node with "
      "--cluster-lower-security",
      fmt::join(settings, " and "));
}

Result<std::int64_t> admit_node(Connection& database, const NodeRow& node, std::int64_t security,
                                bool lower) {
  Catalog catalog(database);
  while (true) {
    const Result<std::int64_t> required = catalog.read_security();
    if (!required) return required;
    const bool known = *required != kSecurityUnknown;
    const std::int64_t missing = known ? *required & ~security : 0;
    Status done;
    if (!lower) done = known ? check_none_missing(missing) : check_unrecorded(security);
    if (done) done = migrate_schema(database);
    if (done) done = catalog.require_version(node.version);
    if (!done) return std::unexpected(done.error());
    const Digests guards = guards_in(node.digests);
    const auto lacking = catalog.lacking_guards(node.name, guards);
    if (!lacking) return std::unexpected(lacking.error());
    if (!lacking->empty() && !lower) return failed(Code::kDenied, lacks_guards_text(*lacking));
    if (done = catalog.record_guards(node.name, guards, lower); !done)
      return std::unexpected(done.error());
    const Result<bool> replaced = catalog.replace_security(*required, security);
    if (!replaced) return std::unexpected(replaced.error());
    if (*replaced) return missing;
  }
}

}  // namespace waggle::cluster
