#pragma once

// Turns the application's writes into mutations: it validates them, records what the writer had
// seen, and adds them to the outbox.

#include <cstdint>
#include <optional>
#include <vector>

#include "agent/claims/claim_client.h"
#include "agent/following/follower.h"
#include "agent/reading/received_versions.h"
#include "agent/rounds/standing_offers.h"
#include "agent/writing/first_context.h"
#include "agent/writing/outbox.h"
#include "agent/writing/submitter.h"
#include "agent/writing/write_start.h"

namespace waggle::agent_core {

struct WriteOptions {
  // The agent has computed the values from the view. Otherwise the application has chosen them.
  bool derived = false;
  std::optional<Basis> basis = {};            // replaces that of the first entry
  std::optional<Revision> seen_at_most = {};  // applies to every entry
  RecordPtr fetched = {};  // what it is derived from, if the replica does not hold the key
  MutationKind kind = MutationKind::kPlain;
  Intent intent = {};
  Remake remake = {};
  AppliedPatch applied = {};
};

class WriteClient final : public Component {
 public:
  WriteClient(Step& step, const SessionLink& link, Follower& follower, const View& view,
              ReceivedVersions& received, ClaimClient& claims, Outbox& outbox, Submitter& submitter,
              StandingOffers& offers)
      : step_(step),
        link_(link),
        follower_(follower),
        view_(view),
        received_(received),
        claims_(claims),
        outbox_(outbox),
        submitter_(submitter),
        offers_(offers),
        first_(step, follower) {
    submitter.connect(received);
    received.on_write_start = [this](WriteStart& start) { capture(start); };
  }

  // Reports a failure as CommandFailed.
  void write(const WriteCommand& command, const WriteOptions& options = {});
  [[nodiscard]] Status add(const WriteCommand& command, const WriteOptions& options);
  // Succeeds only if add() would accept all of these as derived writes.
  [[nodiscard]] Status check_all(const std::vector<std::vector<Entry>>& writes, FenceToken fence);

  // True if the application reads this key from the coordinator, and may write it like one it
  // holds.
  [[nodiscard]] bool is_remote(const Key& key) const {
    return step_.options().remote_application && !follower_.covers(key);
  }

  // True if this agent signs, and the key's policy may require that.
  [[nodiscard]] bool must_sign(const Key& key) const;

  // Lets the writes go whose earlier claim requests have been answered. False if there were none.
  bool release_writes();

  void start() override;
  void on_welcome(const Welcome& welcome) override;
  void on_epoch_changed(const std::vector<OwnThrough>& applied) override;
  void on_state_loaded() override;

 private:
  void capture(WriteStart& start);
  [[nodiscard]] Status check(const std::vector<Entry>& entries) const;
  [[nodiscard]] bool creates_blindly(const Entry& entry) const;
  [[nodiscard]] Result<FenceToken> fence_for(const std::vector<Entry>& entries,
                                             FenceToken given) const;
  [[nodiscard]] Status set_bases(Mutation& mutation, const WriteCommand& command,
                                 const WriteOptions& options);
  [[nodiscard]] Status check_unambiguous(const std::vector<Entry>& entries) const;
  void supersede_offers(Mutation& mutation, const WriteOptions& options);
  Pending& queue(Mutation mutation, const WriteCommand& command, const WriteOptions& options);
  [[nodiscard]] Status set_context(Mutation& mutation, const WriteOptions& options,
                                   const WriteStart* start);
  [[nodiscard]] Basis basis_of(const std::vector<Entry>& entries, const Entry& entry,
                               const WriteOptions& options, const WriteStart* start) const;
  [[nodiscard]] Basis captured_basis(const WriteStart& start, const std::vector<Entry>& entries,
                                     const Entry& entry) const;
  void describe_subject(Entry& entry, const Basis& basis, const WriteOptions& options) const;
  void observe_timestamp(const Key& key);
  [[nodiscard]] Status set_base(Entry& entry, const Basis& basis,
                                const WriteOptions& options) const;
  void note_write(const Pending& write, const RecordPtr& fetched);
  [[nodiscard]] Status apply_as_of(const Cursor& as_of, Mutation& mutation) const;
  void set_first_context(Mutation& mutation, const std::vector<OwnThrough>& earlier) const;

  Step& step_;
  const SessionLink& link_;
  Follower& follower_;
  const View& view_;
  ReceivedVersions& received_;
  ClaimClient& claims_;
  Outbox& outbox_;
  Submitter& submitter_;
  StandingOffers& offers_;
  FirstContext first_;
  bool any_awaits_claim_ = false;
  std::vector<std::string> signed_prefixes_{""};  // every key, until a welcome has named them
};

}  // namespace waggle::agent_core
