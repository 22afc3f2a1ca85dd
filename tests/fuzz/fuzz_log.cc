// Any bytes as a log entry, a record image, a compact form, and a value to restore.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/check.h"
#include "crdt/merge_state_bytes.h"
#include "crdt/restamp.h"
#include "crdt/value_bytes.h"
#include "memory/database/rocksdb_zeroed_log.h"
#include "memory/log/log_replay.h"
#include "memory/rows/compact_receipt.h"
#include "memory/rows/writer_journal.h"
#include "protocol/values/compact_changes.h"
#include "protocol/values/counter_shares.h"
#include "protocol/writes/compact_outcomes.h"
#include "resolver/receipt.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_log {
namespace {

using namespace testing;

RecordPtr set_with(std::uint64_t elements) {
  OrSet set;
  for (std::uint64_t n = 1; n <= elements; ++n)
    set.elements.set(std::to_string(n), {Dot{Revision(n), 0, {}}});
  auto record = std::make_shared<Record>();
  record->value = set;
  record->content = content_hash(set);
  record->version = Revision(elements);
  record->writer.agent = AgentId("a");
  return record;
}

std::string image_of(const Record& record, const Record* previous) {
  ByteWriter out;
  oplog::DeltaVerifier verifier;
  oplog::write_image(out, record, previous, verifier);
  return out.take();
}

RecordPtr counter_with_shares(std::int64_t total) {
  MergeState state;
  state.shares[{kRootPath, AgentId("a")}] = {1, 7, 8};
  state.shares[{kRootPath, AgentId("ab")}] = {total - 1};
  state.clock = {{"a", 2}};
  auto record = std::make_shared<Record>();
  record->value = Counter{total};
  record->content = content_hash(*record->value);
  record->version = Revision(static_cast<std::uint64_t>(total));
  record->writer.agent = AgentId("a");
  record->merge_state = share_state(std::move(state));
  return record;
}

void try_round_forms(std::string_view bytes) {
  static const RecordPtr kCounter = counter_with_shares(5);
  (void)oplog::apply_image(bytes, kCounter);
  ByteReader in("merge state", bytes);
  const MergeState state = read_merge_state(in, kCounter->merge_state.get());
  if (!in.failed()) {
    ByteWriter out;
    write_merge_state(out, state, kCounter->merge_state.get());
    ByteReader again("merge state", out.view());
    WAGGLE_CHECK(read_merge_state(again, kCounter->merge_state.get()) == state);
  }
  if (const auto receipt = decode_compact_receipt(Key("k"), bytes))
    WAGGLE_CHECK(decode_compact_receipt(Key("k"), encode_compact_receipt(*receipt)).value() ==
                 *receipt);
}

void try_log(std::string_view bytes) {
  static const RecordPtr kBase = set_with(100);
  (void)read_shares({{kSharesName, hex_of(bytes)}});
  (void)oplog::decode_bounds(bytes);
  (void)oplog::read_image_header(bytes);
  if (const auto record = oplog::apply_image(bytes, kBase); record && (*record)->live())
    check_invariants(*(*record)->value);
  // With the right checksum, which a fuzzer would not find.
  ByteWriter out;
  out.raw(bytes);
  out.fixed64(hash128(bytes).low);
  const std::string summed = out.take();
  const auto entry = oplog::decode_entry(summed);
  if (!entry) return;
  WAGGLE_CHECK(oplog::decode_entry(oplog::encode_entry(*entry)).has_value());
  oplog::LogReplay replay;
  replay.add(SwarmId("s"), *entry);
  for (const auto* item : replay.sorted_by_key()) (void)item->finish(kBase);
}

void try_journal(std::string_view bytes) {
  WriterJournal journal;
  const std::string key = std::string("\1s\0j", 4) + store_keys::order(0);
  if (!journal.restore(kWritersFamily, key, bytes)) return;
  const auto check = [](std::string_view row, std::string_view value) {
    WAGGLE_CHECK(row.starts_with("\1s") && !value.empty());
    return Status();
  };
  for (const std::string_view family : {kWritersFamily, kOutcomesFamily})
    WAGGLE_CHECK(journal.read([](const auto&) { return Status(); }, family, check).has_value());
}

void try_log_tail(std::string_view bytes) {
  for (const std::string& tail : {std::string(bytes), std::string(bytes) + std::string(600, '\0')})
    for (const TornSectors torn : {TornSectors::kZeros, TornSectors::kAnything})
      WAGGLE_CHECK(find_log_end(tail, tail, torn).bytes <= tail.size());
}

void try_compact(std::string_view bytes) {
  if (const auto outcomes = decode_compact_outcomes(bytes))
    WAGGLE_CHECK(encode_compact_outcomes(*outcomes) == bytes);
  const auto changes = decode_compact(bytes);
  if (!changes || changes->empty()) return;
  WAGGLE_CHECK(decode_compact(encode_compact(*changes).value()).value() == *changes);
}

void try_restamp(std::string_view bytes) {
  for (const ValueType type : kValueTypes) {
    const Result<Value> value = decode_value(type, bytes);
    if (!value) continue;
    const Result<Value> fresh =
        restamp(*value, {Revision(5), 0, {AgentId("a"), Incarnation(1), Seq(1)}}, {});
    if (!fresh) continue;
    check_invariants(*fresh);
    WAGGLE_CHECK(count_of(*fresh) == count_of(*value));
  }
}

Seeds seeds() {
  const std::string whole = image_of(*set_with(2), nullptr);
  const std::string delta = image_of(*set_with(101), set_with(100).get());
  const std::string entry = oplog::encode_entry({0,
                                                 1,
                                                 {{oplog::OpKind::kWrite, "a", whole},
                                                  {oplog::OpKind::kWrite, "b", delta},
                                                  {oplog::OpKind::kForget, "c"}}});
  const RecordPtr counter = counter_with_shares(6);
  ByteWriter shares;
  write_merge_state(shares, *counter->merge_state);
  Receipt receipt;
  receipt.rule = "crdt";
  receipt.inputs = {input_of(*counter),
                    input_of(AgentId("a"), {{ContentType::kJson, "7"}, {}, {}})};
  return {
      {"seed_shares", shares.take()},
      {"seed_counter", image_of(*counter, counter_with_shares(5).get())},
      {"seed_receipt", encode_compact_receipt(receipt)},
      {"seed_whole", whole},
      {"seed_delta", delta},
      {"seed_entry", entry.substr(0, entry.size() - 8)},
      {"seed_compact", encode_compact({{Key("a"), set_with(1)}, {Key("b"), set_with(2)}}).value()},
      {"seed_outcomes", "\xff\x03\x07\x01\x01"},
      {"seed_value", encode_value(*set_with(3)->value)}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  try_log(input);
  try_journal(input);
  try_log_tail(input);
  try_compact(input);
  try_round_forms(input);
  try_restamp(input);
}

const bool kAdded = add_fuzz_target({"fuzz_log", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_log
