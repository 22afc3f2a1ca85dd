// A SwarmAgent's reads, and the subscriptions that select what its replica holds.

#include <utility>

#include "bindings/cpp/agent/subscription_options.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "ops/builders.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/waits.h"
#include "protocol/messages/queries.h"
#include "protocol/writes/shape.h"

namespace waggle {

Expected<StateItem> SwarmAgent::get(std::string_view key, std::uint64_t at_least,
                                    std::chrono::milliseconds timeout) {
  return parts_->desk->unloaded().load({}, get_for_field(key, {}, at_least, timeout),
                                       [&](const std::string& name, std::ostream& out) {
                                         return get_stream(name, out, 0, timeout);
                                       });
}

// Returns the whole value, but only the field counts as received.
Expected<StateItem> SwarmAgent::get_for_field(std::string_view key, std::vector<std::string> field,
                                              std::uint64_t at_least,
                                              std::chrono::milliseconds timeout) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  ReadCommand read;
  read.field = std::move(field);
  read.keys = {Key(key)};
  read.at_least = Revision(at_least);
  read.timeout_millis = bounded(timeout).count();
  // The agent itself tells when the revision does not come.
  const auto done = parts_->ask_for<ReadDone>(std::move(read), "get()");
  if (!done) return std::unexpected(done.error());
  StateItem item = to_item(done->changes.front().key, done->changes.front().record.get());
  item.pending = done->pending;
  return item;
}

Expected<StateItem> SwarmAgent::get_stream(std::string_view key, std::ostream& out,
                                           std::uint64_t at_least,
                                           std::chrono::milliseconds timeout) {
  for (ReadAttempts attempts;;) {
    Expected<StateItem> item = get_for_field(key, {}, at_least, timeout);
    if (!item) return item;
    const Revision version(item->version);
    Result<StateItem> copied =
        copy_value(*std::move(item), out, parts_->has_group_keys,
                   [&](const Stub& stub, const ValueSink& sink) {
                     return parts_->runtime->read_value(
                         Key(key), version, stub, attempts.watch(sink), bounded(timeout).count());
                   });
    if (copied) {
      parts_->desk->unloaded().note({}, *copied, /*loaded=*/true);
      return *std::move(copied);
    }
    if (!attempts.may_repeat(copied.error()) || !catch_up(timeout)) return failure_of(copied);
  }
}

Expected<ItemList> SwarmAgent::list(std::string_view pattern, std::uint64_t at_least,
                                    std::chrono::milliseconds timeout) {
  return list(pattern, ListOptions{.at_least = at_least, .timeout = timeout});
}

Expected<ItemList> SwarmAgent::list(std::string_view pattern, const ListOptions& options) {
  Result<ReadCommand> read = cli::list_command(
      {std::string(pattern), Key(options.after), options.reverse, options.escape});
  if (!read) return failure_of(read);
  read->limit = options.limit;
  read->keys_only = options.keys_only;
  read->at_least = Revision(options.at_least);
  read->timeout_millis = bounded(options.timeout).count();
  const auto list_stubs = [&] {
    return parts_->ask_for<ReadDone>(*read, "list()").transform([](const ReadDone& done) {
      ItemList listed{to_version(done.at), done.pending, to_items(done.changes)};
      for (StateItem& item : listed.items) item.exists = true;  // also without its record
      return listed;
    });
  };
  if (options.keys_only) return list_stubs();
  return parts_->desk->unloaded().list({}, options.stubs_only, list_stubs,
                                       [&](const std::string& key, std::ostream& out) {
                                         return get_stream(key, out, 0, options.timeout);
                                       });
}

Expected<std::shared_ptr<const QueryResult>> SwarmAgent::await(const AwaitQuery& query) {
  return parts_->ask_for<AwaitDone>(AwaitCommand{{}, query}, "the wait")
      .transform([](AwaitDone&& done) { return std::move(done.result); });
}

Expected<void> SwarmAgent::subscribe(const Subscription& subscription) {
  Result<KeySubscription> converted = to_key_subscription(subscription);
  if (!converted) return failure_of(converted);
  return parts_->tell(
      SubscriptionCommand{{}, SubscriptionCommand::Verb::kSubscribe, *std::move(converted)},
      "subscribe()");
}

Expected<void> SwarmAgent::unsubscribe(std::string_view name) {
  return parts_->tell(
      SubscriptionCommand{{}, SubscriptionCommand::Verb::kUnsubscribe, {std::string(name), {}}},
      "unsubscribe()");
}

Expected<std::vector<SubscriptionStatus>> SwarmAgent::subscriptions() {
  const Expected<Delivery> answer = parts_->ask(SubscriptionCommand{}, "subscriptions()");
  if (!answer) return std::unexpected(answer.error());
  std::vector<SubscriptionStatus> all;
  for (const auto& [subscription, cursor] : get_as<SubscriptionsListed>(*answer).subscriptions) {
    all.push_back({subscription.name, subscription.patterns, std::nullopt});
    if (cursor) all.back().cursor = to_version(*cursor);
  }
  return all;
}

}  // namespace waggle
