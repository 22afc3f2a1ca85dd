#include "tests/sim/ledger.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace waggle::sim {

std::string id_of(const Mutation& mutation) {
  const Metadata& metadata = mutation.entries.front().metadata;
  const auto id = metadata.find(kIdName);
  return id == metadata.end() ? std::string() : id->second;
}

Deed& Ledger::write(const AgentId& agent, std::uint64_t life, RequestId request,
                    std::vector<Entry>& entries) {
  std::string id = fmt::format("{}-{:05}", agent.value(), deeds_.size() + 1);
  for (Entry& entry : entries) entry.metadata[kIdName] = id;
  Deed& deed = deeds_[id];
  deed.id = std::move(id);
  deed.agent = agent;
  deed.life = life;
  deed.request = request;
  deed.entries = entries;
  by_agent_[agent].push_back(&deed);
  return deed;
}

void Ledger::stored(const AgentId& agent, const Mutation& mutation) {
  const std::string id = id_of(mutation);
  if (id.empty()) {
    tree_writes_.insert({agent, mutation.incarnation, mutation.seq});
    return;
  }
  Deed* const deed = find(id);
  const Writer writer{agent, mutation.incarnation, mutation.seq};
  const bool is_new = by_writer_.insert_or_assign(writer, deed).second;
  if (mutation.resends) resent_.insert(writer);
  if (deed == nullptr || deed->repeated.contains(writer)) return;
  if (is_new && deed->mutation && std::holds_alternative<PatchOp>(deed->entries.front().op))
    deed->repeated.insert({agent, deed->mutation->incarnation, deed->mutation->seq});
  deed->earliest = deed->mutation ? std::min(deed->earliest, mutation.hlc) : mutation.hlc;
  deed->mutation = mutation;
}

void Ledger::sent(const Mutation& mutation) {
  Deed* const deed = find(id_of(mutation));
  if (deed == nullptr) return;
  deed->blind.clear();
  for (const Entry& entry : mutation.entries)
    if (entry.seen == kSeenEverything) deed->blind.insert(entry.key);
}

void Ledger::numbered(const Writer& writer, std::uint64_t life, RequestId request) {
  if (!writer.incarnation || by_writer_.contains(writer)) return;
  for (Deed* deed : by_agent_[writer.agent])
    if (deed->life == life && deed->request == request) by_writer_[writer] = deed;
}

Deed* Ledger::of(const Writer& writer) {
  const auto deed = by_writer_.find(writer);
  return deed == by_writer_.end() ? nullptr : deed->second;
}

Deed* Ledger::find(const std::string& id) {
  const auto deed = deeds_.find(id);
  return deed == deeds_.end() ? nullptr : &deed->second;
}

}  // namespace waggle::sim
