#include "ops/json/record_json.h"

#include <memory>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "features/tasks/task_queue.h"
#include "features/tree/conflicts.h"
#include "ops/input/durations.h"
#include "ops/json/field_values.h"
#include "protocol/calls/claim_end.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/rounds.h"
#include "protocol/sessions/actor.h"

namespace waggle::cli {
namespace {

// Version, value, writer and time of a live record.
void add_record(auto& out, const Record& record) {
  if (record.ephemeral) out.set("ephemeral", true);
  out.set("version", record.version.value());
  add_value(out, *record.value);
  out.set("writer", shown_name(shown_writer(record)));
  if (record.commit_wall_millis != 0) out.set("committed_at", wall_text(record.commit_wall_millis));
  if (record.metadata.empty()) return;
  Json metadata{Json::Object{}};
  for (const auto& [name, text] : record.metadata) metadata.set(name, text);
  out.set("metadata", std::move(metadata));
}

void add_read_members(auto& out, const Change& read, bool key_only) {
  const bool exists = key_only || (read.record && read.record->live());
  out.set("key", read.key.value()).set("exists", exists);
  if (!exists) out.set("version", 0);
  if (exists && !key_only) add_record(out, *read.record);
}

void append_objects(std::string& items, std::span<const Change> changes, const auto& add_members) {
  for (const Change& change : changes) {
    if (!items.empty()) items += ',';
    LineWriter item(items);
    add_members(item, change);
    item.finish();
  }
}

void add_change_members(auto& out, const Change& change) {
  out.set("key", change.key.value());
  if (change.record->live()) {
    add_record(out, *change.record);
  } else {
    if (change.record->ephemeral) out.set("ephemeral", true);
    out.set("version", change.record->version.value()).set("deleted", true);
    if (!change.record->writer.agent.empty())
      out.set("writer", shown_name(change.record->writer.agent));
  }
}

Json::Array fields_json(const Record& record, const std::vector<std::string>& path) {
  Json::Array fields;
  for (const NamedField& one : fields_at(*record.value, path))
    fields.push_back(field_json(one.id, *one.field));
  if (!fields.empty()) return fields;
  if (const std::optional<Register> part = document_part(*record.value, path)) {
    Json& field = fields.emplace_back().set("name", path.back());
    add_value(field, Value(*part));
    field.set("writer", shown_name(shown_writer(record)));
  }
  return fields;
}

}  // namespace

Json key_json(const Key& key) {
  Json out;
  add_read_members(out, Change{key, nullptr}, /*key_only=*/true);
  return out;
}

Json record_json(const Change& read) {
  Json out;
  add_read_members(out, read, /*key_only=*/false);
  return out;
}

Json record_json(const Change& read, const std::vector<std::string>& path) {
  if (path.empty()) return record_json(read);
  const bool live = read.record && read.record->live();
  // The fields of a large value, or one that stays sealed, are unknown, not absent.
  const auto* whole = live ? std::get_if<Register>(&*read.record->value) : nullptr;
  if (whole != nullptr && whole->content >= ContentType::kSealed) return record_json(read);
  Json::Array fields = live ? fields_json(*read.record, path) : Json::Array();
  Json out;
  out.set("key", read.key.value()).set("field", Json::Array(path.begin(), path.end()));
  out.set("exists", !fields.empty());
  out.set("version", live ? read.record->version.value() : 0);
  return out.set("fields", std::move(fields));
}

Change with_only_elements(Change read, const std::vector<std::string>& elements) {
  if (elements.empty() || !read.record || !read.record->live()) return read;
  auto record = std::make_shared<Record>(*read.record);
  std::visit(
      [&]<typename Type>(Type& value) {
        if constexpr (std::same_as<Type, OrSet> || std::same_as<Type, GrowSet> ||
                      std::same_as<Type, RemoveWinsSet>) {
          const auto all = std::exchange(value.elements, {});
          for (const std::string& element : elements)
            if (const auto* held = all.find(element)) value.elements.set(element, *held);
        }
      },
      *record->value);
  return {std::move(read.key), std::move(record)};
}

Json change_json(const Change& change) {
  Json out;
  add_change_members(out, change);
  return out;
}

void add_change(LineWriter& out, const Change& change) {
  add_change_members(out, change);
}

void append_changes(std::string& items, std::span<const Change> changes) {
  append_objects(items, changes, add_change);
}

void append_records(std::string& items, std::span<const Change> reads, bool keys_only) {
  append_objects(items, reads, [keys_only](LineWriter& item, const Change& read) {
    add_read_members(item, read, keys_only);
  });
}

std::string text_of(ConflictId id) {
  return fmt::format("C{}", id.value());
}

void add_outcome(Json& out, const Outcome& outcome) {
  out.set("ok", exit_code(outcome.code) == 0);
  out.set("code", to_text(outcome.code)).set("level", to_text(outcome.level));
  out.set("revision", outcome.revision.value()).set("changed", outcome.changed);
  if (outcome.reason != Reason::kNone) out.set("reason", to_text(outcome.reason));
  if (exit_code(outcome.code) != 0 && !outcome.key.empty() && out.find("key") == nullptr)
    out.set("key", outcome.key.value());
  if (outcome.conflict != ConflictKind::kNone) {
    out.set("conflict", tree::conflict_name(outcome.key, outcome.conflict));
    // Where the write was merged, what stands is in the change that it made.
    if (!outcome.changed || outcome.committed)
      out.set("committed", record_json({outcome.key, outcome.committed}));
  }
  if (outcome.returned) out.set("returned", value_json(*outcome.returned));
  if (outcome.parked) out.set("parked", text_of(outcome.parked));
  if (outcome.attempt_end != AttemptEnd::kNone)
    out.set("attempt_end", to_text(outcome.attempt_end));
  if (!outcome.text.empty()) out.set("text", outcome.text);
}

void add_dependency_results(Json& out, const ClaimResult& grant) {
  const std::string_view task = grant.task ? std::string_view(grant.task->bytes) : "";
  out.set("attempt", parse_number<std::uint64_t>(member_text(task, "attempts")).value_or(0) + 1);
  if (const std::string_view outcomes = member_text(task, "outcomes"); !outcomes.empty())
    out.set("outcomes", parse_json(outcomes).value_or(Json()));
  Json results;
  for (const auto& [id, text] : grant.results) results.set(id, parse_json(text).value_or(Json()));
  if (!results.is_null()) out.set("results", std::move(results));
  const std::vector<std::string>& omitted = grant.results_omitted;
  if (!omitted.empty()) out.set("results_omitted", Json::Array(omitted.begin(), omitted.end()));
}

void add_claim_result(Json& out, const ClaimResult& result) {
  out.set("pattern", result.pattern).set("ok", exit_code(result.code) == 0);
  if (Result<Json> task = parse_json(result.task ? result.task->bytes : ""); task) {
    out.set("task_id", result.pattern.substr(kTaskKeys.size()));
    out.set("fence", to_text(result.attempt()));
    task->erase("outcomes");
    out.set("task", *std::move(task));
    add_dependency_results(out, result);
  }
  out.set("code", to_text(result.code));
  if (result.reason != Reason::kNone) out.set("reason", to_text(result.reason));
  if (result.reason == Reason::kStaleToken) out.set("cause", to_text(claim_end_cause(result.text)));
  if (result.token) out.set("token", result.token.value());
  if (result.ttl_millis != 0) out.set("ttl_ms", result.ttl_millis);
  if (result.checkpoint) out.set("checkpoint", value_json(*result.checkpoint));
  if (result.held_back) out.set("held_back", true);
  if (!result.text.empty()) out.set("text", result.text);
}

void add_holder(Json& out, const Claim& claim) {
  out.set("holder", shown_name(claim.holder.agent));
  if (!claim.label.empty()) out.set("label", claim.label);
  out.set("token", claim.token.value());
}

std::string holder_word(const Claim& claim) {
  if (is_named_client(claim.holder.agent) && !claim.label.empty())
    return fmt::format("{} ({})", shown_name(claim.holder.agent), printable(claim.label, 64));
  return claim.label.empty() ? writer_word(claim.holder.agent) : printable(claim.label, 64);
}

Json counters_json(const std::vector<NamedCount>& counters) {
  Json out{Json::Object{}};
  for (const NamedCount& counter : counters)
    if (out.find(counter.name) == nullptr) out.set(counter.name, counter.count);
  return out;
}

void add_report(Json& out, const SyncReport& report) {
  out.set("outcome", to_text(report.outcome)).set("code", to_text(report.code));
  if (!report.text.empty()) out.set("text", report.text);
  out.set("round", to_hex(report.round.value())).set("revision", report.head.value());
  out.set("expected", report.expected).set("answered", names_json(report.answered));
  out.set("missing", names_json(report.missing)).set("late", names_json(report.late));
  if (!report.failed.empty()) out.set("failed", names_json(report.failed));
  if (report.more_answered > 0) out.set("more_answered", report.more_answered);
  if (report.more_missing > 0) out.set("more_missing", report.more_missing);
  if (report.more_late > 0) out.set("more_late", report.more_late);
  if (report.more_failed > 0) out.set("more_failed", report.more_failed);
  out.set("elapsed_ms", report.elapsed_millis);
  Json keys{Json::Array{}};
  for (const KeyReport& key : report.keys) {
    Json one;
    one.set("key", key.key.value()).set("outcome", to_text(key.outcome));
    one.set("strategy", key.strategy).set("version", key.version.value());
    if (!key.winner.empty()) one.set("winner", key.winner.value());
    one.set("offers", key.offers).set("same", key.same).set("behind", key.behind);
    one.set("absent", key.absent).set("differs", key.differs);
    if (!key.unused_offers.empty()) {
      Json offers;
      for (const UnusedOffer& offer : key.unused_offers)
        offers.push(Json::object({{"agent", offer.agent.value()},
                                  {"reason", offer.reason_name()},
                                  {"text", offer.text}}));
      one.set("reason", key.unused_offers.front().reason_name());
      one.set("unused", key.unused).set("unused_offers", std::move(offers));
    }
    if (!key.text.empty()) one.set("text", key.text);
    if (key.preview) add_value(one, *key.preview);
    keys.push(std::move(one));
  }
  out.set("keys", std::move(keys));
}

std::string writer_word(const AgentId& agent) {
  return actor_name(agent).value();
}

}  // namespace waggle::cli
