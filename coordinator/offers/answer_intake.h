#pragma once

// Turns the state responses of members into answer lists: assembles their parts, applies deltas to
// the answers that it retains, and screens each offer once. Retained answers live only as long as
// their session, and losing one costs only a full answer.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "coordinator/offers/answer_list.h"
#include "coordinator/state/sessions.h"
#include "protocol/messages/rounds.h"

namespace waggle::coord {

// What the rules say about one entry of an answer.
struct Screening {
  bool ignored = false;  // the round does not cover the key, or the agent may not read it
  std::optional<OfferOutcome> refusal = {};
  bool lasting = false;  // the same entry will pass in every round over the same keys
};

class AnswerIntake {
 public:
  // `new_keys` counts the keys that the earlier offers of the same answer would create.
  using Screen = std::function<Screening(const Answer&, std::uint64_t& new_keys)>;

  enum class Progress : std::uint8_t {
    kComplete,
    kIncomplete,  // more parts follow
    kMismatch,    // the base is unknown, a part was lost, or the digest differs
    kNoRoom,
  };
  struct Taken {
    Progress progress = Progress::kComplete;
    AnswerListPtr list = {};  // a refused offer is in it as kBehind
    std::vector<OfferOutcome> refusals = {};
  };

  // `scope` identifies the keys of the round, and is 0 if the round is unknown.
  [[nodiscard]] Taken take(const Session& session, const StateResponse& response,
                           std::uint64_t scope, const Screen& screen);
  // Drops the answers of sessions that have ended, and the incomplete ones of rounds that have.
  void sweep(const Sessions& sessions, const std::function<bool(RoundId)>& is_recent);
  void forget_retained();
  // True if the answers in memory exceed limits::kAnswerMemoryBytes.
  [[nodiscard]] bool full() const;

 private:
  struct Retained {
    std::uint64_t agent_scope = 0;
    AnswerListPtr list;
    RightsPtr rights;
    std::uint64_t screened_scope = 0;
    bool all_admitted = true;
  };
  // An answer whose last part has not arrived.
  struct Assembly {
    Retained base = {};
    std::size_t next = 0;  // in the base
    std::uint32_t parts = 0;
    std::uint64_t scope = 0;
    AnswerList list = {};
    bool all_admitted = true;
    std::size_t bytes = 0;
    std::uint64_t new_keys = 0;
    std::map<std::size_t, Screening> exceptions = {};  // by position in the list
  };
  struct Member {
    std::vector<Retained> retained;  // the most recently used last
    RoundId round;
    std::optional<Assembly> assembly;
  };

  [[nodiscard]] Taken take_whole(const StateResponse& response, const Screen& screen);
  [[nodiscard]] static std::optional<Retained> take_base(Member& member, const Session& session,
                                                         const AnswerDelta& delta);
  // Returns false if the part is out of order or exceeds the limits of an answer.
  [[nodiscard]] bool add_part(Assembly& assembly, const StateResponse& response,
                              const Screen& screen);
  static void append(Assembly& assembly, ListedAnswer entry, const Screen& screen);
  [[nodiscard]] Taken without_exceptions(AnswerListPtr list,
                                         std::map<std::size_t, Screening> exceptions);
  void retain(Member& member, Retained answer);
  [[nodiscard]] bool make_room();

  AnswerPool pool_;
  std::map<SessionId, Member> members_;
  std::uint64_t ended_at_sweep_ = 0;  // Sessions::ended_count()
  bool has_assemblies_ = false;
};

}  // namespace waggle::coord
