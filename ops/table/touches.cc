#include "ops/table/touches.h"

#include <initializer_list>
#include <string_view>

#include "features/claims/claim_record.h"
#include "protocol/calls/writes.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"

namespace waggle::cli::touches {
namespace {

Footprint with_prefixes(const Request& request, std::initializer_list<std::string_view> prefixes) {
  Footprint touched;
  touched.changes =
      request.operation->effect != Effect::kRead && !request.arguments.flag("dry_run");
  for (const std::string_view prefix : prefixes) touched.add_prefix(prefix);
  return touched;
}

void add_dependency_keys(Footprint& touched, const Arguments& arguments) {
  if (const Json* versions = arguments.find("depends_on"))
    for (const auto& [key, version] : versions->members()) touched.add_key(Key(key));
}

}  // namespace

Footprint command(const Request& request) {
  if (!request.command) return named_keys(request);
  Footprint touched = footprint_of(*request.command);
  // The entries of such a command do not exist yet.
  if (holds_alternative<UpdateCommand>(*request.command))
    add_dependency_keys(touched, request.arguments);
  return touched;
}

Footprint named_keys(const Request& request) {
  const Arguments& arguments = request.arguments;
  Footprint touched = with_prefixes(request, {});
  if (arguments.has("key")) {
    touched.add_key(Key(arguments.text("key")));
  } else if (arguments.has("prefix") || arguments.text("glob").empty()) {
    touched.add_prefix(arguments.text("prefix"));
  } else {
    touched.add_glob(arguments.text("glob"));
  }
  add_dependency_keys(touched, arguments);
  return touched;
}

Footprint records(const Request& request) {
  Footprint touched = with_prefixes(request, {});
  const Json* const list = request.arguments.find("records");
  if (list == nullptr || list->array() == nullptr) return touched;
  for (const Json& record : *list->array())
    if (const Json* key = record.find("key"); key != nullptr && key->text() != nullptr)
      touched.add_key(Key(*key->text()));
  return touched;
}

// A report ends the claim on its task.
Footprint claims(const Request& request) {
  return with_prefixes(request, {kClaimKeys, kTaskKeys});
}

Footprint tasks(const Request& request) {
  return with_prefixes(request, {kTaskKeys, claim_key(kTaskKeys).value()});
}

Footprint proposals(const Request& request) {
  return with_prefixes(request, {kProposalKeys, kVoteKeys});
}

Footprint trees(const Request& request) {
  return with_prefixes(request, {tree::kKeyPrefix});
}

Footprint everything(const Request& request) {
  return with_prefixes(request, {""});
}

Footprint summary(const Request& request) {
  Footprint touched = everything(request);
  touched.hold = Footprint::Hold::kNever;
  return touched;
}

Footprint nothing(const Request& /*request*/) {
  return {};
}

}  // namespace waggle::cli::touches
