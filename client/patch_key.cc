#include "client/patch_key.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "runtime/io/polling/fiber.h"
#include "runtime/io/random.h"

namespace waggle {
namespace {

constexpr std::uint64_t kUpdateBackoffMillisMax = 256;

bool rewrites_current_value(const std::vector<Entry>& entries, const Record* record) {
  const auto* put = std::get_if<PutOp>(&entries.front().op);
  return entries.size() == 1 && entries.front().metadata.empty() && put != nullptr &&
         register_of(record) == Register{put->content, put->bytes};
}

}  // namespace

Result<KeyRead> read_key(RequestClient& client, const Key& key, std::int64_t timeout_millis) {
  const auto found = client.query(GetQuery{{key}, {}}, timeout_millis);
  if (!found && found.error().code == Code::kNotFound) return KeyRead{};
  if (!found) return std::unexpected(found.error());
  KeyRead read{nullptr, found->at};
  for (const Change& change : found->changes)
    if (change.record && change.record->live()) read.record = change.record;
  return read;
}

Result<Outcome> update_key(RequestClient& client, const Key& key, const MakeEntries& make,
                           std::int64_t timeout_millis, bool appends) {
  using std::chrono::milliseconds;
  const auto deadline = std::chrono::steady_clock::now() + milliseconds(timeout_millis);
  for (std::uint64_t backoff = 2;; backoff = std::min(2 * backoff, kUpdateBackoffMillisMax)) {
    const Result<KeyRead> read = read_key(client, key, timeout_millis);
    if (!read) return std::unexpected(read.error());
    Result<std::vector<Entry>> entries = make(read->record.get());
    if (!entries) return std::unexpected(std::move(entries.error()));
    for (Entry& entry : *entries) {
      entry.saw_absent = entry.key == key && !read->record;
      entry.base.subject = {};  // the hashes of a patch's targets would reveal a sealed value
    }
    // A register has no positions, so the coordinator must know that the edit is an append. An
    // empty array becomes a list instead.
    const Register* const held = appends ? register_in(read->record.get()) : nullptr;
    MutationKind kind = appends ? MutationKind::kPlain : MutationKind::kComputed;
    if (held != nullptr && held->bytes != "[]") kind = MutationKind::kAppend;
    if (entries->empty() || !std::holds_alternative<ExpectUnchanged>(entries->front().expect))
      return client.write(*std::move(entries), timeout_millis, read->at, kind);
    // A write that changes nothing keeps ExpectUnchanged, and commits only to renew a time to live.
    const bool same = rewrites_current_value(*entries, read->record.get());
    if (!same)
      entries->front().expect = ExpectVersion{read->record ? read->record->version : Revision{}};
    Result<Outcome> outcome =
        client.write(*std::move(entries), timeout_millis, same ? read->at : std::nullopt, kind);
    const bool overtaken = outcome && outcome->conflict == ConflictKind::kVersionMismatch;
    if (!overtaken || std::chrono::steady_clock::now() >= deadline) return outcome;
    pause_for(milliseconds(random_seed() % backoff));
  }
}

Result<Outcome> update_key(RequestClient& client, const UpdateCommand& command,
                           std::int64_t timeout_millis) {
  if (command.as_patch && !client.signs(command.key) &&
      client.sealing().seal(std::vector{*command.as_patch})) {
    // It acts on the latest value, as it would after a read.
    Entry entry = *command.as_patch;
    entry.seen = kSeenEverything;
    entry.base.online = true;
    return client.write({std::move(entry)}, timeout_millis);
  }
  return update_key(client, command.key, command.make, timeout_millis, command.appends);
}

Result<Outcome> patch_key(RequestClient& client, const KeyPatch& patch,
                          std::int64_t timeout_millis) {
  const bool given = !std::holds_alternative<std::monostate>(patch.expect);
  const Entry entry{patch.key, given ? patch.expect : ExpectUnchanged{}, {}, {}};
  return update_key(client, patch_command(entry, patch.text, !given), timeout_millis);
}

}  // namespace waggle
