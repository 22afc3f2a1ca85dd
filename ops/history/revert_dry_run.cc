#include "ops/history/revert_dry_run.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "features/tree/rules.h"
#include "ops/queries/records.h"
#include "protocol/messages/session.h"
#include "protocol/values/detached.h"
#include "protocol/writes/dry_run.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

// Applies the changes of one node to the tree, unless its rules refuse them.
Status change_tree(tree::Index& index, const ObjectWrite& object) {
  tree::GroupChanges group;
  std::vector<std::optional<Register>> values;
  for (const Entry& entry : object) {
    const std::optional<Register>& value = values.emplace_back(tree::register_written(entry.op));
    group.add(index, entry.key, value ? &*value : nullptr);
  }
  for (std::size_t i = 0; i < object.size(); ++i) {
    const std::optional<tree::KeyParts> key = tree::parse_key(object[i].key);
    const std::optional<Register>& value = values[i];
    if (!key) continue;
    Status valid = value ? tree::check_field(index, *key, *value, group)
                         : tree::check_deletion(index, *key, group);
    if (!valid) return valid;
  }
  for (std::size_t i = 0; i < object.size(); ++i) {
    auto record = std::make_shared<Record>();
    record->value = std::move(values[i]);
    index.apply(object[i].key, std::move(record));
  }
  return {};
}

}  // namespace

Result<Reply> RevertDryRun::check(const ObjectWrite& object) {
  std::string tally = tally_;
  if (Result<Reply> reply = ask_coordinator(object, tally); !reply || !reply->ok()) return reply;
  if (const std::optional<tree::KeyParts> key = tree::parse_key(object.front().key)) {
    const Result<tree::Index*> index = copy_of_tree(key->tree);
    if (!index) return std::unexpected(index.error());
    if (const Status changed = change_tree(**index, object); !changed) {
      const Error& error = changed.error();
      if (error.code != Code::kConflict) return Reply{{}, error.code, error.text};
      return Reply{
          {},
          error.code,
          fmt::format("conflict ({}): {}", to_text(ConflictKind::kMoveConflict), error.text)};
    }
  }
  tally_ = std::move(tally);
  return Reply{};
}

Result<Reply> RevertDryRun::ask_coordinator(ObjectWrite group, std::string& tally) {
  mark_dry_run(group.front(), tally);
  // The client would copy a large value whose stub has an id.
  for (Entry& entry : group)
    if (const std::optional<Stub> stub = stub_of(entry.op))
      std::get<PutOp>(entry.op).bytes = to_register({stub->content, stub->size, stub->hash}).bytes;
  Result<Reply> reply = commit_object(executor_, group);
  if (!reply) return reply;
  const Arguments outcome(reply->body);
  if (reply->ok()) tally = outcome.text("text");
  if (outcome.text("reason") == to_text(Reason::kReserved) && reply->message.contains(kDryRunKeys))
    return Reply{};
  return reply;
}

Result<tree::Index*> RevertDryRun::copy_of_tree(std::string_view name) {
  const auto [found, added] = trees_.try_emplace(std::string(name), std::string(name));
  tree::Index& index = found->second;
  if (!added) return &index;
  const Status read =
      each_record(executor_.client(), tree::key_prefix(name) + "*", executor_.options(),
                  [&](const Change& change) { index.apply(change.key, change.record); });
  if (!read) return std::unexpected(read.error());
  return &index;
}

}  // namespace waggle::cli
