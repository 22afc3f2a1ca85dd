// `waggle state reseal`: after a group key was replaced, writes what is sealed with the older one
// anew with the newer one. The coordinator has neither.
//
// Each key is read, opened, sealed and written on the condition that it still is what was read, so
// nothing that others write meanwhile is lost. What can't be opened is left as it is.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "cli/commands/commands.h"
#include "cli/commands/documents.h"
#include "cli/process/output.h"
#include "ops/json/record_json.h"
#include "ops/queries/records.h"
#include "protocol/values/sealed.h"
#include "runtime/io/keys/group_keys.h"

namespace waggle::cli {
namespace {

// A key that others write all the time is left to them: they write with the new group key.
constexpr int kAttemptsMax = 5;

class Reseal {
 public:
  Reseal(const CommandLine& line, const Config& config, GroupKeysPtr keys, RequestClient& client)
      : json_(line.json),
        glob_(line.arguments.has("glob") ? line.arguments.text("glob") : "*"),
        config_(config),
        swarm_(config.swarm),
        keys_(std::move(keys)),
        client_(client) {}

  // Errors: there was no answer; what was sealed until then stands.
  Status run() {
    if (Status found = find_conflicts(); !found) return found;
    Status going;
    const Status read =
        each_record(client_, glob_, client_options(config_), [&](const Change& change) {
          if (going) going = reseal(change, 1);
          if (going && queued_bytes_ >= limits::kGroupBytes) going = write_queued();
        });
    if (going && read) going = write_queued();
    return going ? read : going;
  }

  [[nodiscard]] int report() {
    const Result<bool> all = all_shown(client_, config_);
    if (!all) return fail(all.error(), json_);
    if (used_.empty() && left_count_ == 0)
      return fail({Code::kNotFound,
                   fmt::format("no value covered by a group key matches '{}' in swarm '{}'{}",
                               printable(glob_, 128), config_.swarm, *all ? "" : kHidden)},
                  json_);
    if (json_) {
      Json used;
      for (const auto& [fingerprint, count] : used_) used.set(to_hex(fingerprint), count);
      Json out;
      out.set("swarm", config_.swarm).set("resealed", resealed_).set("used", std::move(used));
      out.set("left", std::move(left_)).set("all_shown", *all);
      if (!print_json(out)) return kExitFailure;
    } else {
      std::string used;
      for (const auto& [fingerprint, count] : used_)
        used += fmt::format("{}key {} for {}", used.empty() ? "" : ", ", to_hex(fingerprint),
                            counted(count, "value"));
      say(fmt::format("{} resealed, {} skipped; swarm '{}' now uses {}{}",
                      counted(resealed_, "value"), left_count_, config_.swarm,
                      used.empty() ? "no key" : used, *all ? "" : kHidden));
    }
    return left_count_ == 0 && *all ? kExitDone : kExitFailure;
  }

  [[nodiscard]] std::uint64_t resealed() const { return resealed_; }

 private:
  struct Attempt {
    int number;
    std::optional<std::uint64_t> old_key;  // these two are fingerprints
    std::uint64_t new_key;
  };

  static constexpr const char* kHidden =
      "; the access rules hide keys from you, which may still need an older group key";

  // Sealing such a key would make the conflict speak of a version that is gone.
  Status find_conflicts() {
    return each_conflict(client_, glob_, config_.timeout_millis, [&](const ParkedConflict& one) {
      const GroupKey* with = keys_->sealing(one.key.value());
      const auto is_older = [&](const ConflictSide& side) {
        if (side.value && stub_of(&*side.value)) return true;  // its stub names no group key
        return side.value && side.value->content == ContentType::kSealed &&
               note_of(*side.value).fingerprint != with->sealing.fingerprint();
      };
      if (with == nullptr || std::ranges::none_of(one.sides, is_older)) return;
      if (in_conflict_.insert(one.key).second)
        leave(one.key, fmt::format("conflict {} is unresolved; resolve it, then reseal again",
                                   text_of(one.id)));
    });
  }

  Status reseal(const Change& read, int attempt) {
    if (!read.record || !read.record->live()) return {};
    const GroupKey* with = keys_->sealing(read.key.value());
    const auto* value = std::get_if<Register>(&*read.record->value);
    std::optional<std::uint64_t> sealed_with;
    if (value != nullptr && value->content == ContentType::kSealed)
      sealed_with = note_of(*value).fingerprint;
    if (const std::optional<Stub> stub = stub_of(value);
        stub && stub->content == ContentType::kSealed) {
      const Result<std::string> chunk = client_.fetcher(read.key, *stub, config_.timeout_millis)(0);
      if (!chunk) return to_status(chunk);
      // The first segment follows its length.
      sealed_with =
          note_of({ContentType::kSealed, chunk->substr(sizeof(std::uint64_t))}).fingerprint;
    }
    if (with == nullptr || sealed_with == with->sealing.fingerprint() ||
        in_conflict_.contains(read.key)) {
      if (sealed_with) ++used_[*sealed_with];
      return {};
    }
    const RecordPtr opened = keys_->open(swarm_, read.key, read.record);
    const Register& plain =
        std::get<Register>(*opened->value);  // or a note why it is not to be had
    std::string why = why_left(*read.record, plain);
    const Attempt made{attempt, sealed_with, with->sealing.fingerprint()};
    if (!why.empty()) return skip(read.key, made, why);
    const std::optional<Stub> large = stub_of(&plain);
    Result<Register> sealed =
        large ? reseal_large(read.key, *large) : with->sealing.seal(swarm_, read.key, plain);
    if (!sealed && sealed.error().code == Code::kTimeout) return to_status(sealed);
    if (!sealed && sealed.error().code == Code::kStale)
      return retry(read.key, made, sealed.error().text);
    if (!sealed) return skip(read.key, made, sealed.error().text);
    // An upload must not wait long for its write.
    queued_bytes_ += large ? limits::kGroupBytes : sealed->bytes.size();
    attempts_.insert_or_assign(read.key, made);
    queued_.push_back({read.key, ExpectVersion{read.record->version},
                       PutOp{sealed->content, std::move(sealed->bytes)}, read.record->metadata});
    return {};
  }

  Status write_queued() {
    Status going;
    while (going && !queued_.empty()) {
      queued_bytes_ = 0;
      std::vector<std::pair<Key, Outcome>> outcomes;
      going = client_.write_each(std::exchange(queued_, {}), config_.timeout_millis,
                                 [&](const Entry& entry, const Outcome& outcome) {
                                   outcomes.emplace_back(entry.key, outcome);
                                 });
      for (const auto& [key, outcome] : outcomes) {
        const Attempt made = attempts_.extract(key).mapped();
        if (exit_code(outcome.code) == 0) {
          ++resealed_;
          ++used_[made.new_key];
        } else if (going) {
          going = outcome.conflict == ConflictKind::kVersionMismatch
                      ? retry(key, made, outcome.text)
                      : skip(key, made, outcome.text);
        }
      }
    }
    return going;
  }

  // The key has changed since it was read.
  Status retry(const Key& key, const Attempt& made, const std::string& why) {
    if (made.number == kAttemptsMax) return skip(key, made, why);
    const Result<QueryResult> again = client_.query(GetQuery{{key}, {}}, config_.timeout_millis);
    if (!again || again->changes.empty()) return to_status(again);
    return reseal(again->changes.front(), made.number + 1);
  }

  Status skip(const Key& key, const Attempt& made, const std::string& why) {
    if (made.old_key) ++used_[*made.old_key];
    leave(key, why);
    return {};
  }

  // Empty: it can be sealed anew.
  [[nodiscard]] static std::string why_left(const Record& record, const Register& plain) {
    if (plain.content == ContentType::kSealed) return to_text(note_of(plain));
    if (record.ephemeral) return "it is ephemeral; its agent must write it again or let it expire";
    if (record.signature != nullptr)
      return fmt::format("{} signed it and must write it again", record.writer.agent.value());
    return {};
  }

  // Streams the value back to the coordinator, and returns its new stub.
  Result<Register> reseal_large(const Key& key, const Stub& stub) {
    const std::int64_t timeout = config_.timeout_millis;
    Result<ValueSource> plain =
        open_sealed(swarm_, *keys_, key, chunks_of(stub, client_.fetcher(key, stub, timeout)));
    if (!plain) return std::unexpected(std::move(plain.error()));
    return store_value(swarm_, keys_.get(), key, *std::move(plain), [&](ValueSource& chunks) {
      chunks.size = stub.size;
      return client_.upload(key, chunks, timeout);
    });
  }

  void leave(const Key& key, const std::string& why) {
    ++left_count_;
    Json one;
    one.set("key", key.value()).set("text", why);
    left_.push(std::move(one));
    if (!json_) say(fmt::format("skipped '{}': {}", printable(key.value(), 128), why));
  }

  const bool json_;
  const std::string glob_;
  const Config& config_;
  const SwarmId swarm_;
  const GroupKeysPtr keys_;
  RequestClient& client_;
  std::vector<Entry> queued_;
  std::size_t queued_bytes_ = 0;
  std::map<Key, Attempt> attempts_;  // of the queued writes
  std::set<Key> in_conflict_;
  std::uint64_t resealed_ = 0;
  std::map<std::uint64_t, std::uint64_t> used_;  // how many values have which key, when it is done
  std::uint64_t left_count_ = 0;
  Json left_{Json::Array{}};
};

}  // namespace

int reseal(const CommandLine& line, const Config& config) {
  const Result<GroupKeysPtr> keys = read_group_keys(config.group_keys);
  if (!keys) return fail(keys.error(), line.json);
  if (*keys == nullptr)
    return fail_usage(
        "no group keys given; use --group-key NEW --group-key OLD (the first matching key "
        "encrypts, and all decrypt)",
        line.json);
  Config unopened = config;
  unopened.group_keys.clear();
  const auto client = dial(unopened);
  if (!client) return fail(client.error(), line.json);
  (*client)->write_under(FenceToken(line.arguments.natural("token")));

  Reseal work(line, config, *keys, **client);
  if (const Status done = work.run(); !done)
    return fail(
        {done.error().code, fmt::format("{}; {} resealed so far; run the command again to continue",
                                        done.error().text, counted(work.resealed(), "value"))},
        line.json);
  return work.report();
}

}  // namespace waggle::cli
