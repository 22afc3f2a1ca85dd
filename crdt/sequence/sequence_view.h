#pragma once

// What the author of an edit sees of a Sequence. Inner header of crdt/sequence/sequence.h.
//
// An operation has thousands of edits that all speak of one view, so what it takes to find a place
// in it is told once: how much of each chunk is seen. Where the author has seen everything, the
// sums of the tree are that.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "crdt/sequence/sequence.h"

namespace waggle {

class SequenceView {
 public:
  using Place = SequenceTree::Place;

  // The author and the tree outlive the view. The tree may change meanwhile by the edit alone, and
  // whoever changes it says so: follow(), removed(). Of `own`, the dot of the edit, the writer is
  // not asked for.
  SequenceView(const Sequence::Author& author, const SequenceTree& tree, const SpanDot& own);

  [[nodiscard]] bool own(const SpanDot& dot) const {
    return dot.revision == own_.revision && dot.index == own_.index;
  }
  [[nodiscard]] bool sees(const SpanDot& dot);
  [[nodiscard]] bool sees_all(const NewestDots& dots);
  [[nodiscard]] bool appends() const { return author_.appends; }

  // The next units of a span, from one on, that are all visible to the author or all not; what
  // follows may be the same.
  struct Stretch {
    std::uint32_t units = 0;
    bool visible = false;
  };
  [[nodiscard]] Stretch stretch(const SequenceSpan& span, std::uint32_t from);

  struct Count {
    std::uint64_t visible = 0;  // units
    bool known = false;         // whether the author has seen any of its units come, deleted or not
  };
  [[nodiscard]] std::uint64_t visible() const;  // units of all
  [[nodiscard]] Count of(std::size_t group) const;
  [[nodiscard]] Count of(std::size_t group, std::size_t chunk) const;

  // A span was split or inserted, and this is the place behind it.
  void follow(Place place);
  // So many visible units of the span that is at() the place were deleted.
  void removed(Place place, std::uint32_t units);

 private:
  [[nodiscard]] bool visible(const SequenceSpan& span, std::uint32_t unit);
  // Of a dot beyond author_.seen that is not own().
  [[nodiscard]] bool sees_of(std::uint32_t writer, std::uint64_t revision, std::uint64_t seq);
  void count_all();
  void count(std::size_t group);
  [[nodiscard]] Count counted(const SequenceSlot<SequenceChunk>& chunk);

  // Of one writer: the author has seen what is below `seen`, and nothing from `unseen` on.
  struct Asked {
    std::uint64_t seen = 0;
    std::uint64_t unseen = UINT64_MAX;
  };
  struct Group {
    Count all;
    std::vector<Count> chunks;  // none: the author had seen everything there, as the sums say it
  };

  const Sequence::Author& author_;
  const SequenceTree& tree_;
  const SpanDot own_;
  bool everything_ = false;
  std::vector<Asked> asked_;  // by writer
  Dot question_;              // whose writer is kept, most are about the same one
  std::uint32_t about_ = UINT32_MAX;
  std::vector<Group> groups_;  // none: it sees everything
};

}  // namespace waggle
