#include "bindings/cpp/synchronizer/voting_algorithm.h"

#include <utility>

#include <fmt/format.h>

#include "bindings/cpp/conversion/application_code.h"

namespace waggle {
namespace {

BallotState ask(const VotingAlgorithm& algorithm, const Electorate& electorate, const Votes& votes,
                bool complete) {
  std::map<std::string, BallotVoter> voters;
  for (const auto& [agent, voter] : electorate) {
    BallotVoter& one = voters[agent.value()];
    one.weight = voter.weight / 1000.0;
    one.label = voter.group;
    if (const auto vote = votes.find(agent); vote != votes.end())
      one.vote = static_cast<Vote>(vote->second);
  }
  return static_cast<BallotState>(algorithm.decide(voters, complete));
}

}  // namespace

Status add_algorithms(const std::vector<VotingAlgorithm>& given, BallotAlgorithms& algorithms) {
  for (const VotingAlgorithm& one : given) {
    BallotAlgorithm tried;
    if (one.decide)
      tried.decide = [&one](const Electorate& electorate, const Votes& votes, bool complete) {
        return ask(one, electorate, votes, complete);
      };
    const Result<Status> fine = call_application([&] { return check_algorithm(one.name, tried); });
    if (!fine)
      return failed(Code::kRejected,
                    fmt::format("the algorithm '{}' throws: {}", one.name, fine.error().text));
    if (!*fine) return *fine;
    BallotAlgorithm kept;
    kept.decide = [one](const Electorate& electorate, const Votes& votes, bool complete) {
      return call_application([&] { return ask(one, electorate, votes, complete); })
          .value_or(BallotState::kOpen);
    };
    if (!algorithms.emplace(one.name, std::move(kept)).second)
      return failed(Code::kRejected, fmt::format("the algorithm '{}' is given twice", one.name));
  }
  return {};
}

}  // namespace waggle
