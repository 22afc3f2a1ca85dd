#pragma once

// The rules of the types whose whole value is small (crdt/small_types.h). Inner header of
// merge_type.

#include "crdt/op.h"
#include "crdt/rules/merge_type.h"
#include "crdt/rules/verdict.h"
#include "crdt/value.h"

namespace waggle {

// Overflow is refused, never wrapped: a counter that wrapped would have lost its increments.
[[nodiscard]] Verdict increment(Amount amount, Counter counter);
[[nodiscard]] Verdict increment(Amount amount, GrowCounter counter);
[[nodiscard]] Verdict increment(Amount amount, ResettableCounter counter,
                                const MergeSetting& setting);
[[nodiscard]] Verdict increment(Amount amount, BoundedCounter counter, const MergeSetting& setting);
[[nodiscard]] Verdict reset(ResettableCounter counter, const MergeSetting& setting);
[[nodiscard]] Verdict escrow(const EscrowOp& op, BoundedCounter counter,
                             const MergeSetting& setting);
[[nodiscard]] Verdict raise(const RaiseOp& op, const Value* current);
[[nodiscard]] Verdict turn(const FlagOp& op, const Value* current, const MergeSetting& setting);
[[nodiscard]] Verdict put_beside(const PutOp& op, MultiRegister multi, const MergeSetting& setting);

// Refuses an operation that would leave only a joined dot.
[[nodiscard]] Verdict too_many_concurrent_changes();

}  // namespace waggle
