#include "crdt/rules/merge_small.h"

#include <algorithm>
#include <compare>
#include <limits>
#include <optional>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "crdt/limits.h"

namespace waggle {
namespace {

Verdict overflow(Amount amount, std::string_view range) {
  return Verdict::rejects(Reason::kOverflow,
                          fmt::format("adding {} would overflow {}", to_text(amount), range));
}

constexpr std::string_view kSigned = "a signed 64-bit integer";

Verdict too_little(Amount wanted, const BoundedCounter& counter, Amount reserved) {
  return Verdict::rejects(
      Reason::kNotEnough,
      fmt::format("requested {}, but only {} are free and {} reserved by the writer (total {})",
                  to_text(wanted), to_text(counter.free), to_text(reserved),
                  to_text(counter.total())));
}

Amount reserved_by(const BoundedCounter& counter, const AgentId& agent) {
  const auto found = counter.reserved.find(agent);
  return found == counter.reserved.end() ? Amount() : found->second;
}

void set_reserve(BoundedCounter& counter, const AgentId& agent, Amount amount) {
  if (amount == 0) {
    counter.reserved.erase(agent);
  } else {
    counter.reserved[agent] = amount;
  }
}

// What is folded can be told apart no longer; see ResettableCounter.
void fold(ResettableCounter& counter, Revision floor) {
  auto kept = counter.shares.begin();
  while (kept != counter.shares.end() &&
         (kept->dot.revision <= floor ||
          static_cast<std::size_t>(counter.shares.end() - kept) > limits::kCounterShares)) {
    counter.base += kept->amount;  // within range: so is every sum of shares from the oldest on
    counter.folded_through = kept->dot.revision;
    ++kept;
  }
  counter.shares.erase(counter.shares.begin(), kept);
}

// Returns nothing for bytes.
std::optional<long double> numeric_value(const Scalar& scalar) {
  static_assert(std::numeric_limits<long double>::digits >= 64, "must hold any integer exactly");
  if (const auto* integer = std::get_if<std::int64_t>(&scalar))
    return static_cast<long double>(*integer);
  if (const auto* natural = std::get_if<std::uint64_t>(&scalar))
    return static_cast<long double>(*natural);
  if (const auto* real = std::get_if<double>(&scalar)) return static_cast<long double>(*real);
  return std::nullopt;
}

// Numbers compare by value. Between 9 and 9.0 the integer wins, whichever arrived first.
bool replaces_extreme(const Scalar& value, const Scalar& held, bool greatest) {
  if (value.index() == held.index()) return greatest ? value > held : value < held;
  const auto order = numeric_value(value) <=> numeric_value(held);
  if (std::is_eq(order)) return value.index() < held.index();
  return std::is_gt(order) == greatest;
}

template <typename Extreme>
Verdict raise_to(const Scalar& value, const Value* current, bool greatest) {
  if (current == nullptr) return Verdict::applies(Extreme{value});
  const Scalar& held = std::get<Extreme>(*current).value;
  if (numeric_value(held).has_value() != numeric_value(value).has_value())
    return Verdict::rejects(Reason::kTypeMismatch,
                            fmt::format("the key holds {} values, but the new value is of kind {}",
                                        kind_of(held), kind_of(value)));
  if (!replaces_extreme(value, held, greatest)) return Verdict::nothing();
  return Verdict::applies(Extreme{value});
}

}  // namespace

Verdict increment(Amount amount, Counter counter) {
  counter.total += amount;
  if (!counter.total.fits_signed()) return overflow(amount, kSigned);
  return Verdict::applies(counter);
}

Verdict increment(Amount amount, GrowCounter counter) {
  counter.total += amount;
  if (counter.total < 0 || counter.total > UINT64_MAX) return overflow(amount, "64 bits");
  return Verdict::applies(counter);
}

Verdict increment(Amount amount, ResettableCounter counter, const MergeSetting& s) {
  if (!(counter.total() + amount).fits_signed()) return overflow(amount, kSigned);
  counter.shares.push_back({s.dot, amount});
  fold(counter, s.floor);
  return Verdict::applies(std::move(counter));
}

Verdict reset(ResettableCounter counter, const MergeSetting& s) {
  if (counter.folded_through > s.author.seen)
    return Verdict::conflicts(ConflictKind::kDeleteUpdate,
                              fmt::format("the reset is based on revision {}, but increments up to "
                                          "revision {} were compacted; catch up and reset again",
                                          s.author.seen.value(), counter.folded_through.value()));
  const std::size_t before = counter.shares.size();
  std::erase_if(counter.shares, [&](const Share& share) { return s.author.seen_dot(share.dot); });
  if (counter.base == 0 && counter.shares.size() == before) return Verdict::nothing();
  counter.base = 0;
  Amount total;
  for (const Share& share : counter.shares)
    if (total += share.amount; !total.fits_signed())
      return Verdict::rejects(Reason::kOverflow,
                              "the value after the reset would overflow 64 bits");
  return Verdict::applies(std::move(counter));
}

Verdict increment(Amount amount, BoundedCounter counter, const MergeSetting& s) {
  if (amount >= 0) {
    if (amount > limits::kNumberMax - counter.total()) return overflow(amount, "62 bits");
    counter.free += amount;
    return Verdict::applies(std::move(counter));
  }
  const Amount less = -amount;
  const Amount reserved = reserved_by(counter, s.author.sender());
  const Amount from_reserve = std::min(less, reserved);
  if (less - from_reserve > counter.free) return too_little(less, counter, reserved);
  set_reserve(counter, s.author.sender(), reserved - from_reserve);
  counter.free -= less - from_reserve;
  return Verdict::applies(std::move(counter));
}

Verdict escrow(const EscrowOp& op, BoundedCounter counter, const MergeSetting& s) {
  const bool reclaims = op.verb == EscrowVerb::kReclaim;
  const AgentId& agent = reclaims ? op.to : s.author.sender();
  const Amount reserved = reserved_by(counter, agent);
  if (reclaims && op.amount > reserved)
    return Verdict::rejects(Reason::kNotEnough,
                            fmt::format("cannot reclaim {}: '{}' has reserved {}",
                                        to_text(op.amount), agent.value(), to_text(reserved)));
  const AgentId& taker = op.verb == EscrowVerb::kHandOver ? op.to : agent;
  if (op.verb != EscrowVerb::kRelease && !reclaims && is_client_agent(taker))
    return Verdict::rejects(
        Reason::kInvalid,
        "a one-shot client cannot hold a reservation; reserve from a member agent");
  const Amount held = op.verb == EscrowVerb::kReserve ? counter.free : reserved;
  if (op.amount > held) return too_little(op.amount, counter, reserved);
  switch (op.verb) {
    case EscrowVerb::kReserve:
      counter.free -= op.amount;
      set_reserve(counter, agent, reserved + op.amount);
      break;
    case EscrowVerb::kRelease:
    case EscrowVerb::kReclaim:
      set_reserve(counter, agent, reserved - op.amount);
      counter.free += op.amount;
      break;
    case EscrowVerb::kHandOver:
      if (op.to == agent) return Verdict::nothing();
      set_reserve(counter, agent, reserved - op.amount);
      set_reserve(counter, op.to, reserved_by(counter, op.to) + op.amount);
      break;
  }
  if (counter.reserved.size() > limits::kReserves)
    return Verdict::rejects(
        Reason::kTooLarge,
        fmt::format("the limit of {} agents with reservations is reached; release some",
                    limits::kReserves));
  return Verdict::applies(std::move(counter));
}

Verdict raise(const RaiseOp& op, const Value* current) {
  const Result<Scalar> value = checked(op.value);
  if (!value) return Verdict::rejects(Reason::kInvalid, value.error().text);
  if (op.type == ValueType::kMin) return raise_to<MinValue>(*value, current, false);
  return raise_to<MaxValue>(*value, current, true);
}

Verdict too_many_concurrent_changes() {
  return Verdict::conflicts(ConflictKind::kDeleteUpdate,
                            "too many concurrent changes to tell whether all were cancelled; read "
                            "the key and write again");
}

Verdict turn(const FlagOp& op, const Value* current, const MergeSetting& s) {
  if (op.type == ValueType::kOnceFlag)
    return current != nullptr ? Verdict::nothing() : Verdict::applies(OnceFlag{});
  // The winning side leaves a dot; the other takes away the dots that it had seen.
  const bool enables = op.type == ValueType::kEnableFlag;
  EnableFlag enable;
  DisableFlag disable;
  if (current != nullptr) {
    if (enables) {
      enable = std::get<EnableFlag>(*current);
    } else {
      disable = std::get<DisableFlag>(*current);
    }
  }
  Dots& dots = enables ? enable.enabled : disable.disabled;
  const bool dropped = drop_seen(dots, s.author);
  if (op.on == enables) {
    add_dot(dots, s.dot, s.around);
  } else if (dropped && only_joined(dots)) {
    return too_many_concurrent_changes();
  } else if (!dropped && current != nullptr) {
    return Verdict::nothing();
  }
  if (enables) return Verdict::applies(std::move(enable));
  return Verdict::applies(std::move(disable));
}

Verdict put_beside(const PutOp& op, MultiRegister multi, const MergeSetting& s) {
  std::erase_if(multi.siblings, [&](const Sibling& one) { return s.author.seen_dot(one.dot); });
  multi.siblings.push_back({s.dot, s.author.hlc, Register{op.content, op.bytes}});
  if (multi.siblings.size() <= limits::kSiblings) return Verdict::applies(std::move(multi));
  return Verdict::conflicts(
      ConflictKind::kConcurrentUpdate,
      fmt::format("it holds {} concurrent values, which is the limit; read it and write again",
                  limits::kSiblings));
}

}  // namespace waggle
