#pragma once

// Keeps the refused writes that no caller has received, and those that a restore has lost, in the
// data directory until they are dismissed or sent again. The agent may have the only copy of their
// values. Sending one again removes it in the batch that adds it to the outbox.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <vector>

#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "agent/writing/stored_write.h"
#include "agent/writing/submitter.h"
#include "protocol/calls/writes.h"

namespace waggle {
void layout(Fields& fields, KeptRefusal& write);
}  // namespace waggle

namespace waggle::agent_core {

// Adds what was written to the outcome of a refused write, unless its writer still has that.
void hand_back_if_needed(const Pending& write, WriteSettled& settled);

class RefusedWork final : public Service, private DeliveryFilter {
 public:
  RefusedWork(Step& step, const SessionLink& link, const Outbox& outbox, Submitter& submitter);

  // Oldest first.
  [[nodiscard]] std::vector<KeptRefusal> list() const;
  bool on_command(const Command& command) override;

  // REQUIRES: LostWrites has prepared it.
  void keep_lost(StoredWrite write);
  void resend_lost(const std::vector<ResendRange>& decisions);
  void purge(const Purges& purges) { lost_.purge(purges); }
  // Moves all bases to the current history, of which `shared` tells how much it has in common with
  // a cursor. Removes and returns the lost writes that it has after all.
  [[nodiscard]] std::vector<StoredWrite> change_history(
      const std::function<Revision(const Cursor&)>& shared);

 private:
  struct Recent {
    KeptRefusal shown;
    StoredWrite write;
    [[nodiscard]] std::size_t bytes() const;
  };

  bool filter(Delivery& delivery) override;
  [[nodiscard]] StoredWrite for_resending(const Pending& write, const Outcome& outcome) const;
  [[nodiscard]] std::uint64_t next_number();
  std::uint64_t keep(Recent refusal);
  void note_dropped();
  [[nodiscard]] KeptRefusal describe(std::uint64_t number) const;
  void remove(std::uint64_t number);
  [[nodiscard]] Result<std::vector<KeptRefusal>> run(const RefusedCommand& call);
  // Sends those of the table that can be sent, and adds them to `sent` if that is not null.
  void resend(WriteTable& table,
              const std::function<bool(std::uint64_t, const StoredWrite&)>& chosen,
              std::vector<KeptRefusal>* sent);

  Step& step_;
  const SessionLink& link_;
  const Outbox& outbox_;
  Submitter& submitter_;
  std::map<std::uint64_t, KeptRefusal> refusals_;
  std::size_t refusal_bytes_ = 0;
  WriteTable refused_writes_;  // of `refusals_`, unless an earlier release has stored them
  WriteTable lost_;
  std::deque<Recent> recent_;  // their callers may yet turn out to be gone
  std::size_t recent_bytes_ = 0;
  std::uint64_t last_number_ = 0;
};

}  // namespace waggle::agent_core
