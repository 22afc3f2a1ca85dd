#pragma once

// Replays the queued writes of one key twice: as their writer believed them to apply, and as they
// apply without the refused ones.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "crdt/op.h"
#include "crdt/rules/author.h"
#include "crdt/sequence/alignment.h"
#include "protocol/values/record.h"

namespace waggle::agent_core {

// The length of the edit's text or list as the author sees it; 0 if that history is gone.
[[nodiscard]] std::uint64_t length_seen(const Record& record, const Op& edit, const Author& author);
// True if the author would see the same text or list at revision `later`.
[[nodiscard]] bool sees_same_units(const Record& record, const Op& edit, const Author& author,
                                   Revision later);

class KeyReplay {
 public:
  // `committed` is null if the key is absent.
  explicit KeyReplay(const RecordPtr& committed);

  // A write that did not commit.
  void refuse(const Op& op, const Author& author);
  // A write that stays in the queue, as it was `written` and as it is now.
  void apply(const Op& written, const Op& rebuilt, const Author& author);
  // Returns the edit with the positions that its units really have, or nothing if there are none.
  // The next call must be apply() or refuse() of the same write.
  [[nodiscard]] std::optional<Op> translate(const Op& op, const Author& author);
  // No further edit can be translated, because one before it could not be replayed.
  void lose_positions() { positions_lost_ = true; }

  // True if the refused writes made a difference to the register at this path.
  [[nodiscard]] bool register_differs(const std::vector<std::string>& path) const;
  [[nodiscard]] bool differs() const { return believed_.value != actual_.value; }
  // Null if the key is absent.
  [[nodiscard]] const Record* actual() const { return actual_.live() ? &actual_ : nullptr; }
  // The value that the later writes were made for.
  [[nodiscard]] const Record* believed() const { return believed_.live() ? &believed_ : nullptr; }

 private:
  using SequenceId = std::pair<std::vector<std::string>, ValueType>;

  void discard_alignments_unless_shared_by(const Author& author);
  [[nodiscard]] std::optional<Alignment> align(const SequenceId& id, const Author& author);

  Record believed_;
  Record actual_;
  std::uint32_t place_ = 0;  // of the next write; it names the units that the write inserts
  std::set<std::uint32_t> refused_places_;
  bool positions_lost_ = false;
  // They hold for authors that had seen exactly `aligned_at_` and the write of `last_writer_`.
  std::map<SequenceId, Alignment> alignments_;
  Revision aligned_at_;
  Writer last_writer_;
  std::size_t units_aligned_ = 0;
};

}  // namespace waggle::agent_core
