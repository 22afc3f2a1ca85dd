#pragma once

// Follows the whole swarm. It applies broadcast updates, and fills gaps with a pull: a delta or a
// snapshot whose chunks are staged and then applied together.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "agent/following/follower.h"

namespace waggle::agent_core {

class FullFollower : public Follower {
 public:
  FullFollower(const Parts& parts, const HeldState& stored);

  [[nodiscard]] std::optional<Revision> cursor_of(const Key& key) const override;
  [[nodiscard]] Status check_held(const Key& key) const override;
  [[nodiscard]] bool incomplete() const override { return held_scope_ != 0; }
  [[nodiscard]] bool is_current(Revision head) const override;
  [[nodiscard]] bool caught_up() const override;
  [[nodiscard]] Revision stored_revision() const override { return replica_.cursor().revision; }
  bool await_revision(const Key& key, Revision revision) override;
  void reach(Revision revision, std::size_t changes) override;
  [[nodiscard]] Result<std::optional<Revision>> await_read(const ReadCommand& read,
                                                           RequestId begun) override;

  [[nodiscard]] AnswerKind compare(const StateRequest& request,
                                   const AskedKey& asked) const override;
  [[nodiscard]] AnswerKind compare_all(const StateRequest& request) const override;
  void repair() override;
  void catch_up_to(Revision head) override;

  void begin_session(bool current) override;
  void handle_update(const MessagePtr& message) override;
  using Follower::handle;
  void handle(const DeltaChunk& chunk) override;
  void verify(Revision head, const Hash128& digest) override;

  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void on_session_lost() override;
  void on_rate_limited(RequestId request, Instant retry_at) override;

 protected:
  [[nodiscard]] bool holds_all_at(Revision revision) const override {
    return !incomplete() && replica_.cursor().revision >= revision;
  }
  void on_catch_up_requested() override;
  void drop_unfinished() override { interrupted_.reset(); }
  [[nodiscard]] std::optional<Progress> progress() const override;
  [[nodiscard]] bool pulling() const { return pull_.has_value(); }
  [[nodiscard]] std::uint64_t chunks_pulled() const { return pull_ ? pull_->chunks : 0; }
  // Fetches a delta, or a snapshot if one is requested or needed.
  void begin_pull(bool snapshot = false);

 private:
  struct Pull {
    RequestId request;  // changes with each chunk
    bool snapshot = false;
    bool accepts_deltas = true;  // values may arrive as differences from the held ones
    Cursor from;
    Revision since;
    Revision base;
    Revision awaited;  // when it began
    std::map<Key, RecordPtr> staged;
    std::uint64_t changes = 0;
    std::uint64_t bytes = 0;
    std::uint64_t bytes_expected = 0;
    std::uint64_t measure_at = 0;  // in `bytes`
    std::uint64_t chunks = 0;
    Instant asked;  // when the current chunk was first requested
    Instant resend_at;
    std::int64_t resend_millis = 1'000;
    bool reported_behind = false;
  };

  // False if a pull is needed first.
  bool apply_update(const StateUpdate& update);
  void buffer(const MessagePtr& message);
  void apply_buffered();
  void schedule_pull();
  void request_chunk();
  // False if a difference does not fit its base.
  bool stage(const DeltaChunk& chunk);
  void on_missing_base(const Error& error);
  [[nodiscard]] RecordPtr staged_or_held(const Key& key) const;
  void complete_pull(const DeltaChunk& chunk);
  [[nodiscard]] std::vector<Change> snapshot_changes(const Pull& pull, Revision at) const;
  void apply(const Change& change);
  void store_cursor(const Cursor& cursor, bool wiped);
  void publish(StateChanged change, std::vector<WriteOverruled> overruled);
  [[nodiscard]] bool settled() const { return same_epoch() && !pull_ && !incomplete(); }
  [[nodiscard]] bool holds_every_key() const;

  std::uint64_t held_scope_;  // see ReplicaCursorRow::scope
  std::optional<Pull> pull_;
  std::optional<Pull> interrupted_;  // by the loss of its session
  Instant pull_at_ = Instant::never();
  Revision awaited_;                  // see reach()
  bool needs_whole_records_ = false;  // in the next pull
  bool needs_snapshot_ = false;
  std::deque<MessagePtr> buffered_;  // updates that cannot be applied yet
  std::size_t buffered_bytes_ = 0;
};

}  // namespace waggle::agent_core
