// Any bytes through what the program reads: JSON, the lines of `waggle agent run`, configuration
// files, and words of the command line. The first byte names the reader.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/base64.h"
#include "base/check.h"
#include "base/json/json_document.h"
#include "base/size_text.h"
#include "cli/config/config.h"
#include "cli/guard/scripts.h"
#include "cli/guard/shell_text.h"
#include "client/request_client.h"
#include "crdt/amount.h"
#include "crdt/op_bytes.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "ops/input/durations.h"
#include "ops/input/json_lines.h"
#include "ops/input/op_words.h"
#include "ops/json/whole_values.h"
#include "ops/worktree/guard_settings.h"
#include "protocol/writes/shape.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/target.h"

namespace waggle::cli::fuzz_cli {
namespace {

using namespace testing;

template <typename T>
bool told(const Result<T>& result, Code code = Code::kRejected) {
  if (!result) WAGGLE_CHECK(result.error().code == code && !result.error().text.empty());
  return result.has_value();
}

// A line gives back what was read, and the canonical text is that of base/json/json_document.h.
void try_json(std::string_view text) {
  const Result<Json> json = parse_json(text);
  const Result<Json> document = parse_json_document(text);
  if (!told(json)) {
    WAGGLE_CHECK(!document, "refused here and read as a document");
    return;
  }
  if (std::vector<Entry> entries; add_import_entries(*json, {"default", true}, entries))
    for (const Entry& entry : entries) WAGGLE_CHECK(check_entry(entry).has_value());
  const std::string line = json->dump();
  WAGGLE_CHECK(line.find('\n') == std::string::npos);
  const Result<Json> again = parse_json(line);
  WAGGLE_CHECK(again.has_value(), again.error().text);
  const bool negative_zero = line.find("-0") != std::string::npos;  // see json_document.h
  WAGGLE_CHECK(negative_zero || again->dump() == line);
  const std::string canonical = json->canonical();
  WAGGLE_CHECK(negative_zero || parse_json(canonical)->canonical() == canonical);
  if (document) WAGGLE_CHECK(document->canonical() == canonical, "two canonical texts");
}

void check_written(const Entry& entry) {
  if (!check_entry(entry)) return;
  if (std::holds_alternative<ClearOp>(entry.op) || std::holds_alternative<DeleteOp>(entry.op))
    return;
  const std::string bytes = encode_op(entry.op);
  const Result<Op> again = decode_op(bytes);
  WAGGLE_CHECK(again.has_value(), again.error().text);
  WAGGLE_CHECK(*again == entry.op && encode_op(*again) == bytes);
}

void try_line(std::string_view line) {
  const ParsedLine parsed = parse_line(line, AgentId("ada"));
  if (!told(parsed.request)) return;
  WAGGLE_CHECK(parsed.request->command || parsed.request->control ||
               parsed.request->operation->call != nullptr);
  if (!parsed.request->command) return;
  if (const auto* write = get_if<WriteCommand>(&*parsed.request->command))
    for (const Entry& entry : write->entries) check_written(entry);
}

void try_config(std::string_view text) {
  const Result<ConfigDocument> document = parse_config(text, "file");
  if (!told(document)) return;
  Config config;
  const Status applied = apply_document(*document, "file", config);
  if (!applied)
    WAGGLE_CHECK(applied.error().code == Code::kRejected && !applied.error().text.empty());
}

void try_base64(std::string_view text) {
  WAGGLE_CHECK(from_base64(to_base64(text)) == text);
  const Result<std::string> bytes = from_base64(text);
  if (told(bytes)) WAGGLE_CHECK(to_base64(*bytes) == text, "two spellings of the same bytes");
}

void try_path_claim(std::string_view text) {
  const Result<std::string> claim = path_claim(text);
  if (!told(claim)) return;
  WAGGLE_CHECK(path_claims_overlap(*claim, "~path/**"));
  if (const Result<std::string> path = normalize_path(text))
    (void)PathPattern(*claim).covers(*path);
  WAGGLE_CHECK(path_claims_overlap(*claim, with_file_mark(*claim)) && !is_path_list(*claim));
  if (ClaimRequest list; set_claimed_paths(list, {std::string(text), "other"}))
    WAGGLE_CHECK(check_claimed_paths(list) || claim->size() > limits::kClaimBytes);
  if (const auto again = path_claim(claim->substr(kPathClaims.size())))
    WAGGLE_CHECK(*again == *claim, "two names for one claim");
}

void try_guard_file(const std::string& text) {
  (void)guard::stored_variable(text, "WAGGLE_KEY");
  WAGGLE_CHECK(guard::stored_variable(guard::default_variable("KEY", text), "KEY") == text);
  const std::string_view call = guard::kTransactionHook.call;
  const std::string hook = guard::with_call(text, call);
  if (text.contains(call)) return;
  WAGGLE_CHECK(guard::is_shell_script(hook) == guard::is_shell_script(text));
  WAGGLE_CHECK(guard::with_call(hook, call) == hook, "installing again changes a hook");
  WAGGLE_CHECK(guard::without_part(hook, call) == text, "removing does not restore a hook");
}

void try_words(std::string_view text) {
  try_guard_file(std::string(text));
  try_path_claim(text);
  if (const auto amount = parse_amount(text); told(amount))
    WAGGLE_CHECK(parse_amount(to_text(*amount)) == *amount, "an amount changes when it is printed");
  if (const auto millis = parse_duration(text); told(millis)) {
    WAGGLE_CHECK(*millis >= 0);
    (void)duration_text(*millis);
  }
  if (const auto bytes = parse_size(text); told(bytes)) (void)size_text(*bytes);
  (void)told(field_path(text));
  const Revision base = backlog_base(text);
  WAGGLE_CHECK(backlog_base(backlog_cursor({Epoch(1), Revision(2)}, base)) == base);
  for (const std::string_view kind : {"", "integer", "natural", "real", "bytes"}) {
    const Result<Scalar> scalar = scalar_of(std::string(text), kind);
    if (told(scalar)) WAGGLE_CHECK(checked(*scalar) == *scalar, "a scalar that can't be compared");
  }
}

Seeds seeds() {
  Seeds seeds = {
      {"json", std::string(1, '\0') +
                   R"({"b":[1,-2.5e3,1e-400,18446744073709551616],"a":{"x":null},"\u00e9":"\n"})"},
      {"config",
       "\2[coordinator]\nlisten = \"tcp://127.0.0.1:1\"\nsync = true\n[limits]\n"
       "state_bytes_max = \"1GiB\"\n[[policy]]\nprefix = \"a/\"\ntype = \"set\"\n"
       "weights = [\"a=2\"]\nquorum = 0.6\n"},
      {"base64", "\3TWFu/+8="},
      {"duration",
       "\4"
       "1.5s"},
      {"size",
       "\4"
       "64KiB"},
      {"hook", "\4#!/usr/bin/env bash\nexport WAGGLE_KEY='it'\\''s'\n"},
      {"number", "\4-2.50e-3"},
      {"path", "\4/a~0b/c~1d"},
  };
  const std::pair<const char*, const char*> lines[] = {
      {"put", R"({"op":"put","key":"k","value":{"a":1},"if_version":3,"metadata":{"m":"n"}})"},
      {"add", R"({"id":1,"op":"add","key":"k","elements":["b",{"base64":"/w=="}],"type":"set"})"},
      {"max", R"({"op":"max","key":"k","value":-1.5,"kind":"real","field":["m","p"]})"},
      {"insert", R"({"op":"insert","key":"k","at":2,"text":"x","if_mine":7})"},
      {"handover", R"({"op":"handover","key":"k","amount":3,"to":"b"})"},
      {"group", R"({"op":"group","entries":[{"op":"incr","key":"a"},{"op":"delete","key":"b"}]})"},
      {"get", R"({"op":"get","keys":["a","b"],"at_least":5,"timeout":"2s"})"},
      {"list", R"({"op":"list","glob":"a*","after":"ab","limit":10})"},
      {"sync", R"({"op":"sync","all":true,"priority":"high"})"},
      {"malformed", R"({"value":[NaN,"}"],"id":7})"},
      {"task", R"({"op":"task_add","title":"t","needs":["a"],"backoff":"1h30m"})"},
      {"propose", R"({"op":"propose","title":"t","options":["a","b"],"write_choice":"k"})"},
      {"presence_rules",
       R"({"op":"presence_set","space":"s","entity":"e","at":[1,2],"privacy":{"anonymizer")"
       R"(:"n","rules":[{"effect":"allow","roles":["r"],"during":{"every":"1d","for":"8h"})"
       R"(},{"effect":"deny","statuses":"away","zone":{"box":[0,0,1,1]}}]}})"},
      {"presence_timetable",
       R"({"op":"presence_set","space":"s","entity":"e","predicted":true,"confidence":0.5,)"
       R"("predicted_for":"2s","timetable":[{"from":"2030-01-07T09:00:00+01:00","until":19)"
       R"(99999999999}]})"},
      {"rmfield", R"({"op":"rmfield","key":"k","field":"f","type":"counter"})"},
  };
  for (const auto& [name, line] : lines)
    seeds[std::string("line_") + name] = std::string("\1") + line;
  return seeds;
}

void try_input(const std::uint8_t* data, std::size_t size) {
  Input input(data, size);
  switch (input.below(5)) {
    case 0:
      try_json(input.rest());
      break;
    case 1:
      try_line(input.rest());
      break;
    case 2:
      try_config(input.rest());
      break;
    case 3:
      try_base64(input.rest());
      break;
    default:
      try_words(input.rest());
      break;
  }
}

const bool kAdded = add_fuzz_target({"fuzz_cli", try_input, seeds});

}  // namespace
}  // namespace waggle::cli::fuzz_cli
