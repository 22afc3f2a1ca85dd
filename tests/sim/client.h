#pragma once

// A client of the coordinator, as `waggle state` is one: it says hello, asks one thing, and asks
// the same again until it is answered. A writer makes one mutation with seq 1 under an incarnation
// of its own; a reader asks for a key; a claimant asks about a claim; a compactor asks to raise the
// floor; an uploader sends a large value, one chunk at a time.
//
// One thread.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/prng.h"
#include "protocol/event.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/values.h"
#include "protocol/messages/writes.h"
#include "tests/sim/timeline.h"

namespace waggle::sim {

class SimClient {
 public:
  using Send = std::function<void(MessagePtr)>;
  using Done = std::function<void(const MutationResult& result)>;
  using Read = std::function<void(const RecordPtr& record)>;  // null: the key is absent
  using Claimed = std::function<void(const ClaimResult& result)>;
  using Uploaded = std::function<void(const Status& status)>;

  SimClient(Timeline& timeline, Prng& random, Send send, std::string name);

  // REQUIRES: idle().
  void write(std::vector<Entry> entries, Hlc hlc,
             std::function<void(const Mutation&)> about_to_send, Done done);
  void read(Key key, Read done);
  void claim(ClaimRequest request, Claimed done);
  void compact(Revision floor);
  void upload(Key key, std::uint64_t token, std::string bytes, Uploaded done);
  // What it asks next is asked in a new session. Once that is answered, no frame of before that
  // comes late or twice has an effect.
  void leave_session();
  void arrive(const Message& message);
  void give_up();

  [[nodiscard]] bool idle() const { return !busy_; }
  [[nodiscard]] const AgentId& agent() const { return agent_; }

 private:
  enum class Errand : std::uint8_t { kWrite, kRead, kClaim, kCompact, kUpload };

  void begin(Errand errand);
  void go_on();
  void schedule();
  void on_answer(const QueryResult& answer);
  void on_upload_answer(const Message& message);

  Timeline& timeline_;
  Prng& random_;
  Send send_;
  const AgentId agent_;
  Token token_{};

  bool busy_ = false;
  Errand errand_ = Errand::kWrite;
  std::uint64_t attempt_ = 0;
  SessionId session_;
  SessionId left_;  // a late welcome may name it still
  Epoch epoch_;
  std::optional<Mutation> mutation_;
  bool has_context_ = false;
  Revision floor_;
  Key key_;
  Read read_;
  ClaimRequest claim_;
  Claimed claimed_;
  UploadRequest upload_;  // with all the bytes of the value
  Uploaded uploaded_;
  RequestId request_;
  std::function<void(const Mutation&)> about_to_send_;
  Done done_;
};

}  // namespace waggle::sim
