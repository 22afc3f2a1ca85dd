// Checks the reads of all workloads against the replies that preceded them, and follows some of
// those replies with a read of a key that has just changed.

#include <algorithm>
#include <map>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "protocol/calls/rounds.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/apps/numbers.h"

namespace waggle::sim {
namespace {

class CausalReader final : public Application {
 public:
  using Application::Application;

  void on_commit(const Batch& batch) override {
    for (const Row& row : batch.rows) {
      const auto* record = std::get_if<RecordRow>(&row);
      if (record == nullptr) continue;
      if (const std::optional<Claim> claim = claim_of(record->key, *record->record))
        granted_at_.try_emplace(claim->token, record->record->version);
      if (!record->key.value().starts_with('~') && !is_hidden(record->key))
        changed_.emplace(record->record->version, record->key);
    }
  }

  // Replies to earlier requests may name revisions of the discarded history.
  void on_restore() override {
    for (Reader& reader : readers_) reader = {reader.last_request, reader.last_request, {}, {}};
    granted_at_.clear();
    changed_.clear();
  }

  void on_command(const AgentSeen& agent, const Command& command) override {
    Reader& reader = readers_[agent.index];
    if (const auto* read = get_if<ReadCommand>(&command))
      reader.reads.emplace(read->request, reader.floor);
    // A cancellation has the number of an earlier request.
    reader.last_request = std::max(reader.last_request, request_of(command));
  }

 private:
  struct Reader {
    RequestId last_request;
    RequestId last_before_restore;
    Revision floor;                       // the newest revision that a reply has named
    std::map<RequestId, Revision> reads;  // the floor when each was issued

    [[nodiscard]] bool is_recent(RequestId request) const { return request > last_before_restore; }
  };

  void start(std::size_t n) override { readers_[n] = {}; }

  void observe(std::size_t n, const Delivery& delivery) override {
    Reader& reader = readers_[n];
    if (const auto* done = get_if<ReadDone>(&delivery)) {
      if (const auto read = reader.reads.extract(done->request)) check(n, *done, read.mapped());
      return;
    }
    const Revision named = revision_named(reader, delivery);
    if (named <= reader.floor) return;
    reader.floor = named;
    if (!faults_over() && random_.chance(1, 2)) later(n, 0, [this, n] { read_changed_key(n); });
  }

  // Returns 0 unless the delivery is a grant, a round report or a refusal.
  [[nodiscard]] Revision revision_named(const Reader& reader, const Delivery& delivery) const {
    if (const auto* done = get_if<ClaimDone>(&delivery)) {
      const bool granted = done->verb == ClaimVerb::kTake && done->result.code == Code::kCommitted;
      // A recent request can get a task that was prefetched before the restore.
      if (granted && reader.is_recent(done->request) && granted_at_.contains(done->result.token))
        return done->result.revision;
    } else if (const auto* gained = get_if<ClaimGained>(&delivery)) {
      if (const auto at = granted_at_.find(gained->token); at != granted_at_.end())
        return at->second;
    } else if (const auto* round = get_if<SyncDone>(&delivery)) {
      if (reader.is_recent(round->request)) return round->report.head;
    } else if (const auto* settled = get_if<WriteSettled>(&delivery)) {
      const bool refused = settled->outcome.final() && settled->outcome.code != Code::kCommitted;
      if (refused && reader.is_recent(settled->request)) return settled->outcome.revision;
    }
    return {};
  }

  void read_changed_key(std::size_t n) {
    const auto after = changed_.upper_bound(readers_[n].floor);
    if (after != changed_.begin()) ask(n, read_key(std::prev(after)->second));
  }

  void check(std::size_t n, const ReadDone& done, Revision floor) {
    if (!floor) return;
    truth_.story.count("reads after a reply");
    const bool same_epoch = done.at.epoch == truth_.history->epoch();
    if (same_epoch && done.at.revision >= floor) return;
    for (const Change& change : done.changes) {
      const RecordPtr expected = committed_at(change.key, floor);
      const Revision due = expected ? expected->version : Revision();
      const Revision shown = change.record ? change.record->version : Revision();
      // A partial replica may hold some keys of a read at a later revision than `at`.
      const bool newer = same_epoch && shown > floor;
      if (shown == due || newer || (change.record && change.record->ephemeral)) continue;
      truth_.found("causal", fmt::format("{} read version {} of {} after a reply at revision {}; "
                                         "expected version {}",
                                         name(n), shown.value(), change.key.value(), floor.value(),
                                         due.value()));
      return;
    }
  }

  std::vector<Reader> readers_ = std::vector<Reader>(plan_.agents);
  std::map<FenceToken, Revision> granted_at_;
  std::map<Revision, Key> changed_;  // one ordinary key of each commit
};

}  // namespace

std::unique_ptr<Checker> make_causal_reader(World& world) {
  return std::make_unique<CausalReader>(world);
}

}  // namespace waggle::sim
