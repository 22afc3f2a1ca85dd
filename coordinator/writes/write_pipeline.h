#pragma once

// Takes each submitted mutation through these stages, exactly once and in its writer's order:
//
//   1. Sequence  epoch, sequence number, disk space, clock drift, state size. A refusal here is
//                temporary and does not consume the sequence number, but see on_lack_of_room().
//   2. Guard     shape, WriteRules, then earlier refusals that the mutation may have counted on.
//   3. Apply     a clear, the handler of a reserved prefix, or KeyWriter. KeyWriter may ask for a
//                resend or find no room, which does not consume the sequence number either.
//   4. Reply     audit, redact, and store the outcome for retries.
//
// A mutation that needs a job, or must follow one that does, leaves stage 3 without any effect. It
// waits in WaitingWrites, and then starts again at stage 1.

#include <optional>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/rate_limiter.h"
#include "coordinator/admission/read_filter.h"
#include "coordinator/admission/write_rules.h"
#include "coordinator/offers/spent_offers.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/values/value_service.h"
#include "coordinator/writes/dry_run.h"
#include "coordinator/writes/key_writer.h"
#include "coordinator/writes/remote_outboxes.h"
#include "coordinator/writes/resend_guard.h"
#include "coordinator/writes/waiting_writes.h"
#include "protocol/writes/packed_mutations.h"

namespace waggle::coord {

class WritePipeline {
 public:
  WritePipeline(StepContext& step, Ledger& ledger, AccessControl& access, const ReadFilter& filter,
                const WriteRules& rules, KeyWriter& keys, DryRuns& dry_runs, WriteJobs& jobs,
                ValueService& values, SpentOffers& spent_offers, ResendGuard& resends,
                RemoteOutboxes& outboxes)
      : step_(step),
        ledger_(ledger),
        access_(access),
        filter_(filter),
        rules_(rules),
        keys_(keys),
        dry_runs_(dry_runs),
        jobs_(jobs),
        values_(values),
        spent_offers_(spent_offers),
        resends_(resends),
        outboxes_(outboxes),
        waiting_(step) {}

  void add_handler(KeyspaceHandler& handler) { handlers_.push_back(&handler); }
  // Takes a Submit. May close the session.
  void on_submit(Session& session, const MessagePtr& message, const Admitted& admitted);
  // Takes a StateResponse if earlier writes of its session wait, which its offers must not
  // overtake, or if a job has to validate one of them first.
  [[nodiscard]] bool holds_answer(const Session& session, const MessagePtr& message);
  // Continues the writes that waited for the job, and adds the answers behind them to `answers`.
  // Ignores a job of another swarm.
  void on_job_done(const JobPtr& job, std::vector<MessagePtr>& answers);
  [[nodiscard]] bool has_waiting() const { return !waiting_.empty(); }

 private:
  // What the mutations of one submit share.
  struct Submission {
    Session& session;
    const Submit& submit;
    const Admitted& admitted;
    std::vector<MutationResult>& results;
    std::size_t work_before = 0;
    std::uint64_t processed = 0;
    Seq confirmed = {};
  };

  // Processes a submit from the position in `write_`. Returns false if a mutation has to wait, and
  // `write_` then describes it.
  [[nodiscard]] bool run(Session& session, const Submit& submit, const Admitted& admitted);
  // Returns false if an offer waits for the job in `progress`. WriteJobs keeps the results.
  [[nodiscard]] bool validate_offers(const Message& answer, WriteJobs::Progress& progress);
  void resume(WaitingWrites::Waiter waiter, std::vector<MessagePtr>& answers);
  // Makes the mutation wait. Its writer gets the returned outcome only if there is no room.
  [[nodiscard]] Outcome hold(const Mutation& mutation);
  // Both return false if the rest of the submit is not to be processed.
  [[nodiscard]] bool begin(Submission& submission, Incarnation incarnation);
  [[nodiscard]] bool take(Submission& submission, const Mutation& mutation);
  // `checked`: the mutation has passed check_mutation().
  [[nodiscard]] Outcome process(const Session& session, const Mutation& mutation, Seq confirmed,
                                bool checked = false);
  [[nodiscard]] Outcome store_note(const Session& session, const Mutation& mutation,
                                   const std::string& text, Revision heard);
  [[nodiscard]] std::optional<Outcome> check_sequence(const Session& session,
                                                      const Mutation& mutation, Seq confirmed,
                                                      Revision heard);
  [[nodiscard]] Purpose purpose_of(const Session& session, const Mutation& mutation) const;
  [[nodiscard]] std::optional<Outcome> check_capacity(const Session& session,
                                                      const Mutation& mutation, Purpose purpose);
  void on_lack_of_room(const Session& session, const Mutation& mutation, Revision heard,
                       Outcome& outcome);
  [[nodiscard]] std::uint64_t bytes_to_detach(const Mutation& mutation) const;
  [[nodiscard]] std::optional<Outcome> check_swarm(const Session& session,
                                                   const Mutation& mutation);
  [[nodiscard]] std::optional<Outcome> check_purges(const Session& session,
                                                    const Mutation& mutation);
  [[nodiscard]] std::optional<Outcome> check_expiry(const Mutation& mutation);
  [[nodiscard]] std::optional<Outcome> check_earlier_refusals(const Session& session,
                                                              const Mutation& mutation,
                                                              Seq confirmed);
  [[nodiscard]] Outcome apply_to_keys(const Session& session, const Mutation& mutation,
                                      Author& author);
  [[nodiscard]] Outcome apply(const Session& session, const Mutation& mutation, Revision seen,
                              Seq confirmed, bool checked);

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  const ReadFilter& filter_;
  const WriteRules& rules_;
  KeyWriter& keys_;
  DryRuns& dry_runs_;
  WriteJobs& jobs_;
  ValueService& values_;
  SpentOffers& spent_offers_;
  ResendGuard& resends_;
  RemoteOutboxes& outboxes_;
  WaitingWrites waiting_;
  WaitingWrites::Write write_;  // the mutation that is being processed
  // The rest of a submit keeps its place, or writers of one key would alternate write by write.
  WaitingWrites::Ticket turn_ = WaitingWrites::kNoTicket;
  std::vector<KeyspaceHandler*> handlers_;
  MutationReader::Buffers buffers_;
  Author author_;                     // reused, like the buffers
  std::uint64_t committed_ = 0;       // in the current submit
  std::size_t long_notes_bytes_ = 0;  // stored in the period that ends at `long_notes_until_`
  Instant long_notes_until_{0};
};

}  // namespace waggle::coord
