#include "crdt/sequence/sequence_view.h"

#include <algorithm>

namespace waggle {

SequenceView::SequenceView(const Sequence::Author& author, const SequenceTree& tree,
                           const SpanDot& own)
    : author_(author), tree_(tree), own_(own) {
  everything_ = sees_all(tree.sum().newest);
  if (!everything_) count_all();
}

// ---- dots --------------------------------------------------------------------------------------

bool SequenceView::sees_of(std::uint32_t writer, std::uint64_t revision, std::uint64_t seq) {
  if (!author_.seen_dot) return false;
  if (writer >= asked_.size()) asked_.resize(tree_.writers().size());
  Asked& asked = asked_[writer];
  if (seq < asked.seen) return true;
  if (seq >= asked.unseen) return false;
  if (about_ != writer) {
    const SequenceWriter& who = tree_.writers()[writer];
    question_.writer = {who.agent, who.incarnation, {}};
    about_ = writer;
  }
  question_.revision = Revision(revision);
  question_.writer.seq = Seq(seq);
  const bool seen = author_.seen_dot(question_);
  if (seen)
    asked.seen = seq + 1;
  else
    asked.unseen = seq;
  return seen;
}

bool SequenceView::sees(const SpanDot& dot) {
  return everything_ || dot.revision <= author_.seen.value() || own(dot) ||
         sees_of(dot.writer, dot.revision, dot.seq);
}

bool SequenceView::sees_all(const NewestDots& dots) {
  if (dots.revision <= author_.seen.value()) return true;
  return dots.others <= author_.seen.value() && sees_of(dots.writer, dots.revision, dots.seq);
}

// ---- units -------------------------------------------------------------------------------------

bool SequenceView::visible(const SequenceSpan& span, std::uint32_t unit) {
  if (everything_) return !span.deleted;
  if (!sees(span.dot_of(unit))) return false;
  if (!span.deleted) return true;
  if (sees(span.deletion_of(unit))) return false;
  return !span.later ||
         std::ranges::none_of(*span.later, [this](const SpanDot& dot) { return sees(dot); });
}

SequenceView::Stretch SequenceView::stretch(const SequenceSpan& span, std::uint32_t from) {
  Stretch stretch{span.count - from, visible(span, from)};
  if (everything_ || stretch.units == 1 || (!span.rising && span.step == 0)) return stretch;
  if (span.newest() <= author_.seen.value()) return stretch;
  std::uint32_t end = span.count;
  // Of one writer's commits the author has seen those up to some one, so that one is searched for.
  const auto end_at_change = [&](const auto& dot_of) {
    const bool seen = sees(dot_of(from));
    for (std::uint32_t alike = from; end - alike > 1;) {
      const std::uint32_t middle = alike + (end - alike) / 2;
      (sees(dot_of(middle)) == seen ? alike : end) = middle;
    }
  };
  if (span.rising) end_at_change([&](std::uint32_t unit) { return span.dot_of(unit); });
  if (span.step != 0) {
    // Its own one is seen, whatever is of those before it: it is the newest, at one of the ends.
    if (own(span.deletion_of(from)))
      end = from + 1;
    else if (own(span.deletion_of(span.count - 1)))
      end = std::min(end, span.count - 1);
    end_at_change([&](std::uint32_t unit) { return span.deletion_of(unit); });
  }
  stretch.units = end - from;
  return stretch;
}

// ---- counts ------------------------------------------------------------------------------------

SequenceView::Count SequenceView::counted(const SequenceSlot<SequenceChunk>& chunk) {
  if (sees_all(chunk.sum.newest)) return {chunk.sum.visible, true};
  Count count;
  for (const SequenceSpan& span : chunk.node->spans) {
    if (!sees(span.dot)) continue;  // nor any later unit of it
    count.known = true;
    for (std::uint32_t unit = 0; unit < span.count;) {
      const Stretch next = stretch(span, unit);
      if (next.visible) count.visible += next.units;
      unit += next.units;
    }
  }
  return count;
}

void SequenceView::count(std::size_t group) {
  const auto& slot = tree_.root()[group];
  Group& counts = groups_[group];
  counts = {};
  if (sees_all(slot.sum.newest)) return;
  counts.chunks.reserve(SequenceTree::kGroupChunks);
  for (const auto& chunk : *slot.node) {
    const Count one = counted(chunk);
    counts.chunks.push_back(one);
    counts.all.visible += one.visible;
    counts.all.known = counts.all.known || one.known;
  }
}

void SequenceView::count_all() {
  groups_.resize(tree_.root().size());
  for (std::size_t group = 0; group < groups_.size(); ++group) count(group);
}

std::uint64_t SequenceView::visible() const {
  if (everything_) return tree_.sum().visible;
  std::uint64_t visible = 0;
  for (std::size_t group = 0; group < groups_.size(); ++group) visible += of(group).visible;
  return visible;
}

SequenceView::Count SequenceView::of(std::size_t group) const {
  if (everything_ || groups_[group].chunks.empty()) return {tree_.root()[group].sum.visible, true};
  return groups_[group].all;
}

SequenceView::Count SequenceView::of(std::size_t group, std::size_t chunk) const {
  if (everything_ || groups_[group].chunks.empty())
    return {(*tree_.root()[group].node)[chunk].sum.visible, true};
  return groups_[group].chunks[chunk];
}

// Chunks and groups are halved seldom enough to count what is around them again.
void SequenceView::follow(Place place) {
  if (everything_) return;
  if (groups_.size() != tree_.root().size()) return count_all();
  Group& group = groups_[place.group];
  if (group.chunks.empty()) return;
  const SequenceGroup& chunks = *tree_.root()[place.group].node;
  if (group.chunks.size() != chunks.size()) return count(place.group);
  Count& chunk = group.chunks[place.chunk];
  group.all.visible -= chunk.visible;
  chunk = counted(chunks[place.chunk]);
  group.all.visible += chunk.visible;
  group.all.known = group.all.known || chunk.known;
}

void SequenceView::removed(Place place, std::uint32_t units) {
  if (everything_ || groups_[place.group].chunks.empty()) return;
  groups_[place.group].all.visible -= units;
  groups_[place.group].chunks[place.chunk].visible -= units;
}

}  // namespace waggle
