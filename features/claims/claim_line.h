#pragma once

// A claim, and the line of those who wait for one. What is held is in claims.h.
//
// Who waits asks again every two seconds or more often. Who did not for some seconds is passed over
// and keeps its place; who did not for longer leaves the line.

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "base/time.h"
#include "features/claims/limits.h"

namespace waggle {

// The longest time between the repeats of a waiting request.
inline constexpr Millis kWaitRepeatInterval{2'000};
// The same for a task, if the worker is a client and has no heartbeats.
inline constexpr Millis kStandingWaitInterval{5'000};

// Whom a claim belongs to: one process of an agent, or one run of a client.
struct Claimant {
  AgentId agent;
  Incarnation process;
  friend auto operator<=>(const Claimant&, const Claimant&) = default;
};
struct ClaimantHash {
  std::size_t operator()(const Claimant& one) const {
    return std::hash<AgentId>{}(one.agent) ^ one.process.value();
  }
};

struct Claim {
  std::string pattern;
  Claimant holder;
  std::string label;  // what the holder calls itself; empty: its agent id
  AgentId handed_by;  // who handed it over to the holder; empty: it was taken
  FenceToken token;
  std::int64_t ttl_millis = 0;  // from its grant and each renewal
  bool of_session = false;      // ends with its holder's session too
  RequestId asked{};            // of a task's or a client's: the request that took it
  std::string key{};            // fingerprint of the holder's public key; empty: there are no keys
  std::int64_t started_wall_millis = 0;  // of an attempt at a task
  // Its task was cancelled. It grants nothing, and only keeps the task's place in its group until
  // the holder has stopped.
  bool stopping = false;
  std::vector<std::string> paths{};  // see ClaimRequest::paths
  std::string part_of{};             // in the record of a listed path: the name of its list
  bool prefetched = false;           // of a task whose work is not known to have started

  // The patterns that it holds.
  [[nodiscard]] std::span<const std::string> extent() const {
    return paths.empty() ? std::span(&pattern, 1) : std::span(paths);
  }
  friend bool operator==(const Claim&, const Claim&) = default;
};

struct WaitingClaim {
  Claim wanted;  // without token; of a task's the pattern is that of the tasks it would take
  SessionId session;
  RequestId request;
  Instant until;
  Instant heard;                // asked last; who falls silent leaves the line
  std::set<std::string> can{};  // of a task's: what the holder is capable of
  std::string told_of{};        // the held claim that was in its way when it came; empty: none
};

// Whether the pattern covers the key, and whether two patterns share a key. Keys of Waggle's own
// are not reached by a pattern that begins with a wildcard. The name of a list of paths overlaps
// only itself.
[[nodiscard]] bool claim_covers(std::string_view pattern, std::string_view key);
[[nodiscard]] bool claims_overlap(std::string_view one, std::string_view other);
[[nodiscard]] bool claims_overlap(const Claim& one, const Claim& other);

// Everybody in line may ask at any time, so what shares a key with what is compared once, when it
// comes, and remembered.
class ClaimLine {
  using Numbers = std::bitset<limits::kClaimsWaiting>;

 public:
  // The place in line, from 1, among those whose patterns share a key: of who asks again it is the
  // one that it had. Errors: kOverloaded beyond limits::kClaimsWaiting.
  [[nodiscard]] Result<std::size_t> wait(WaitingClaim waiting);
  // Null: it does not wait.
  [[nodiscard]] const WaitingClaim* find(const Claimant& claimant, RequestId request) const;
  void stop_waiting(const Claimant& claimant, RequestId request);
  void stop_waiting(const Claimant& claimant);

  struct Place {
    WaitingClaim waiting;
    std::size_t number = 0;               // among those in line, of no order
    Numbers earlier{};                    // who share a key with it
    std::optional<std::size_t> in_way{};  // claims held that do; nothing: nobody counted yet
    Instant since{};                      // when it first asked, if it keeps asking
  };
  // The first for whom `may(place, there)` is true, who leaves the line; `there`: the numbers of
  // those who came before it. Nothing: none.
  template <typename May>
  [[nodiscard]] std::optional<WaitingClaim> take_first(Instant now, const May& may) {
    Numbers there;
    for (Place& place : line_) {
      if (!fresh(place.waiting, now)) continue;
      if (may(place, std::as_const(there))) {
        WaitingClaim turn = std::move(place.waiting);
        leave(Numbers().set(place.number));
        return turn;
      }
      there.set(place.number);
    }
    return std::nullopt;
  }
  // A claim is held from now on, or ended.
  void held(const Claim& claim);
  void ended(const Claim& claim);
  // Those whose time is over, or who fell silent; they leave the line.
  [[nodiscard]] std::vector<WaitingClaim> take_tired(Instant now);
  // A pattern that shares a key with what somebody waits for, who asked first.
  [[nodiscard]] bool somebody_waits_for(const Claim& wanted) const;
  [[nodiscard]] std::size_t size() const { return line_.size(); }
  void give_time(Millis more);
  [[nodiscard]] Instant next_wake() const;  // never: nobody waits
  [[nodiscard]] const std::vector<Place>& places() const { return line_; }

 private:
  [[nodiscard]] static bool fresh(const WaitingClaim& one, Instant now);
  void leave(const Numbers& gone);
  // Returns when the wait began.
  Instant note_wait(const WaitingClaim& waiting);

  struct Period {
    Instant first;
    Instant last;
  };
  // The waits without a grant so far, by waiter and pattern. They outlast their requests, because
  // a long wait can consist of many short ones.
  std::map<std::pair<std::string, std::string>, Period> periods_;
  std::vector<Place> line_;  // in the order of coming
  Numbers taken_;
};

}  // namespace waggle
