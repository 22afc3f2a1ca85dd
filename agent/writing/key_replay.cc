#include "agent/writing/key_replay.h"

#include "base/limits.h"
#include "resolver/apply.h"
#include "resolver/update.h"

namespace waggle::agent_core {
namespace {

// Bounds the time that one replay keeps the agent's thread busy.
constexpr std::size_t kUnitsAlignedMax = std::size_t{1} << 27;

const Sequence* edited_sequence(const Record& record, const Op& edit) {
  return sequence_in(value_at(&record, field_path(edit), std::get<EditOp>(op_at_path(edit)).type));
}

}  // namespace

std::uint64_t length_seen(const Record& record, const Op& edit, const Author& author) {
  const Sequence* const sequence = edited_sequence(record, edit);
  if (sequence == nullptr || !sequence->reaches(author.seen)) return 0;
  return sequence->units_seen({author.seen, [&](const Dot& dot) { return author.seen_dot(dot); }})
      .size();
}

bool sees_same_units(const Record& record, const Op& edit, const Author& author, Revision later) {
  const Sequence* const sequence = edited_sequence(record, edit);
  if (sequence == nullptr) return true;
  const SeenDot seen_dot = [&](const Dot& dot) { return author.seen_dot(dot); };
  return sequence->reaches(author.seen) &&
         sequence->units_seen({author.seen, seen_dot}) == sequence->units_seen({later, seen_dot});
}

KeyReplay::KeyReplay(const RecordPtr& committed)
    : believed_(committed ? *committed : Record()), actual_(believed_) {}

void KeyReplay::refuse(const Op& op, const Author& author) {
  if (const auto* edit = std::get_if<EditOp>(&op_at_path(op))) {
    const Sequence* const sequence = sequence_in(value_at(&believed_, field_path(op), edit->type));
    if (sequence != nullptr && !sequence->reaches(author.seen)) lose_positions();
  }
  alignments_.clear();
  refused_places_.insert(place_);
  believed_.value = apply_locally(op, std::move(believed_.value), author, place_++);
}

void KeyReplay::apply(const Op& written, const Op& rebuilt, const Author& author) {
  discard_alignments_unless_shared_by(author);
  if (const auto* edit = std::get_if<EditOp>(&op_at_path(written))) {
    const auto alignment = alignments_.find({field_path(written), edit->type});
    if (author.appends && alignment != alignments_.end())
      alignment->second.append(edit->edits, unit_of(*edit));
  } else if (moves_positions(written)) {
    alignments_.clear();
  }
  last_writer_ = author.writer();
  believed_.value = apply_locally(written, std::move(believed_.value), author, place_);
  actual_.value = apply_locally(rebuilt, std::move(actual_.value), author, place_++);
}

void KeyReplay::discard_alignments_unless_shared_by(const Author& author) {
  if (std::exchange(aligned_at_, author.seen) != author.seen || !author.own(last_writer_))
    alignments_.clear();
}

std::optional<Alignment> KeyReplay::align(const SequenceId& id, const Author& author) {
  const Sequence::Author viewer{author.seen, [&](const Dot& dot) { return author.seen_dot(dot); }};
  const auto units_of = [&](const Record& record) -> std::optional<std::vector<UnitRef>> {
    const Sequence* const sequence = sequence_in(value_at(&record, id.first, id.second));
    if (sequence == nullptr) return std::vector<UnitRef>();
    units_aligned_ += sequence->bytes();
    if (!sequence->reaches(author.seen) || units_aligned_ > kUnitsAlignedMax) return std::nullopt;
    return sequence->units_seen(viewer);
  };
  const std::optional<std::vector<UnitRef>> believed = units_of(believed_);
  const std::optional<std::vector<UnitRef>> actual = units_of(actual_);
  if (!believed || !actual) return std::nullopt;
  return Alignment::of(*believed, *actual, [this](const UnitRef& unit) {
    return unit.revision == limits::kNumberMax && refused_places_.contains(unit.index);
  });
}

std::optional<Op> KeyReplay::translate(const Op& op, const Author& author) {
  if (positions_lost_) return std::nullopt;
  discard_alignments_unless_shared_by(author);
  const auto& edit = std::get<EditOp>(op_at_path(op));
  const SequenceId id{field_path(op), edit.type};
  auto alignment = alignments_.find(id);
  if (alignment == alignments_.end()) {
    std::optional<Alignment> fresh = align(id, author);
    if (!fresh) return std::nullopt;
    alignment = alignments_.emplace(id, *std::move(fresh)).first;
  }
  auto edits = alignment->second.translate(edit.edits, unit_of(edit));
  if (!edits) return std::nullopt;
  EditOp translated{*std::move(edits), edit.type};
  if (id.first.empty()) return translated;
  return field_op(id.first, std::move(translated));
}

bool KeyReplay::register_differs(const std::vector<std::string>& path) const {
  const Value* const believed = value_at(&believed_, path, ValueType::kRegister);
  const Value* const actual = value_at(&actual_, path, ValueType::kRegister);
  return believed == nullptr || actual == nullptr ? believed != actual : *believed != *actual;
}

}  // namespace waggle::agent_core
