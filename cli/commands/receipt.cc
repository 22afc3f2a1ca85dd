// `waggle receipt ls|show|verify` and `waggle what-if`.

#include "resolver/receipt.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "ops/queries/conflicts.h"
#include "resolver/replay.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kInputPreviewBytes = 48;

std::string who_won(const Receipt& receipt) {
  for (const ReceiptInput& input : receipt.inputs)
    if (!input.ancestor && input.content == receipt.output) return writer_word(input.agent);
  return "(merged)";
}

int show_receipts(const CommandLine& line, const std::vector<ReceiptRow>& receipts) {
  std::string text;
  for (const ReceiptRow& row : receipts) {
    if (line.json) {
      if (!print_json(receipt_json(row))) return kExitFailure;
      continue;
    }
    const Receipt& receipt = row.receipt;
    text += fmt::format("receipt {} of '{}': {} at version {}, {}\n", row.index,
                        printable(receipt.key.value(), 128), receipt.rule, receipt.version.value(),
                        wall_text(receipt.wall_millis));
    TableRows rows = {{"INPUT", "BY", "VERSION", "STAMP", "VALUE"}};
    for (const ReceiptInput& input : receipt.inputs)
      rows.push_back(
          {input.ancestor    ? "ancestor"
           : input.committed ? "committed"
                             : "write",
           writer_word(input.agent), std::to_string(input.version.value()),
           wall_text(static_cast<std::int64_t>(input.hlc.millis())),
           (input.value                  ? preview(Value(*input.value), kInputPreviewBytes)
            : input.content == Hash128() ? std::string("(absent)")
                                         : "(" + to_hex(input.content).substr(0, 12) + ")") +
               (input.content == receipt.output && !input.ancestor ? "  <- winner" : "")});
    text += table(rows);
  }
  return line.json || print(text) ? kExitDone : kExitFailure;
}

int verify_receipts(const CommandLine& line, const Config& config, RequestClient& client,
                    const std::vector<ReceiptRow>& receipts) {
  const Result<QueryResult> read =
      client.query(GetQuery{{Key(line.arguments.text("key"))}, {}}, config.timeout_millis);
  if (!read) return fail(read.error(), line.json);
  std::optional<ChainHash> head;
  if (!read->changes.empty() && read->changes.front().record)
    head = read->changes.front().record->receipt;
  std::vector<Receipt> chain;
  for (const ReceiptRow& row : receipts) chain.push_back(row.receipt);
  const CheckedChain checked = verify(chain, head, config.policies);
  Json all{Json::Array{}};
  TableRows rows = {{"NUMBER", "VERSION", "RULE", "RESULT"}};
  std::size_t held = 0;
  for (std::size_t i = 0; i < receipts.size(); ++i) {
    const CheckedReceipt& one = checked.receipts[i];
    held += one.verified == Verified::kHolds ? 1 : 0;
    Json item;
    item.set("number", receipts[i].index).set("version", receipts[i].receipt.version.value());
    item.set("rule", receipts[i].receipt.rule).set("result", to_text(one.verified));
    if (!one.text.empty()) item.set("text", one.text);
    all.push(std::move(item));
    rows.push_back(
        {std::to_string(receipts[i].index), std::to_string(receipts[i].receipt.version.value()),
         receipts[i].receipt.rule,
         std::string(to_text(one.verified)) + (one.text.empty() ? "" : ": " + one.text)});
  }
  const int exit = checked.sound() ? kExitDone : exit_code(Code::kCorrupt);
  if (line.json) {
    Json out;
    out.set("key", line.arguments.text("key")).set("sound", checked.sound());
    out.set("ends_at_head", checked.ends_at_head).set("receipts", std::move(all));
    return print_json(out) ? exit : kExitFailure;
  }
  if (!print(table(rows))) return kExitFailure;
  say(fmt::format("{} of {} decisions were replayed and match; the chain {}", held, receipts.size(),
                  !checked.ends_at_head ? "does not end at the key's current record"
                  : checked.sound()     ? "is intact"
                                        : "FAILED verification"));
  return exit;
}

int read_receipts(const CommandLine& line, const Config& config, bool verifying) {
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  auto receipts = list_receipts(**client, line.arguments.text("key"), config.timeout_millis);
  if (!receipts) return fail(receipts.error(), line.json);
  if (verifying) return verify_receipts(line, config, **client, *receipts);
  for (ReceiptRow& row : *receipts) row = unsealed(std::move(row), (*client)->sealing());
  return show_receipts(line, *receipts);
}

}  // namespace

int receipt_show(const CommandLine& line, const Config& config) {
  return read_receipts(line, config, /*verifying=*/false);
}

int receipt_verify(const CommandLine& line, const Config& config) {
  return read_receipts(line, config, /*verifying=*/true);
}

int what_if(const CommandLine& line, const Config& config) {
  const Result<Config> other = load_config(std::optional(line.arguments.text("policy")));
  if (!other) return fail_usage(other.error().text, line.json);
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  const auto receipts = list_receipts(**client, {}, config.timeout_millis);
  if (!receipts) return fail(receipts.error(), line.json);

  std::size_t looked_at = 0;
  std::size_t unknown = 0;
  Json all{Json::Array{}};
  TableRows rows = {{"KEY", "VERSION", "WAS", "WOULD BE", "WINNER", "NEW WINNER"}};
  for (const ReceiptRow& row : *receipts) {
    const Receipt& was = row.receipt;
    if (row.at.value() < line.arguments.natural("since") || !policy_of_rule(was.rule)) continue;
    ++looked_at;
    const Replay would = replay(was, other->policies.of(was.key.value()), other->policies);
    if (!would.output) {
      ++unknown;
      continue;
    }
    if (*would.output == was.output && would.parked == was.rule.ends_with("manual")) continue;
    std::string stands = "(merged)";
    for (const ReceiptInput& input : was.inputs)
      if (!input.ancestor && input.content == *would.output) stands = writer_word(input.agent);
    Json one;
    one.set("key", was.key.value()).set("version", was.version.value()).set("rule", was.rule);
    one.set("would", would.rule).set("parked", would.parked);
    one.set("output", to_hex(was.output)).set("would_output", to_hex(*would.output));
    all.push(std::move(one));
    rows.push_back({printable(was.key.value(), 64), std::to_string(was.version.value()), was.rule,
                    would.rule, who_won(was), would.parked ? "parked, " + stands : stands});
  }
  if (line.json) {
    Json out;
    out.set("looked_at", looked_at).set("changed", rows.size() - 1).set("unknown", unknown);
    return print_json(out.set("changes", std::move(all))) ? kExitDone : kExitFailure;
  }
  if (rows.size() > 1 && !print(table(rows))) return kExitFailure;
  say(fmt::format("{} of {} decisions would change; {} cannot be replayed from their receipts",
                  rows.size() - 1, looked_at, unknown));
  return kExitDone;
}

int run_receipt_list(const Invocation& call) {
  PagedTable rows({"KEY", "NUMBER", "VERSION", "DECIDED", "RULE", "INPUTS", "WINNER"});
  PagedJsonList list("receipts");
  bool printed = true;
  const auto take = [&](const ReceiptRow& row) {
    const Receipt& receipt = row.receipt;
    printed =
        call.line.json
            ? list.add(receipt_json(unsealed(row, call.client.sealing())).dump())
            : rows.add({printable(receipt.key.value(), 64), std::to_string(row.index),
                        std::to_string(receipt.version.value()), wall_text(receipt.wall_millis),
                        receipt.rule, std::to_string(receipt.inputs.size()), who_won(receipt)});
    return printed;
  };
  const Status read =
      visit_receipts(call.client, call.arguments.text("key"), call.options.timeout_millis, take);
  if (!read) return fail(read.error(), call.line.json);
  if (printed && rows.size() == 0 && !call.line.json) say("there are no receipts");
  return printed && (call.line.json ? list.finish() : rows.finish()) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
