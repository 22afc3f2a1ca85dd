#include "memory/log/log_format.h"

#include <memory>
#include <optional>
#include <utility>

#include "base/limits.h"
#include "crdt/scalar_bytes.h"
#include "crdt/value_bytes.h"
#include "crdt/value_delta.h"
#include "memory/log/log_extras.h"

namespace waggle::oplog {
namespace {

constexpr std::uint8_t kEntryFormat = 1;
constexpr std::size_t kChecksumBytes = 8;

struct Difference {
  ValueForm form;
  std::string bytes{};
};

std::optional<Difference> difference_of(const Record& record, const Record* previous,
                                        DeltaVerifier& verifier) {
  if (!record.live() || previous == nullptr || !previous->live()) return std::nullopt;
  const bool is_register = type_of(*record.value) == ValueType::kRegister;
  const std::size_t size = size_of(*record.value);
  if (!is_worth_a_delta(*record.value)) return std::nullopt;
  // Replaying a register copies all of it, however small the change.
  const std::size_t copy_cost = is_register ? size / 16 : 0;
  if (record.version == previous->version) {
    if (whole_image_is_due(record, copy_cost, size)) return std::nullopt;
    return Difference{ValueForm::kUnchanged};
  }
  std::optional<std::string> delta = delta_between(*previous, record);
  if (!delta || !verifier.verify(*previous, *delta, record)) return std::nullopt;
  if (whole_image_is_due(record, copy_cost + delta->size(), size)) return std::nullopt;
  return Difference{ValueForm::kDelta, *std::move(delta)};
}

// About how many bytes the merge state or the dates take that both records have.
std::size_t inherited_state_bytes(const Record& record, const Record& previous) {
  constexpr std::size_t kEncodedFraction = 8;  // of MergeState::bytes()
  constexpr std::size_t kDateBytes = 24;
  constexpr std::size_t kFewDates = 16;
  if (record.part_dates && previous.part_dates && record.part_dates->size() > kFewDates)
    return kDateBytes * record.part_dates->size();
  return record.merge_state && previous.merge_state ? record.merge_state->bytes() / kEncodedFraction
                                                    : 0;
}

// True if the image should have the whole value, but only the changes of those.
bool builds_on_merge_state(const Record& record, const Record* previous) {
  if (!record.live() || previous == nullptr || !previous->live() || is_worth_a_delta(*record.value))
    return false;
  const std::size_t size = inherited_state_bytes(record, *previous);
  // Replaying an image copies all shares, however few have changed.
  return size > 0 && !whole_image_is_due(record, size / 16, size);
}

Result<Value> read_whole_value(ByteReader& in) {
  const std::optional<ValueType> type = value_type_of(in.u8());
  if (!type) return failed(Code::kCorrupt, "unknown value type");
  if (*type == ValueType::kRegister) return read_register(in, ContentType::kDetached);
  return decode_value(*type, in.take(in.remaining()));
}

Result<Value> read_changed_value(ByteReader& in, const ImageHeader& header, const Record& base) {
  const std::string_view delta = in.take(in.remaining());
  if (!base.live()) return failed(Code::kCorrupt, "a change follows a deletion");
  Result<Value> value =
      base.version == header.version ? Result<Value>(*base.value) : apply_delta(*base.value, delta);
  if (value && content_hash(*value) != header.content)
    return failed(Code::kCorrupt, "a change does not produce the value that its checksum names");
  return value;
}

ImageHeader take_header(ByteReader& in) {
  return {in.enumerator(ValueForm::kWholeValue), Revision(in.number(limits::kNumberMax)),
          in.signed_number(), Hash128{in.fixed64(), in.fixed64()}};
}

std::vector<LoggedOp> take_ops(ByteReader& in, std::size_t count) {
  std::vector<LoggedOp> ops;
  ops.reserve(count);
  for (LoggedOp op; ops.size() < count && !in.failed(); ops.push_back(op)) {
    const std::uint8_t tag = in.u8();
    const int kind = tag & ~kSameAuthorBit;
    if (kind > std::to_underlying(OpKind::kForget)) in.fail("unknown kind of operation");
    op.kind = static_cast<OpKind>(kind);
    if ((tag & kSameAuthorBit) == 0)
      for (std::string_view* name : {&op.verb, &op.agent, &op.user, &op.device})
        *name = in.string(in.remaining());
    op.key = in.string(limits::kKeyBytes);
    op.parent = Revision(in.number(limits::kNumberMax));
    op.image = in.string(in.remaining());
    if (op.image.empty() != (op.kind == OpKind::kForget))
      in.fail("an operation does not match its image");
  }
  return ops;
}

}  // namespace

bool DeltaVerifier::verify(const Record& previous, std::string_view delta, const Record& record) {
  const bool continues = value_ && version_ == previous.version && content_ == previous.content &&
                         value_->index() == previous.value->index();
  Result<Value> replayed =
      continues ? apply_delta(*std::move(value_), delta) : apply_delta(*previous.value, delta);
  value_.reset();
  if (!replayed || content_hash(*replayed) != record.content) return false;
  value_ = *std::move(replayed);
  version_ = record.version;
  content_ = record.content;
  return true;
}

void write_image(ByteWriter& out, const Record& record, const Record* previous,
                 DeltaVerifier& verifier) {
  const std::optional<Difference> difference = difference_of(record, previous, verifier);
  const bool whole = !difference && record.live();
  const ValueForm plain_form = whole ? ValueForm::kWhole : ValueForm::kTombstone;
  ValueForm form = difference ? difference->form : plain_form;
  if (whole && builds_on_merge_state(record, previous)) form = ValueForm::kWholeValue;
  write_image_header(out, form, record);
  write_extras(out, record, form >= ValueForm::kDelta ? previous : nullptr);
  write_image_writer(out, record);
  if (difference) out.raw(difference->bytes);
  if (whole) write_whole_value(out, *record.value);
}

bool needs_previous(std::string_view image) {
  return !image.empty() &&
         static_cast<std::uint8_t>(image.front()) >= std::to_underlying(ValueForm::kDelta);
}

Result<ImageHeader> read_image_header(std::string_view image) {
  ByteReader in("record image", image);
  const ImageHeader header = take_header(in);
  (void)in.take(in.remaining());
  return in.finish(header, Code::kCorrupt);
}

Result<RecordPtr> apply_image(std::string_view image, const RecordPtr& previous) {
  ByteReader in("record image", image);
  const ImageHeader header = take_header(in);
  if (in.failed()) return in.finish(RecordPtr(), Code::kCorrupt);
  if (needs_previous(image) && !previous)
    return failed(Code::kCorrupt, "the record that a change applies to is missing");
  const Record* base = needs_previous(image) ? previous.get() : nullptr;
  if (base != nullptr && base->version > header.version) return previous;

  auto record = std::make_shared<Record>(read_extras(in, base));
  record->version = header.version;
  record->commit_wall_millis = header.wall_millis;
  record->content = header.content;
  record->hlc = {in.fixed64()};
  record->writer = {AgentId(in.string(limits::kIdBytes)), Incarnation(in.fixed64()),
                    Seq(in.number(limits::kNumberMax))};
  if (header.form != ValueForm::kTombstone) {
    const bool changed = base != nullptr && header.form != ValueForm::kWholeValue;
    Result<Value> value = changed ? read_changed_value(in, header, *base) : read_whole_value(in);
    if (!value) return failed(Code::kCorrupt, std::move(value.error().text));
    record->value = *std::move(value);
  }
  return in.finish(RecordPtr(std::move(record)), Code::kCorrupt);
}

std::string encode_entry(const OpWriter& ops, std::uint64_t offset, std::int64_t wall_millis) {
  ByteWriter out(ops.bytes().size() + 64);
  out.u8(kEntryFormat);
  out.number(offset);
  out.signed_number(wall_millis);
  out.number(ops.count());
  out.raw(ops.bytes());
  out.fixed64(hash128(out.view()).low);
  return out.take();
}

std::string encode_entry(const LogEntry& entry) {
  OpWriter ops;
  for (const LoggedOp& op : entry.ops) ops.add(op);
  return encode_entry(ops, entry.offset, entry.wall_millis);
}

Result<std::vector<LoggedOp>> decode_ops(std::string_view bytes, std::size_t count) {
  ByteReader in("operations", bytes);
  std::vector<LoggedOp> ops = take_ops(in, count);
  return in.finish(std::move(ops), Code::kCorrupt);
}

Result<LogEntry> decode_entry(std::string_view bytes) {
  if (bytes.size() <= kChecksumBytes) return failed(Code::kCorrupt, "log entry: too short");
  const std::string_view body = bytes.substr(0, bytes.size() - kChecksumBytes);
  ByteReader in("log entry", body);
  if (ByteReader("checksum", bytes.substr(body.size())).fixed64() != hash128(body).low)
    in.fail("checksum mismatch");
  if (in.u8() != kEntryFormat) in.fail("unknown format");
  LogEntry entry{in.number(limits::kNumberMax), in.signed_number(), {}, bytes.size()};
  entry.ops = take_ops(in, in.count(4));
  return in.finish(std::move(entry), Code::kCorrupt);
}

std::string encode_bounds(const LogBounds& bounds) {
  ByteWriter out;
  for (const LogPosition& position : {bounds.start, bounds.expired}) {
    out.number(position.revision.value());
    out.number(position.offset);
  }
  return out.take();
}

Result<LogBounds> decode_bounds(std::string_view bytes) {
  ByteReader in("log bounds", bytes);
  LogBounds bounds;
  for (LogPosition* position : {&bounds.start, &bounds.expired})
    *position = {Revision(in.number(limits::kNumberMax)), in.number(limits::kNumberMax)};
  return in.finish(bounds, Code::kCorrupt);
}

}  // namespace waggle::oplog
