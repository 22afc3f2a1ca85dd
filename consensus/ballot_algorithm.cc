#include "consensus/ballot_algorithm.h"

#include <array>

#include <fmt/format.h>

#include "base/limits.h"

namespace waggle {
namespace {

constexpr std::size_t kVotersTried = 4;
constexpr std::array kStancesTried = {Stance::kFor, Stance::kAgainst, Stance::kAbstain};

std::string votes_in_words(const Electorate& electorate, const Votes& votes) {
  std::string words;
  for (const auto& [agent, voter] : electorate) {
    const auto vote = votes.find(agent);
    words += fmt::format("{}{}", words.empty() ? "" : ", ",
                         vote == votes.end() ? "missing" : to_text(vote->second));
  }
  return words;
}

// All votes of one electorate, from none on. What is decided early must stay as each further vote
// comes, and so as all of them come.
class Trial {
 public:
  Trial(const std::string& name, const BallotAlgorithm& algorithm, Electorate electorate)
      : name_(name), algorithm_(algorithm), electorate_(std::move(electorate)) {}

  [[nodiscard]] Status run() { return try_from(electorate_.begin()); }

 private:
  Status wrong(std::string_view what) const {
    return failed(Code::kRejected, fmt::format("the algorithm '{}': {}; with these votes: {}",
                                               name_, what, votes_in_words(electorate_, votes_)));
  }

  Status try_from(Electorate::const_iterator voter) {
    if (voter == electorate_.end()) return judge();
    const AgentId& agent = voter->first;
    const auto next = std::next(voter);
    if (Status fine = try_from(next); !fine) return fine;  // it is missing
    for (const Stance stance : kStancesTried) {
      votes_[agent] = stance;
      if (Status fine = try_from(next); !fine) return fine;
    }
    votes_.erase(agent);
    return {};
  }

  [[nodiscard]] BallotState decide_early(const Votes& votes) const {
    return algorithm_.decide(electorate_, votes, votes.size() == electorate_.size());
  }

  Status judge() {
    for (const bool complete : {false, true}) {
      const BallotState state = algorithm_.decide(electorate_, votes_, complete);
      if (state >= BallotState::kTimeout)
        return wrong(
            fmt::format("expected open, approved, rejected or no_quorum, got {}", to_text(state)));
      if (algorithm_.decide(electorate_, votes_, complete) != state)
        return wrong("it returned different results for the same votes");
    }
    const BallotState now = decide_early(votes_);
    if (now == BallotState::kOpen) return {};
    if (algorithm_.decide(electorate_, votes_, true) != now)
      return wrong(fmt::format("it returned {} early, but a different result at the deadline",
                               to_text(now)));
    for (const auto& [agent, voter] : electorate_) {
      if (votes_.contains(agent)) continue;
      for (const Stance stance : kStancesTried) {
        Votes more = votes_;
        more.emplace(agent, stance);
        if (decide_early(more) != now)
          return wrong(fmt::format("it returned {} although a further vote ({}) changes the result",
                                   to_text(now), to_text(stance)));
      }
    }
    return {};
  }

  const std::string& name_;
  const BallotAlgorithm& algorithm_;
  const Electorate electorate_;
  Votes votes_;
};

}  // namespace

Status check_algorithm(const std::string& name, const BallotAlgorithm& algorithm) {
  if (name.empty() || name.size() > limits::kIdBytes)
    return failed(Code::kRejected,
                  fmt::format("algorithm: expected a name of 1 to {} bytes, got {}",
                              limits::kIdBytes, name.size()));
  if (!algorithm.decide)
    return failed(Code::kRejected, fmt::format("the algorithm '{}' has no function", name));
  for (std::size_t voters = 1; voters <= kVotersTried; ++voters)
    for (const bool equal : {true, false})
      for (const std::size_t groups : {std::size_t{1}, std::size_t{2}, kVotersTried}) {
        Electorate electorate;
        for (std::size_t i = 0; i < voters; ++i)
          electorate.emplace(AgentId(fmt::format("voter-{}", i + 1)),
                             Voter{equal ? 1'000U : 500U * static_cast<std::uint32_t>(i),
                                   fmt::format("group-{}", i % groups + 1)});
        if (Status fine = Trial(name, algorithm, std::move(electorate)).run(); !fine) return fine;
      }
  return {};
}

BallotState decide(const BallotAlgorithm& algorithm, const Electorate& electorate,
                   const Votes& votes, bool closes) {
  if (electorate.empty()) return BallotState::kNoQuorum;
  const bool all = votes.size() == electorate.size();
  const BallotState state = algorithm.decide(electorate, votes, closes || all);
  if (state != BallotState::kOpen) return state;
  if (all) return BallotState::kNoQuorum;
  return closes ? BallotState::kTimeout : BallotState::kOpen;
}

}  // namespace waggle
