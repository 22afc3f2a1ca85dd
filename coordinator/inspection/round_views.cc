// Views of the round journal.

#include <utility>

#include <fmt/format.h>

#include "coordinator/inspection/views.h"

namespace waggle::coord::inspection {
namespace {

// Like the list of all receipts, the journal can quote any key.
Status check_reads_all(const Context& context) {
  const auto denial = context.access.check_pattern(context.reader, Act::kRead, "*");
  if (denial) return failed(Code::kDenied, *denial);
  return {};
}

std::string round_name(const FinishedRound& round) {
  return fmt::format("{:016x}", round.id.value());
}

Json sample_json(const AgentSample& sample) {
  return {Document{{"count", count(sample.count)}, {"names", json_texts(sample.names)}}};
}

Document group_item(const AnswerGroup& group) {
  Document item{{"answer", text(to_text(group.kind))},
                {"agents", sample_json(group.agents)},
                {"won", {group.won}}};
  if (group.excerpt) item["excerpt"] = text(*group.excerpt);
  if (group.kind == AnswerKind::kOffer) item["offered_ms"] = count(group.latest.millis());
  return item;
}

Document decided_key_item(const KeyAnswers& key) {
  Json::Array answers;
  for (const AnswerGroup& group : key.groups) append(answers, group_item(group));
  Json::Array unused;
  for (const UnusedOffer& offer : key.report.unused_offers)
    append(unused, {{"agent", text(offer.agent.value())}, {"text", text(offer.text)}});
  return {{"key", text(key.report.key.value())},
          {"outcome", text(to_text(key.report.outcome))},
          {"rule", text(key.rule)},
          {"winner", text(key.report.winner.value())},
          {"version", count(key.report.version.value())},
          {"answers", {std::move(answers)}},
          {"omitted_answers", count(key.omitted_groups)},
          {"unused_offers", {std::move(unused)}}};
}

Document round_item(const FinishedRound& round) {
  Document item{{"round", text(round_name(round))},
                {"outcome", text(to_text(round.outcome))},
                {"ended_ms", json_number(round.wall_millis)},
                {"elapsed_ms", json_number(round.elapsed_millis)},
                {"expected", count(round.expected)},
                {"answered", count(round.expected - round.missing.count)},
                {"key_count", count(round.key_count)}};
  if (!round.keys.empty()) item["first_key"] = text(round.keys.front().report.key.value());
  item["first_asked"] = text(round.first_asked.empty() ? "*" : round.first_asked.front().value());
  return item;
}

}  // namespace

Result<Document> round_list(Context& context) {
  if (const Status allowed = check_reads_all(context); !allowed)
    return std::unexpected(allowed.error());
  Json::Array rounds;
  for (const FinishedRound& round : context.swarm.journal.rounds())
    append(rounds, round_item(round));
  Document document;
  document["rounds"] = {std::move(rounds)};
  return document;
}

Result<Document> round_show(Context& context) {
  if (const Status allowed = check_reads_all(context); !allowed)
    return std::unexpected(allowed.error());
  for (const FinishedRound& round : context.swarm.journal.rounds()) {
    if (!context.query.match.empty() && context.query.match != round_name(round)) continue;
    Json::Array keys;
    for (const KeyAnswers& key : round.keys) append(keys, decided_key_item(key));
    Document document = round_item(round);
    document["text"] = text(round.text);
    document["scheduled"] = {round.scheduled};
    document["dry_run"] = {round.dry_run};
    document["missing"] = sample_json(round.missing);
    document["keys"] = {std::move(keys)};
    return document;
  }
  return failed(Code::kNotFound,
                "there is no such recent round; `waggle receipt ls` lists older decisions");
}

}  // namespace waggle::coord::inspection
