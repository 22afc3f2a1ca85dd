#pragma once

// Receives uploads, authorizes fetches, and releases the detached values that nothing refers to any
// more. The store deletes a released value once its history has expired.
//
// An upload is stored as it arrives, so it survives a restart. It ends when a record or a parked
// conflict takes it over, or when it has been idle for an hour.

#include <cstdint>
#include <map>
#include <optional>
#include <ranges>
#include <tuple>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/admission/commit_gate.h"
#include "coordinator/admission/read_filter.h"
#include "coordinator/services/conflict_inbox.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "protocol/messages/values.h"
#include "protocol/values/content_check.h"

namespace waggle::coord {

// True if the write is only postponed until its agent has uploaded a value.
[[nodiscard]] bool asks_for_upload(const Outcome& outcome);

class ValueService final : public SwarmService {
 public:
  ValueService(StepContext& step, Ledger& ledger, AccessControl& access, const ReadFilter& filter,
               const CommitGate& gate, const ConflictInbox& conflicts)
      : step_(step),
        ledger_(ledger),
        access_(access),
        filter_(filter),
        gate_(gate),
        conflicts_(conflicts) {}

  void on_upload(const Session& session, const UploadRequest& request);
  // Returns an estimate of the answer's size.
  [[nodiscard]] std::size_t on_request(const Session& session, ValueRequest request);
  // Gives each stub that the mutation puts the id of its bytes. Returns an outcome if some have not
  // arrived.
  [[nodiscard]] std::optional<Outcome> bind(const Session& session, Mutation& mutation);
  // Forgets the key's uploads, whose bytes the store erases with its history.
  void on_purged(const Key& key);

  // What counts against limits.detached_bytes_max.
  [[nodiscard]] std::uint64_t bytes() const {
    return ledger_.state().detached_bytes() + conflicts_.detached_bytes() + uploaded_;
  }
  // The size of the key's value if that is detached, or else 0.
  [[nodiscard]] std::uint64_t bytes_of(const Key& key) const;
  // Discards unreserved uploads until that many more detached bytes fit. Says why if they do not.
  [[nodiscard]] Violation make_room(std::uint64_t more, std::uint64_t margin = 0);
  // Call it before the ledger finishes the group.
  void release_unused();

  void restore() override;
  void sweep() override;
  void on_clear() override;

 private:
  // The key, the agent that proved its identity if keys are used, and the sender's token.
  struct UploadName {
    Key key;
    AgentId uploader;
    std::uint64_t token = 0;

    friend auto operator<=>(const UploadName&, const UploadName&) = default;
    friend void layout(Fields& fields, UploadName& name) {
      fields.string(name.key);
      fields.string(name.uploader);
      fields.fixed(name.token);
    }
  };
  struct Upload {
    Stub received;
    // In wall time. Each chunk extends it, and a put of the stub ends it, even if it is refused.
    std::int64_t reserved_until = 0;
    ContentCheck check = ContentCheck();
    std::optional<Purpose> purpose{};  // found when the upload starts or resumes
  };
  using Uploads = std::map<UploadName, Upload>;
  using UploadRange = std::ranges::subrange<Uploads::iterator>;

  [[nodiscard]] std::uint64_t quota() const { return step_.options().detached_quota(); }
  [[nodiscard]] Purpose purpose_of(const Session& session) const;
  // By how much the upload of a value of that size may exceed the quota.
  [[nodiscard]] std::uint64_t margin_for(Purpose purpose, const Key& key, std::uint64_t size) const;
  [[nodiscard]] std::optional<Outcome> admit(Purpose purpose, const Key& key, std::uint64_t size);
  [[nodiscard]] Status check_upload(const Session& session, const UploadRequest& request) const;
  // Fails unless the rest of a value fits in the quota and on the disk. `total` is 0 if unknown.
  [[nodiscard]] Status check_room(Purpose purpose, const Key& key, std::uint64_t arrived,
                                  std::uint64_t total);
  [[nodiscard]] Result<Stub> append(const Session& session, const UploadName& name,
                                    const UploadRequest& request);
  [[nodiscard]] UploadRange uploads_of(const Session& session, const Key& key);
  // The answer to a put whose value is still queued at its agent.
  [[nodiscard]] Outcome await_upload(const Session& session, const Key& key, const Stub& stub);
  // The id under which the store has the stub's bytes for this session.
  [[nodiscard]] std::optional<std::uint64_t> find_id(const Session& session, const Key& key,
                                                     const Stub& stub);
  // True if the key's record or parked conflict refers to the value.
  [[nodiscard]] bool is_used(const Key& key, std::uint64_t id) const;
  void store(const UploadName& name, const Upload& upload);
  Uploads::iterator forget(Uploads::iterator upload);
  Uploads::iterator abandon(Uploads::iterator upload);

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  const ReadFilter& filter_;
  const CommitGate& gate_;
  const ConflictInbox& conflicts_;
  Uploads uploads_;
  std::uint64_t uploaded_ = 0;  // their bytes
  bool bound_ = false;          // in this group, so an upload may have been taken over
};

}  // namespace waggle::coord
