// Operations that change which keys a partial replica holds.

#include "protocol/calls/subscriptions.h"

#include <utility>

#include "ops/input/delivery_parameters.h"
#include "ops/input/op_fields.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

Status build_subscribe(Request& request) {
  const Arguments& arguments = request.arguments;
  if (arguments.has("pattern") == arguments.has("patterns"))
    return wrong(R"(expected either "pattern" or "patterns")");
  const Result<DeliveryOptions> options = delivery_options_from(arguments);
  if (!options) return std::unexpected(options.error());
  KeySubscription subscription{arguments.text("name"),
                               arguments.texts(arguments.has("pattern") ? "pattern" : "patterns"),
                               *options};
  if (subscription.name.empty()) subscription.name = subscription.patterns.front();
  if (Status valid = check_subscription(subscription); !valid) return valid;
  request.command =
      SubscriptionCommand{{}, SubscriptionCommand::Verb::kSubscribe, std::move(subscription)};
  return {};
}

template <SubscriptionCommand::Verb kVerb>
Status build_named_subscription(Request& request) {
  request.command = SubscriptionCommand{{}, kVerb, {request.arguments.text("name"), {}}};
  return {};
}

}  // namespace

std::vector<Operation> subscription_rows() {
  using enum ParameterType;
  const Parameter name{"name", kKey, "", "Name of the subscription; by default its first pattern"};
  return {
      {.name = "subscribe",
       .summary = "Add keys to a partial replica, or replace a subscription",
       .needs_agent = true,
       .parameters = with_delivery_parameters(
           {{"pattern", kKey, "", "Key or glob"},
            {"patterns", kKeys, "", "Several keys or globs that are updated together"},
            name}),
       .example = R"({"pattern":"plan/*","max_hz":10})",
       .build = build_subscribe,
       .subscribes = true},
      {.name = "unsubscribe",
       .summary = "End a subscription and drop its keys from the replica",
       .needs_agent = true,
       .parameters = {name.required()},
       .example = R"({"name":"plan/*"})",
       .build = build_named_subscription<SubscriptionCommand::Verb::kUnsubscribe>},
      {.name = "subscriptions",
       .summary = "List the subscriptions of a partial replica",
       .needs_agent = true,
       .build = build_named_subscription<SubscriptionCommand::Verb::kList>},
  };
}

}  // namespace waggle::cli
