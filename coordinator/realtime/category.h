#pragma once

// One category at the coordinator: admits updates, passes inputs to the authority, and sends
// frames. The state stays here even if an agent runs the step function, so it survives a change of
// authority. Instants here count from the coordinator's start.

#include <map>
#include <string>

#include "coordinator/admission/access_control.h"
#include "coordinator/realtime/job_queue.h"
#include "coordinator/realtime/peer_stream.h"
#include "features/claims/claims.h"
#include "features/realtime/store.h"

namespace waggle::realtime {

class Category {
 public:
  Category(std::string name, coord::StepContext& step, coord::AccessControl& access,
           const Claims& claims, std::uint64_t version);

  void on_packet(const Session& session, RequestId request, UpPacket packet, Instant now);
  // Sends what is due, and returns when to call it again.
  [[nodiscard]] Instant flush(Instant now, std::vector<Send>& out);
  void drop_ended_sessions();
  void clear(Instant now);
  [[nodiscard]] bool expired(Instant now) const;
  // True if it has no keys, conflicts or watchers, and nobody waits for a reply.
  [[nodiscard]] bool vacant(Instant now) const;
  // True if it has never accepted an update.
  [[nodiscard]] bool unused() const { return store_.unused() && jobs_.empty(); }
  [[nodiscard]] Instant last_packet() const { return last_packet_; }
  [[nodiscard]] std::uint64_t last_number() const { return store_.last_number(); }
  [[nodiscard]] const std::map<SessionId, PeerStream>& streams() const { return streams_; }

 private:
  [[nodiscard]] std::uint64_t tick() const { return tick_at({now_.millis}); }
  [[nodiscard]] const Session* find_host() const;
  void update_authority();
  void refuse_jobs(const std::string& why);

  void on_update(const Session& session, std::uint64_t sequence, Update update);
  void on_snapshot(PeerStream& stream, std::uint64_t sequence);
  [[nodiscard]] Status check_permission(const Session& session, const Update& update);
  [[nodiscard]] Status check_authority(const Update& update) const;
  void on_input(const Session& session, std::uint64_t sequence, Update update);
  void finish(const QueuedJob& queued, const StepResult& result);
  void answer(SessionId session, std::uint64_t sequence, const std::string& key, Answer answer);

  // UINT64_MAX if no frame is needed.
  [[nodiscard]] std::uint64_t next_frame_tick(bool with_repeats) const;
  [[nodiscard]] Instant next_frame() const;
  [[nodiscard]] Instant next_expiry() const;
  void queue_frames();

  const std::string name_;
  const std::string pattern_;
  coord::StepContext& step_;
  coord::AccessControl& access_;
  const Claims& claims_;

  Store store_;
  std::map<SessionId, PeerStream> streams_;
  Instant now_;
  Instant last_packet_;
  Instant wake_;

  SimulationPtr embedded_;  // set if the coordinator is the authority
  SessionId host_;          // set if an agent is
  std::string authority_;
  bool simulated_ = false;  // has had an authority, so players cannot set state
  Timing timing_;
  JobQueue jobs_;
};

}  // namespace waggle::realtime
