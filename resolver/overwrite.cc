#include "resolver/overwrite.h"

#include <utility>
#include <variant>

#include <fmt/format.h>

#include "crdt/restamp.h"
#include "crdt/value_bytes.h"
#include "protocol/values/counter_shares.h"
#include "protocol/writes/shape.h"

namespace waggle {

Result<Value> replacement_value(const ReplaceOp& op, const Dot& dot, Hlc hlc) {
  Result<Value> value = decode_value(op.type, op.bytes);
  if (value) value = restamp(*value, dot, hlc);
  if (!value) return value;
  if (const Status valid = check_value(*value); !valid) return std::unexpected(valid.error());
  // The value came from a peer; commit only what the store can read back.
  return decode_value(op.type, encode_value(*value));
}

bool is_purge(const Op& op) {
  const auto* deletion = std::get_if<DeleteOp>(&op);
  return deletion != nullptr && deletion->purge;
}

bool is_overwrite(const Op& op) {
  return is_purge(op) || std::holds_alternative<ReplaceOp>(op);
}

Verdict judge_overwrite(const Entry& entry, const Standing& standing, const Author& author,
                        const Policies& policies) {
  if (!std::holds_alternative<std::monostate>(entry.expect)) {
    Verdict condition = judge({entry.key, entry.expect, DeleteOp{}, {}, {}, entry.saw_absent},
                              standing, author, policies);
    if (condition.kind == Verdict::Kind::kConflict) return condition;
  }
  const auto* replace = std::get_if<ReplaceOp>(&entry.op);
  if (replace == nullptr) return Verdict::applies(std::nullopt);

  const std::string& key = entry.key.value();
  const Policy& policy = policies.of(key);
  if (policy.type && *policy.type != replace->type)
    return Verdict::rejects(Reason::kTypeMismatch,
                            fmt::format("the policy of '{}' requires type {}, not {}", key,
                                        to_text(*policy.type), to_text(replace->type)));
  Result<Value> value =
      replacement_value(*replace, {standing.next, standing.index, author.writer()}, author.hlc);
  if (!value)
    return Verdict::rejects(Reason::kInvalid, fmt::format("'{}': {}", key, value.error().text));
  if (policy.elements_max && count_of(*value) > *policy.elements_max)
    return Verdict::rejects(Reason::kTooLarge,
                            fmt::format("'{}' would have {} elements; its policy allows {}", key,
                                        count_of(*value), *policy.elements_max));
  const Result<MergeStatePtr> shares = read_shares(entry.metadata);
  if (!shares)
    return Verdict::rejects(Reason::kInvalid, fmt::format("'{}': {}", key, shares.error().text));
  Verdict verdict = Verdict::applies(*std::move(value));
  verdict.merge_state = carry_over(*shares, *verdict.value);
  return verdict;
}

}  // namespace waggle
