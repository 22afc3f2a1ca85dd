#pragma once

// Serves partial replicas: routes changes to their streams and answers their polls when the
// delivery options allow. A stream has one update in flight, so a slow reader builds no backlog.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "coordinator/delivery/delivery_scheduler.h"
#include "coordinator/delivery/prefix_index.h"
#include "coordinator/services/key_stream.h"
#include "coordinator/state/ledger.h"

namespace waggle::coord {

class SubscriptionService final : public SwarmService {
 public:
  SubscriptionService(StepContext& step, Ledger& ledger, const ReadFilter& filter,
                      const EphemeralKeys& ephemeral)
      : step_(step), ledger_(ledger), source_{ledger.state(), ephemeral, filter} {}

  // Returns the cost in bytes of opening a stream or repeating an update, for the rate limiter.
  [[nodiscard]] std::size_t on_poll(const Session& session, const SubscriptionPoll& poll);
  // Takes durable or ephemeral changes.
  void on_changes(const std::vector<Change>& changes);
  [[nodiscard]] bool serves(SessionId session) const { return readers_.contains(session); }

  void on_commit(const Commit& commit) override;
  void on_session_ended(const Session& ended, const Session* successor) override;
  void flush() override;
  [[nodiscard]] Instant next_wake() const override;

 private:
  using StreamId = std::uint64_t;

  struct Stream {
    KeyStream keys;
    DeliveryOptions options;
    std::size_t update_bytes;
    std::optional<SubscriptionPoll> poll{};     // not answered yet
    std::optional<SubscriptionUpdate> batch{};  // describes the batch being sent
    Instant changed_at = Instant::never();      // of the oldest change that is in no batch
    std::uint64_t sent = 0;
    MessagePtr unacknowledged{};
    std::size_t unacknowledged_bytes = 0;
  };

  struct Reader {
    SessionId session;
    PeerId peer;
    AgentId agent;
    std::uint64_t bytes_per_second;
    RequestId newest_poll{};
    std::vector<StreamId> open{};
    std::map<StreamId, Stream> streams{};
    // A batch is applied as a whole, so each stream has a single item: its next update.
    DeliveryScheduler<std::monostate> scheduler{};
    Instant wake_at = Instant::never();
  };

  std::size_t open_stream(Reader& reader, const Session& session, const SubscriptionPoll& poll);
  void close_unlisted_streams(Reader& reader);
  void note_change(const Reader& reader, Stream& stream);
  void serve(Reader& reader);
  std::size_t cut_batch(const Reader& reader, Stream& stream, RequestId poll);
  std::size_t send_update(Reader& reader, StreamId id);
  void set_wake(Reader& reader, Instant at);

  StepContext& step_;
  Ledger& ledger_;
  KeySource source_;
  std::map<SessionId, Reader> readers_;
  PrefixIndex<std::pair<SessionId, StreamId>> index_;
  std::set<SessionId> active_;  // to be served when the group ends
  std::set<std::pair<Instant, SessionId>> timers_;
};

}  // namespace waggle::coord
