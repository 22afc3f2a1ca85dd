#include "protocol/writes/compact_outcomes.h"

#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "protocol/messages/writes.h"

namespace waggle {
namespace {

constexpr std::uint8_t kCompactOutcomesTag = 0xff;

Outcome plain_commit(Level level) {
  Outcome outcome;
  outcome.code = Code::kCommitted;
  outcome.level = level;
  outcome.changed = true;
  return outcome;
}

}  // namespace

std::optional<std::string> encode_compact_outcomes(const std::vector<Outcome>& outcomes,
                                                   const std::vector<std::uint32_t>& followers) {
  if (outcomes.empty() || outcomes.size() > limits::kWindow) return std::nullopt;
  Outcome plain = plain_commit(outcomes.front().level);
  ByteWriter out;
  out.u8(kCompactOutcomesTag);
  out.u8(std::to_underlying(plain.level));
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    const Outcome& outcome = outcomes[i];
    const Revision last = std::exchange(plain.revision, outcome.revision);
    if (outcome.revision < last || outcome != plain) return std::nullopt;
    out.number(outcome.revision.value() - last.value());
    for (std::uint32_t left = followers.empty() ? 0 : followers[i]; left > 0; --left) {
      out.number(1);
      plain.revision = plain.revision.next();
    }
  }
  return out.take();
}

std::vector<Outcome> expand_runs(const std::vector<Outcome>& outcomes,
                                 const std::vector<std::uint32_t>& followers) {
  std::vector<Outcome> all;
  for (std::size_t i = 0; i < outcomes.size(); ++i) {
    Outcome outcome = outcomes[i];
    for (std::uint32_t left = followers.empty() ? 0 : followers[i]; left > 0; --left) {
      all.push_back(outcome);
      outcome.revision = outcome.revision.next();
    }
    all.push_back(std::move(outcome));
  }
  return all;
}

void expand_run(MutationResult run, std::vector<MutationResult>& results) {
  for (std::uint32_t left = std::exchange(run.followers, 0); left > 0; --left) {
    results.push_back(run);
    run.seq = run.seq.next();
    run.outcome.revision = run.outcome.revision.next();
  }
  results.push_back(std::move(run));
}

bool is_compact_outcomes(std::string_view bytes) {
  return bytes.starts_with(static_cast<char>(kCompactOutcomesTag));
}

Result<std::vector<Outcome>> decode_compact_outcomes(std::string_view bytes) {
  ByteReader in("outcomes", bytes);
  if (in.u8() != kCompactOutcomesTag) in.fail("unknown format");
  Outcome next = plain_commit(in.enumerator(Level::kDurable));
  std::vector<Outcome> outcomes;
  do {
    const std::uint64_t last = next.revision.value();
    next.revision = Revision(last + in.number(limits::kNumberMax - last));
    outcomes.push_back(next);
  } while (!in.at_end() && outcomes.size() < limits::kWindow);
  return in.finish(std::move(outcomes), Code::kCorrupt);
}

}  // namespace waggle
