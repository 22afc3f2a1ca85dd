#pragma once

// A journal whose rows go through the bytes that a store on disk has for them, so that what a core
// persists can always be read again. It may take its time over a batch, or fail with it.

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "capnp/records.h"
#include "memory/rows/row_table.h"
#include "runtime/io/host.h"

namespace waggle::testing {

class StoredJournal final : public Journal {
 public:
  enum class Habit : std::uint8_t { kQuick, kSlow, kFails };

  [[nodiscard]] Progress start(Batch batch) override {
    WAGGLE_CHECK(!waiting_, "two batches are in flight");
    waiting_ = std::move(batch);
    return poll();
  }
  [[nodiscard]] Progress poll() override {
    if (!waiting_) return Progress::kIdle;
    if (habit == Habit::kSlow) return Progress::kBusy;
    if (habit == Habit::kFails) return Progress::kUnknown;
    land();
    return Progress::kDone;
  }
  [[nodiscard]] std::string failure() const override { return "the disk failed"; }
  [[nodiscard]] Result<std::vector<ReceiptRow>> receipts(const ReceiptScan& scan) override {
    return table_.receipts(scan);
  }
  [[nodiscard]] Result<std::string> read_chunk(const ValuePlace& place) override {
    return table_.read_chunk(place);
  }

  // The process died: a batch on its way is there after all, or it is not.
  void die(bool stays) {
    if (waiting_ && stays) land();
    waiting_.reset();
    habit = Habit::kQuick;
  }
  [[nodiscard]] bool idle() const { return !waiting_; }
  [[nodiscard]] const RowTable& table() const { return table_; }

  Habit habit = Habit::kQuick;

 private:
  template <typename T>
  static T as_found(const T& written) {
    const std::string bytes = encode_stored(written);
    Result<T> found = decode_stored<T>(bytes);
    WAGGLE_CHECK(found.has_value(), "a row can't be read again: " + found.error().text);
    WAGGLE_CHECK(encode_stored(*found) == bytes, "a row is read as another one");
    return *std::move(found);
  }
  static RecordPtr as_found(const RecordPtr& written) {
    return std::make_shared<const Record>(as_found(*written));
  }

  // What names a row is in its key; the rest comes from the value's bytes.
  static void reread(StoreRow& row) { row = as_found(row); }
  static void reread(SwarmRow& row) {
    SwarmRow found = as_found(row);
    found.swarm = row.swarm;
    WAGGLE_CHECK(found == row, "a swarm's row is read as another one");
  }
  static void reread(RecordRow& row) { row.record = as_found(row.record); }
  static void reread(HistoryRow& row) {
    if (row.record) row.record = as_found(row.record);
  }
  static void reread(WriterRow& row) {
    if (row.gone) return;
    WriterRow found = as_found(row);
    found.swarm = row.swarm;
    found.agent = row.agent;
    found.incarnation = row.incarnation;
    WAGGLE_CHECK(found == row, "a writer's row is read as another one");
  }
  static void reread(OutcomeRow& row) {
    if (!row.outcomes.empty()) row.outcomes = as_found(row.outcomes);
  }
  static void reread(ReceiptRow& row) { row.receipt = as_found(row.receipt); }
  static void reread(ConflictRow& row) {
    if (row.conflict) row.conflict = as_found(*row.conflict);
  }
  static void reread(IdentityRow& row) {
    WAGGLE_CHECK(as_found(row) == row, "an identity is read as another one");
  }
  static void reread(OutboxRow& row) {
    if (row.mutation) row.mutation = as_found(*row.mutation);
  }
  static void reread(ReplicaRow& row) {
    if (row.record) row.record = as_found(row.record);
  }
  static void reread(ReplicaCursorRow& row) {
    const HeldState held{row.cursor, row.view};
    WAGGLE_CHECK(as_found(held) == held, "a cursor is read as another one");
  }
  static void reread(ForgetRow&) {}
  static void reread(LogRow&) {}
  static void reread(CompactRow&) {}
  static void reread(AuxRow&) {}
  static void reread(ChunkRow&) {}
  static void reread(ReleaseRow&) {}

  void land() {
    for (Row& row : waiting_->rows) std::visit([](auto& typed) { reread(typed); }, row);
    table_.apply(*waiting_);
    waiting_.reset();
  }

  RowTable table_;
  std::optional<Batch> waiting_;
};

}  // namespace waggle::testing
