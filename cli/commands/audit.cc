// `waggle audit verify`: whether the registers of a swarm are what their writers signed, judged
// with the public keys at hand and not by the coordinator's word.

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/commands/documents.h"
#include "cli/process/output.h"
#include "consensus/proposal.h"
#include "ops/json/record_json.h"
#include "ops/queries/records.h"
#include "protocol/sessions/actor.h"
#include "protocol/writes/signature.h"
#include "runtime/io/keys/keys.h"

namespace waggle::cli {
namespace {

enum class Verdict { kSigned, kUnsigned, kForged, kNoKey };
constexpr std::array<const char*, 4> kWords = {"signed", "unsigned", "forged", "no_key"};

struct Judgement {
  Verdict verdict = Verdict::kUnsigned;
  std::string key{};      // fingerprint of the one that signed
  bool doubtful = false;  // unsigned, though its writer has a key and signs what it puts
};

bool speaks_for(const AuthorizedKey& key, const AgentId& agent, const SwarmId& swarm) {
  return key.agent == owner_of_instance(agent) && (key.swarm.empty() || key.swarm == swarm);
}

Judgement judge(const std::vector<AuthorizedKey>& keys, const SwarmId& swarm,
                const Change& change) {
  const Record& record = *change.record;
  bool known = false;
  for (const AuthorizedKey& one : keys) {
    if (!speaks_for(one, record.writer.agent, swarm)) continue;
    known = true;
    if (record.signature != nullptr && verifies(one.key.signing, swarm, change.key, record))
      return {Verdict::kSigned, one.key.fingerprint()};
  }
  const bool signs = known && !has_client_tag(record.writer.incarnation);
  if (record.signature == nullptr) return {.doubtful = signs && register_of(&record)};
  return {known ? Verdict::kForged : Verdict::kNoKey, {}};
}

// The votes that a proposal was decided by, which stand in its record.
std::vector<std::pair<AgentId, Judgement>> judge_votes(const std::vector<AuthorizedKey>& keys,
                                                       const SwarmId& swarm, const Change& change) {
  std::vector<std::pair<AgentId, Judgement>> judged;
  const std::optional<Register> document = register_of(change.record.get());
  if (!document || !change.key.value().starts_with(kProposalKeys)) return judged;
  const std::string_view id = std::string_view(change.key.value()).substr(kProposalKeys.size());
  const Result<Proposal> proposal = recover_proposal(id, document->bytes);
  if (!proposal) return judged;
  for (const auto& [voter, vote] : proposal->signed_votes) {
    Judgement& judgement = judged.emplace_back(voter, Judgement{Verdict::kNoKey, {}}).second;
    for (const AuthorizedKey& one : keys) {
      if (!speaks_for(one, voter, swarm)) continue;
      judgement.verdict = Verdict::kForged;
      if (!verifies(one.key.signing, swarm, id, document->bytes, voter, vote)) continue;
      judgement = {Verdict::kSigned, one.key.fingerprint()};
      break;
    }
  }
  return judged;
}

Json judgement_json(const Key& key, Revision version, const AgentId& writer,
                    const Judgement& judgement) {
  Json out;
  out.set("key", key.value()).set("version", version.value());
  out.set("writer", writer.value());
  out.set("verdict", kWords[static_cast<std::size_t>(judgement.verdict)]);
  if (!judgement.key.empty()) out.set("signed_by", judgement.key);
  return out;
}

}  // namespace

int audit(const CommandLine& line, const Config& config) {
  const std::string file = expand_home(config.authorized_keys_file());
  if (file.empty())
    return fail_usage("no public keys to verify with; use --authorized-keys FILE", line.json);
  const auto keys = read_authorized_keys(file);
  if (!keys) return fail(keys.error(), line.json);
  // What was signed is what is stored: sealed values are judged as they are.
  Config unopened = config;
  unopened.group_keys.clear();
  const auto client = dial(unopened);
  if (!client) return fail(client.error(), line.json);

  std::array<std::uint64_t, 4> counts{};
  std::vector<std::vector<std::string>> rows = {{"KEY", "VERSION", "WRITER", "VERDICT"}};
  bool printed = true;
  const SwarmId swarm(config.swarm);
  const auto note = [&](const Key& key, Revision version, const AgentId& writer,
                        const Judgement& judgement) {
    const char* const word = kWords[static_cast<std::size_t>(judgement.verdict)];
    ++counts[static_cast<std::size_t>(judgement.verdict)];
    if (line.json) {
      printed = printed && print_json(judgement_json(key, version, writer, judgement));
    } else if (judgement.verdict != Verdict::kUnsigned || judgement.doubtful || line.audit.strict) {
      rows.push_back({printable(key.value(), 64), std::to_string(version.value()),
                      writer_word(writer),
                      judgement.key.empty() ? word : fmt::format("signed by {}", judgement.key)});
    }
  };
  const Status read = each_record(
      **client, line.audit.glob.empty() ? "*" : line.audit.glob, client_options(config),
      [&](const Change& change) {
        const Revision version = change.record->version;
        note(change.key, version, change.record->writer.agent, judge(*keys, swarm, change));
        for (const auto& [voter, judgement] : judge_votes(*keys, swarm, change))
          note(change.key, version, voter, judgement);
      });
  if (!read) return fail(read.error(), line.json);
  if (std::ranges::all_of(counts, [](std::uint64_t count) { return count == 0; })) {
    const Result<bool> all = all_shown(**client, config);
    if (!all) return fail(all.error(), line.json);
    return fail({Code::kNotFound,
                 fmt::format("no readable key matches '{}' in swarm '{}', so nothing was checked{}",
                             printable(line.audit.glob.empty() ? "*" : line.audit.glob, 128),
                             config.swarm, *all ? "" : "; the access rules hide keys from you")},
                line.json);
  }
  if (rows.size() > 1) printed = print(table(rows));
  if (!printed) return kExitFailure;
  const auto count = [&](Verdict verdict) { return counts[static_cast<std::size_t>(verdict)]; };
  const std::string sum =
      fmt::format("{} signed, {} unsigned, {} forged, {} by agents without a key in '{}'",
                  count(Verdict::kSigned), count(Verdict::kUnsigned), count(Verdict::kForged),
                  count(Verdict::kNoKey), file);
  const bool sound = count(Verdict::kForged) == 0 && count(Verdict::kNoKey) == 0 &&
                     (!line.audit.strict || count(Verdict::kUnsigned) == 0);
  if (!sound) return fail({Code::kCorrupt, sum}, line.json);
  if (count(Verdict::kSigned) == 0)
    return fail({Code::kCorrupt, "nothing was verified, because no value is signed: " + sum},
                line.json);
  if (!line.json) say(sum);
  return kExitDone;
}

}  // namespace waggle::cli
