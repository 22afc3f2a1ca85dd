// `waggle keys`: make keys, and say whose are let in. Works on files only; a running coordinator
// reloads them when they change.

#include "runtime/io/keys/keys.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string>

#include <fmt/format.h>

#include "cli/commands/commands.h"
#include "cli/process/output.h"
#include "gateway/http/auth/revocations.h"
#include "ops/input/durations.h"
#include "protocol/sessions/instance.h"
#include "runtime/io/keys/group_keys.h"
#include "runtime/io/keys/key_file.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kFingerprintDigits = 16;

// Typed as it is, or in a file.
Result<PublicKey> key_of(const std::string& given) {
  if (given.starts_with("wk1.")) return PublicKey::parse(given);
  return read_public_key(expand_home(given));
}

Json key_json(const AuthorizedKey& key) {
  Json out;
  out.set("key", key.key.text()).set("fingerprint", key.key.fingerprint());
  out.set("agent", key.agent.value());
  out.set("swarm", key.swarm.empty() ? Json() : Json(key.swarm.value()));
  if (!key.since.empty()) out.set("since", key.since);
  if (!key.comment.empty()) out.set("comment", key.comment);
  return out;
}

std::string where(const AuthorizedKey& key) {
  return key.swarm.empty() ? "every swarm" : fmt::format("swarm '{}'", key.swarm.value());
}

int done(bool printed) {
  return printed ? kExitDone : kExitFailure;
}

int authorize(const CommandLine& line, const std::string& file) {
  AuthorizedKey added;
  if (const Status shape = check_agent_id(line.keys.agent); !shape)
    return fail_usage("--id: " + shape.error().text, line.json);
  const Result<PublicKey> key = key_of(line.keys.key);
  if (!key) return fail(key.error(), line.json);
  added.key = *key;
  added.agent = AgentId(line.keys.agent);
  if (const Status own = check_not_instance(added.agent, "key"); !own)
    return fail(own.error(), line.json);
  if (line.swarm) added.swarm = SwarmId(*line.swarm);
  added.since = wall_text(SystemClock().now().wall_millis);
  added.comment = printable(line.keys.comment, 200);
  if (const Status written = authorize_key(file, added); !written)
    return fail(written.error(), line.json);
  if (line.json) return done(print_json(key_json(added).set("file", file)));
  say(fmt::format(
      "authorized key {} for agent '{}' in {}; a running coordinator applies this shortly",
      added.key.fingerprint(), added.agent.value(), where(added)));
  return kExitDone;
}

// Revokes an agent's HTTP tokens wherever none of its other keys admits it. Returns the agents.
Result<std::set<AgentId>> revoke_tokens(const std::string& file,
                                        const std::function<bool(const AuthorizedKey&)>& revoked,
                                        Status& skipped) {
  const Result<OpenFile> lock = lock_key_file(file);
  if (!lock) return std::unexpected(lock.error());
  const auto keys = read_authorized_keys(file, &skipped);
  if (!keys) return std::unexpected(keys.error());
  std::set<AgentId> agents;
  std::string lines;
  for (const AuthorizedKey& key : *keys) {
    if (!revoked(key)) continue;
    const auto remains = [&](const AuthorizedKey& other) {
      return other.agent == key.agent && !revoked(other);
    };
    const auto replaces = [&](const AuthorizedKey& other) {
      return remains(other) && (other.swarm.empty() || other.swarm == key.swarm);
    };
    if (std::ranges::any_of(*keys, replaces)) continue;
    agents.insert(key.agent);
    lines +=
        gateway::http::revocation_line(SystemClock().now().wall_millis, key.agent,
                                       std::ranges::any_of(*keys, remains) ? key.swarm : SwarmId());
  }
  if (agents.empty()) return agents;
  Result<KeyFileText> before = read_key_file(file);
  if (!before) return std::unexpected(before.error());
  if (!before->text.ends_with('\n')) before->text += '\n';
  if (const Status saved = replace_key_file(file, before->text + lines, before->mode); !saved)
    return std::unexpected(saved.error());
  return agents;
}

int revoke(const CommandLine& line, const std::string& file) {
  const std::string& given = line.keys.key;
  const bool fingerprint = given.size() == kFingerprintDigits &&
                           given.find_first_not_of("0123456789abcdef") == std::string::npos;
  PublicKey named;
  if (!given.empty() && !fingerprint) {
    Result<PublicKey> key = key_of(given);
    if (!key && key.error().code == Code::kNotFound)
      key.error().text += "; nothing was revoked. To revoke by agent, use --id";
    if (!key) return fail(key.error(), line.json);
    named = *key;
  }
  const auto selected = [&](const AuthorizedKey& key) {
    if (given.empty()) return key.agent.value() == line.keys.agent;
    return fingerprint ? key.key.fingerprint() == given : key.key == named;
  };
  // Tokens first, so that an interrupted command can be repeated.
  Status skipped;
  const Result<std::set<AgentId>> without_tokens = revoke_tokens(file, selected, skipped);
  if (!without_tokens) return fail(without_tokens.error(), line.json);
  const auto gone = revoke_keys(file, selected);
  if (!gone) return fail(gone.error(), line.json);
  if (gone->empty())
    return fail({Code::kNotFound, given.empty() ? fmt::format("no key of agent '{}' is in '{}'",
                                                              line.keys.agent, file)
                                                : fmt::format("that key is not in '{}'", file)},
                line.json);
  if (!skipped) say("the file still has an invalid line: " + skipped.error().text);
  for (const AuthorizedKey& key : *gone) {
    if (line.json) {
      if (!print_json(key_json(key).set("file", file))) return kExitFailure;
    } else {
      say(fmt::format(
          "revoked key {} of agent '{}'{}", key.key.fingerprint(), key.agent.value(),
          without_tokens->contains(key.agent) ? " and any HTTP tokens that it has" : ""));
    }
  }
  return kExitDone;
}

int list(const CommandLine& line, const std::string& file) {
  const auto keys = read_authorized_keys(file);
  if (!keys) return fail(keys.error(), line.json);
  if (line.json) {
    for (const AuthorizedKey& key : *keys)
      if (!print_json(key_json(key))) return kExitFailure;
    return kExitDone;
  }
  TableRows rows = {{"FINGERPRINT", "AGENT", "SWARM", "SINCE", "COMMENT"}};
  for (const AuthorizedKey& key : *keys)
    rows.push_back({key.key.fingerprint(), key.agent.value(),
                    key.swarm.empty() ? "all" : key.swarm.value(),
                    key.since.empty() ? "-" : key.since, printable(key.comment, 60)});
  return done(print(table(rows)));
}

int with_keys_file(const CommandLine& line, const Config& config,
                   int (*use)(const CommandLine&, const std::string& file)) {
  const std::string file = expand_home(config.authorized_keys_file());
  if (file.empty())
    return fail_usage(
        "no authorized keys file; use --authorized-keys FILE, or set coordinator.key in the "
        "configuration",
        line.json);
  return use(line, file);
}

}  // namespace

Status check_not_instance(const AgentId& agent, std::string_view credential) {
  const AgentId owner = owner_of_instance(agent);
  if (owner == agent) return {};
  return failed(Code::kRejected,
                fmt::format("'{}' denotes an instance of '{}', which uses that agent's {}; "
                            "choose a name that does not end in ~NUMBER",
                            agent.value(), owner.value(), credential));
}

int keys_new(const CommandLine& line, const Config& /*config*/) {
  const std::string path = expand_home(line.keys.key);
  const Result<SecretKeyPtr> key = new_key_file(path);
  if (!key) return fail(key.error(), line.json);
  const PublicKey& pub = (*key)->pub();
  if (!line.json) {
    say(fmt::format("created secret key '{}' and public key '{}.pub'; fingerprint {}", path, path,
                    pub.fingerprint()));
    return done(print_line(pub.text()));
  }
  Json out;
  out.set("file", path).set("public_file", path + ".pub").set("key", pub.text());
  return done(print_json(out.set("fingerprint", pub.fingerprint())));
}

int keys_group(const CommandLine& line, const Config& /*config*/) {
  const std::string path = expand_home(line.keys.key);
  const Result<GroupKeyPtr> key = new_group_key_file(path, line.keys.patterns);
  if (!key) return fail(key.error(), line.json);
  const std::string fingerprint = to_hex((*key)->sealing.fingerprint());
  if (!line.json) {
    say(
        fmt::format("created secret group key '{}'; copy it to the group's agents, but not to the "
                    "coordinator; fingerprint:",
                    path));
    return done(print_line(fingerprint));
  }
  const Json::Array patterns((*key)->patterns.begin(), (*key)->patterns.end());
  Json out;
  out.set("file", path).set("fingerprint", fingerprint);
  return done(print_json(out.set("for", patterns)));
}

int keys_show(const CommandLine& line, const Config& /*config*/) {
  const Result<PublicKey> key = read_public_key(expand_home(line.keys.key));
  if (!key) return fail(key.error(), line.json);
  if (!line.json) say("fingerprint " + key->fingerprint());
  const Json out = Json::object({{"key", key->text()}, {"fingerprint", key->fingerprint()}});
  return print_report(Report{out, key->text() + '\n'}, line.json);
}

int keys_authorize(const CommandLine& line, const Config& config) {
  return with_keys_file(line, config, authorize);
}

int keys_revoke(const CommandLine& line, const Config& config) {
  return with_keys_file(line, config, revoke);
}

int keys_list(const CommandLine& line, const Config& config) {
  return with_keys_file(line, config, list);
}

}  // namespace waggle::cli
