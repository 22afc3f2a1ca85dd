#include "protocol/storage/log_ops.h"

#include <utility>

#include "crdt/scalar_bytes.h"
#include "crdt/value_bytes.h"

namespace waggle::oplog {
namespace {

constexpr std::size_t kImageOverhead = 96;
constexpr std::size_t kMinDeltaBytes = 256;
constexpr std::size_t kMinRegisterDeltaBytes = 2048;
// On average, a whole image follows once replaying has cost this many times the value's size.
constexpr std::size_t kReplayFactor = 4;

}  // namespace

void LoggedOp::set_author(const WriteOrigin* origin, const Record& record) {
  agent = origin != nullptr ? origin->agent.value() : record.writer.agent.value();
  if (origin == nullptr) return;
  user = origin->user;
  device = origin->device;
}

void OpWriter::add(const LoggedOp& op) {
  const bool same_author = has_author_ && op.verb == verb_ && op.agent == agent_ &&
                           op.user == user_ && op.device == device_;
  out_.u8(std::to_underlying(op.kind) | (same_author ? kSameAuthorBit : 0));
  if (!same_author) {
    out_.string(verb_.assign(op.verb));
    out_.string(agent_.assign(op.agent));
    out_.string(user_.assign(op.user));
    out_.string(device_.assign(op.device));
    has_author_ = true;
  }
  out_.string(op.key);
  out_.number(op.parent.value());
  out_.string(op.image);
  ++count_;
}

void OpWriter::append(std::string_view ops, std::size_t count) {
  out_.raw(ops);
  count_ += count;
  has_author_ = false;
}

void OpWriter::clear() {
  out_.clear();
  count_ = 0;
  has_author_ = false;
}

void write_image_header(ByteWriter& out, ValueForm form, const Record& record) {
  out.u8(std::to_underlying(form));
  out.number(record.version.value());
  out.signed_number(record.commit_wall_millis);
  out.fixed64(record.content.high);
  out.fixed64(record.content.low);
}

void write_image_writer(ByteWriter& out, const Record& record) {
  out.fixed64(record.hlc.bits);
  out.string(record.writer.agent.value());
  out.fixed64(record.writer.incarnation.value());
  out.number(record.writer.seq.value());
}

void write_whole_value(ByteWriter& out, const Value& value) {
  out.u8(std::to_underlying(type_of(value)));
  if (const auto* plain = std::get_if<Register>(&value)) return write_register(out, *plain);
  out.raw(encode_value(value));
}

bool is_worth_a_delta(const Value& value) {
  if (const auto* plain = std::get_if<Register>(&value))
    return plain->bytes.size() >= kMinRegisterDeltaBytes;
  return size_of(value) >= kMinDeltaBytes;
}

// A pseudorandom choice needs no state per key, and so also holds across restarts.
bool whole_image_is_due(const Record& record, std::size_t replay_cost, std::size_t size) {
  const std::uint64_t draw = hash128(std::to_string(record.version.value() + record.receipts)).low;
  return draw % (kReplayFactor * size) < replay_cost + kImageOverhead;
}

}  // namespace waggle::oplog
