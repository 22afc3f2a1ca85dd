#include "agent/writing/remote_context.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>

#include "resolver/patch_targets.h"

namespace waggle::agent_core {

Status set_remote_context(const RemoteCall& call, const SessionLink& link, const Outbox& outbox,
                          Mutation& mutation) {
  if (!call.bases.empty() && call.bases.size() != mutation.entries.size())
    return failed(Code::kRejected, R"("outbox": expected one base for each key)");
  Context& context = mutation.context = {link.epoch(), link.head(), outbox.all_own(), link.head()};
  for (Entry& entry : mutation.entries) {
    entry.base.online = !call.made_at;
    entry.seen = kSeenEverything;
    entry.saw_absent = grows(entry.op);
  }
  for (auto [entry, base] : std::views::zip(mutation.entries, call.bases)) {
    const Revision seen = link.shared_with(base.seen);
    const bool has_positions = is_edit(entry.op) && mutation.kind != MutationKind::kAppend;
    const bool conditional = std::holds_alternative<ExpectUnchanged>(entry.expect);
    if (seen < base.seen.revision && (has_positions || conditional) && !entry.base.given)
      return failed(Code::kConflict,
                    fmt::format("a restore has undone the value of '{}' that this write refers to; "
                                "read it and write again",
                                entry.key.value()));
    if (!base.unread || call.made_at) entry.seen = seen;
    entry.saw_absent =
        entry.base.given ? !*entry.base.given : base.absent || (base.unread && grows(entry.op));
    context.seen = std::min(context.seen, seen);
    if (entry.base.given) continue;
    BaseDetails::DocumentPart part;
    part.existed = base.document && !std::holds_alternative<PutOp>(entry.op) && grows(entry.op);
    if (base.document && is_patch_list(entry.op))
      part.targets = PatchTargets(entry.op, &*base.document).hashes();
    entry.base.describe({}, std::move(part), {base.counted && has_positions ? seen : Revision()});
  }
  return {};
}

}  // namespace waggle::agent_core
