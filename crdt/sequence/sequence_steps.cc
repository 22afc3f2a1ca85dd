#include "crdt/sequence/sequence_steps.h"

#include <algorithm>
#include <string_view>

#include "crdt/sequence/sequence.h"

namespace waggle {

TextSteps Sequence::steps_since(Revision since, Incarnation reader) const {
  using enum TextSteps::Kind;
  TextSteps out;
  const auto add = [&](TextSteps::Kind kind, std::uint64_t units, std::string_view text = {}) {
    if (out.steps.empty() || out.steps.back().kind != kind) out.steps.push_back({kind});
    out.steps.back().units += units;
    out.steps.back().text += text;
  };
  const auto is_old = [&](const SpanDot& dot) { return dot.revision <= since.value(); };
  const auto note_if_own = [&](const SpanDot& dot) {
    const bool own = !is_old(dot) && tree_.writers()[dot.writer].incarnation == reader;
    if (own) out.own_through = std::max(out.own_through, Seq(dot.seq));
    return own;
  };
  tree_.for_each([&](const SequenceSpan& span, std::string_view content) {
    if (span.newest() <= since.value()) return span.deleted ? void() : add(kKeep, span.count);
    bool erased_later = false;
    if (span.later)
      for (const SpanDot& dot : *span.later) erased_later |= note_if_own(dot);
    for (std::uint32_t i = 0; i < span.count; ++i) {
      const std::string_view character =
          content.substr(0, span.deleted ? 0 : prefix_bytes(content, 1, unit()));
      content.remove_prefix(character.size());
      const bool own = note_if_own(span.dot_of(i));
      const bool erased_by_reader =
          span.deleted && (note_if_own(span.deletion_of(i)) || erased_later);
      if (is_old(span.dot_of(i))) {
        if (!span.deleted || !is_old(span.deletion_of(i))) add(span.deleted ? kErase : kKeep, 1);
      } else if (own) {
        if (!erased_by_reader) add(span.deleted ? kOwnErased : kOwn, 1);
      } else if (!span.deleted) {
        add(kInsert, 1, character);
      }
    }
  });
  return out;
}

}  // namespace waggle
