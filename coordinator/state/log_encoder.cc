#include "coordinator/state/log_encoder.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "crdt/value_delta.h"
#include "protocol/values/compact_changes.h"

namespace waggle::coord {

bool LogEncoder::add(oplog::LoggedOp op, const Record& record, const Record* previous,
                     const Op* cause, std::vector<Row>& rows) {
  using oplog::ValueForm;
  // The store may hold an amendment of a record that is not bare.
  if (!is_bare(record) || (previous != nullptr && !is_bare(*previous))) return false;
  std::optional<std::string> delta;
  if (record.live() && oplog::is_worth_a_delta(*record.value)) {
    if (cause == nullptr || previous == nullptr || !previous->live()) return false;
    delta = encode_op_delta(*previous->value, *record.value, *cause);
    if (!delta || oplog::whole_image_is_due(record, delta->size(), size_of(*record.value)))
      return false;
  }
  const ValueForm plain_form = record.live() ? ValueForm::kWhole : ValueForm::kTombstone;
  image_.clear();
  oplog::write_image_header(image_, delta ? ValueForm::kDelta : plain_form, record);
  image_.u8(std::to_underlying(oplog::Extras::kNone));
  oplog::write_image_writer(image_, record);
  if (delta)
    image_.raw(*delta);
  else if (record.live())
    oplog::write_whole_value(image_, *record.value);
  op.image = image_.view();
  ops_.add(op);
  newest_ = record.version;
  removed_bytes_ += oplog::removed_bytes(op.key, previous, record);
  wall_millis_ = std::max(wall_millis_, record.commit_wall_millis);
  if (ops_.full()) flush(rows);
  return true;
}

void LogEncoder::flush(std::vector<Row>& rows) {
  if (ops_.count() == 0) return;
  rows.emplace_back(LogRow{swarm_, std::string(ops_.bytes()), ops_.count(), newest_,
                           std::exchange(wall_millis_, 0), std::exchange(removed_bytes_, 0)});
  ops_.clear();
}

}  // namespace waggle::coord
