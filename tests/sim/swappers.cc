#include "tests/sim/swappers.h"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "features/claims/claim_record.h"

namespace waggle::sim {
namespace {

// Of no key that anybody writes.
constexpr const char* kClaimed = "held/0";
// It can't end by its time within a history.
constexpr std::int64_t kClaimMillis = 3'600'000;

// A refusal says who holds the claim: "... is held by NAME under token N, ...".
void read_holder(const std::string& text, linearizability::Operation& seen) {
  constexpr std::string_view kBy = " is held by ", kUnder = " under token ";
  const std::size_t by = text.find(kBy), under = text.find(kUnder);
  if (by == std::string::npos || under == std::string::npos) return;
  seen.value = text.substr(by + kBy.size(), under - by - kBy.size());
  seen.version = std::strtoull(text.c_str() + under + kUnder.size(), nullptr, 10);
}

}  // namespace

void Swappers::add(std::size_t peer, SimClient::Send send) {
  auto swapper = std::make_unique<Swapper>();
  swapper->peer = peer;
  swapper->client =
      std::make_unique<SimClient>(truth_.timeline, random_, std::move(send),
                                  fmt::format("~client-swapper{}", swappers_.size() + 1));
  swappers_.push_back(std::move(swapper));
}

void Swappers::begin(std::int64_t until) {
  until_ = until;
  for (const auto& swapper : swappers_) go_on(*swapper);
}

void Swappers::go_on(Swapper& swapper) {
  truth_.timeline.after(random_.between(1, 300), [this, &swapper] {
    if (!swapper.client->idle()) return;  // since a restore
    if (truth_.timeline.now() >= until_) {
      if (swapper.held) release(swapper);
      return;
    }
    if (random_.chance(1, 3)) {
      if (random_.chance(1, 3)) {
        look(swapper);
      } else if (swapper.held) {
        release(swapper);
      } else {
        take(swapper);
      }
      return;
    }
    const Key key(fmt::format("swap/{}", random_.below(2)));
    if (!swapper.seen.contains(key) || random_.chance(1, 3)) {
      read(swapper, key);
    } else {
      swap(swapper, key);
    }
  });
}

void Swappers::read(Swapper& swapper, const Key& key) {
  const std::int64_t called = truth_.timeline.now();
  swapper.client->read(key, [this, &swapper, key, called](const RecordPtr& record) {
    Operation seen{.called = called, .returned = truth_.timeline.now()};
    if (record) {
      seen.version = record->version.value();
      seen.value = std::get<Register>(*record->value).bytes;
    }
    seen.client = swapper.client->agent().value();
    swapper.seen[key] = Revision(seen.version);
    histories_[key].push_back(std::move(seen));
    go_on(swapper);
  });
}

void Swappers::swap(Swapper& swapper, const Key& key) {
  const std::string& name = swapper.client->agent().value();
  const Revision expected = swapper.seen.at(key);
  Operation begun{.kind = Operation::Kind::kSwap, .called = truth_.timeline.now()};
  begun.value = fmt::format("{}-{}", name, ++swapper.values);
  begun.expected = expected.value();
  begun.client = name;
  std::vector<Operation>& history = histories_[key];
  const std::size_t place = history.size();
  history.push_back(begun);
  write_(*swapper.client,
         {{key, ExpectVersion{expected}, PutOp{ContentType::kText, begun.value}, {}}},
         [this, &swapper, key, place](const MutationResult& result) {
           // Any other answer says nothing of whether it was done.
           Operation& swap = histories_[key][place];
           if (result.outcome.code == Code::kCommitted) {
             swap.returned = truth_.timeline.now();
             swap.version = result.outcome.revision.value();
             swapper.seen[key] = result.outcome.revision;
           } else if (result.outcome.code == Code::kConflict) {
             swap.returned = truth_.timeline.now();
             swap.kind = Operation::Kind::kNoSwap;
             swapper.seen.erase(key);
           }
           go_on(swapper);
         });
}

void Swappers::take(Swapper& swapper) {
  const std::string& name = swapper.client->agent().value();
  Operation begun{.kind = Operation::Kind::kSwap, .called = truth_.timeline.now()};
  begun.value = fmt::format("{}-{}", name, ++swapper.values);
  begun.client = name;
  ClaimRequest request;
  request.pattern = kClaimed;
  request.label = begun.value;
  request.ttl_millis = kClaimMillis;
  swapper.takes = claimed_.size();
  claimed_.push_back(begun);
  swapper.client->leave_session();
  swapper.client->claim(std::move(request), [this, &swapper, begun](const ClaimResult& result) {
    if (result.code == Code::kCommitted) {
      taken(swapper, result.token);
      go_on(swapper);
      return;
    }
    // If it names nobody: that the claim was free.
    Operation refused{.called = begun.called, .returned = truth_.timeline.now()};
    refused.client = begun.client;
    read_holder(result.text, refused);
    claimed_.push_back(std::move(refused));
    truth_.story.count("claims refused to clients");
    // If the request came twice, it may have been granted since.
    look(swapper);
  });
}

void Swappers::taken(Swapper& swapper, FenceToken token) {
  swapper.held = token;
  if (!swapper.takes) return;  // before a restore
  truth_.story.count("claims taken by clients");
  Operation& take = claimed_[*std::exchange(swapper.takes, std::nullopt)];
  take.returned = truth_.timeline.now();
  take.version = token.value();
}

void Swappers::look(Swapper& swapper) {
  const std::int64_t called = truth_.timeline.now();
  swapper.client->leave_session();
  swapper.client->read(claim_key(kClaimed), [this, &swapper, called](const RecordPtr& record) {
    Operation seen{.called = called, .returned = truth_.timeline.now()};
    seen.client = swapper.client->agent().value();
    if (const auto claim = record ? claim_of(claim_key(kClaimed), *record) : std::nullopt; claim) {
      seen.value = claim->label;
      seen.version = claim->token.value();
      if (claim->holder.agent == swapper.client->agent() && !swapper.held)
        taken(swapper, claim->token);
    }
    if (swapper.takes) {
      Operation& take = claimed_[*std::exchange(swapper.takes, std::nullopt)];
      take.kind = Operation::Kind::kNoSwap;
      take.returned = seen.returned;
    }
    claimed_.push_back(std::move(seen));
    go_on(swapper);
  });
}

void Swappers::release(Swapper& swapper) {
  Operation begun{.kind = Operation::Kind::kRemove, .called = truth_.timeline.now()};
  begun.expected = swapper.held.value();
  begun.client = swapper.client->agent().value();
  ClaimRequest request;
  request.verb = ClaimVerb::kRelease;
  request.pattern = kClaimed;
  request.token = swapper.held;
  const std::size_t place = claimed_.size();
  claimed_.push_back(std::move(begun));
  swapper.client->leave_session();
  swapper.client->claim(std::move(request), [this, &swapper, place](const ClaimResult&) {
    // Refused: it was done when it was asked before, and the answer was lost.
    claimed_[place].returned = truth_.timeline.now();
    swapper.held = {};
    go_on(swapper);
  });
}

bool Swappers::arrive(std::size_t peer, const Message& message) {
  const auto swapper =
      std::ranges::find(swappers_, peer, [](const auto& one) { return one->peer; });
  if (swapper == swappers_.end()) return false;
  (*swapper)->client->arrive(message);
  return true;
}

bool Swappers::idle() const {
  return std::ranges::all_of(swappers_, [](const auto& one) { return one->client->idle(); });
}

void Swappers::on_restore() {
  until_ = 0;
  at_end();
  judges_ = false;
  // What was restored may be a claim that one of them held: it is released.
  for (const auto& swapper : swappers_) {
    swapper->client->give_up();
    swapper->held = {};
    swapper->takes.reset();
    look(*swapper);
  }
}

void Swappers::at_end() {
  histories_[claim_key(kClaimed)] = std::exchange(claimed_, {});
  const auto histories = std::exchange(histories_, {});
  if (!judges_) return;
  for (const auto& [key, history] : histories) {
    const linearizability::Answer answer = linearizability::check(history, 100'000);
    truth_.story.count("registers and claims that clients share");
    if (answer.verdict == linearizability::Verdict::kGaveUp)
      truth_.story.count("histories of registers too long to judge");
    if (answer.verdict == linearizability::Verdict::kNot)
      truth_.found("linear", fmt::format("{}: {}", key.value(), answer.text));
  }
}

}  // namespace waggle::sim
