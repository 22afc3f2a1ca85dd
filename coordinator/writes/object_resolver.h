#pragma once

// Decides the writes of a keyspace whose objects have several keys (protocol/keys/keyspace.h).

#include "coordinator/admission/commit_gate.h"
#include "coordinator/state/sessions.h"
#include "resolver/apply.h"

namespace waggle::coord {

class ObjectResolver {
 public:
  virtual ~ObjectResolver() = default;

  [[nodiscard]] virtual bool resolves(const Key& key) const = 0;
  // Takes the place of judge() for such a key, and may supply a missing ancestor.
  [[nodiscard]] virtual Verdict judge(const Mutation& mutation, Standing standing,
                                      const Author& author, RecordPtr& ancestor) = 0;
  [[nodiscard]] virtual Outcome park_write(const Mutation& mutation, const Entry& entry,
                                           const Author& author, const Verdict& verdict,
                                           const Record* ancestor) = 0;
  // Called after each commit. Undoes or parks concurrent deletions that hide the write.
  virtual void review_deletions(const Entry& written, const Attempt& attempt, const Author& author,
                                Outcome& outcome) = 0;
  // True if the key's value only marks its object as deleted, and so is not worth handing back.
  [[nodiscard]] virtual bool marks_deletion(const Key& key) const = 0;

  // True if the agent has sent a short form of the entries.
  [[nodiscard]] virtual bool is_packed(const Mutation& mutation) const = 0;
  // Restores the entries. Fails with kStale if the agent must resend them whole.
  [[nodiscard]] virtual Result<Mutation> expand(const Session& session, const Mutation& packed) = 0;
};

}  // namespace waggle::coord
