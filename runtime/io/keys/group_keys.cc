#include "runtime/io/keys/group_keys.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <sodium.h>

#include "base/check.h"
#include "base/glob.h"
#include "crdt/stub.h"
#include "protocol/writes/shape.h"
#include "runtime/io/keys/key_file.h"

namespace waggle {
namespace {

constexpr std::string_view kGroupWord = "waggle-group-key-1";
constexpr std::size_t kPatternsMax = 256;

// `~...` are the coordinator's own, which it has to read.
bool is_the_coordinators(std::string_view key) {
  return key.starts_with('~');
}

Status check_pattern(std::string_view pattern) {
  if (Status shape = check_key(pattern); !shape) return shape;
  if (is_the_coordinators(pattern))
    return failed(
        Code::kRejected,
        fmt::format(
            "'{}': keys starting with '~' are reserved for the coordinator and cannot be sealed",
            pattern));
  if (std::ranges::any_of(pattern, [](unsigned char c) { return c < ' ' || c == 0x7f; }) ||
      trimmed_text(pattern) != pattern)
    return failed(Code::kRejected,
                  fmt::format("'{}': a pattern must be one line without leading or trailing spaces",
                              pattern));
  return {};
}

std::unexpected<Error> no_group_key(const std::string& path, std::string_view why) {
  return failed(
      Code::kRejected,
      fmt::format("'{}' is not a valid group key file: {}; create one with `waggle keys group`",
                  path, why));
}

Result<GroupKeyPtr> group_key_of(std::string_view text, const std::string& path) {
  std::array<std::uint8_t, 32> secret{};
  bool found = false;
  std::vector<std::string> patterns;
  while (!text.empty()) {
    std::string_view line = trimmed_text(next_line(text));
    if (line.empty() || line.front() == '#') continue;
    const std::string_view word = next_word(line);
    const std::string_view rest = trimmed_text(line);
    if (word == kGroupWord) {
      if (std::exchange(found, true)) return no_group_key(path, "it contains two keys");
      if (!from_base64_word(rest, secret)) return no_group_key(path, "the key is damaged");
    } else if (word == "for") {
      if (Status fine = check_pattern(rest); !fine) return no_group_key(path, fine.error().text);
      patterns.emplace_back(rest);
    } else {
      return no_group_key(
          path, fmt::format("expected lines of \"{} ...\" and \"for PATTERN\"", kGroupWord));
    }
  }
  if (!found) return no_group_key(path, "it contains no key");
  if (patterns.empty() || patterns.size() > kPatternsMax)
    return no_group_key(path, fmt::format("expected 1 to {} lines \"for PATTERN\", got {}",
                                          kPatternsMax, patterns.size()));
  GroupKeyPtr key = std::make_shared<const GroupKey>(secret, std::move(patterns));
  sodium_memzero(secret.data(), secret.size());
  return key;
}

}  // namespace

bool GroupKey::is_for(std::string_view key) const {
  return !is_the_coordinators(key) && std::ranges::any_of(patterns, [&](const std::string& one) {
    return glob_match(one, key);
  });
}

Result<GroupKeyPtr> new_group_key_file(const std::string& path, std::vector<std::string> patterns) {
  WAGGLE_CHECK(sodium_init() >= 0, "libsodium cannot be initialised");
  if (patterns.empty() || patterns.size() > kPatternsMax)
    return failed(Code::kRejected, fmt::format("a group key needs 1 to {} key patterns, got {}",
                                               kPatternsMax, patterns.size()));
  std::string lines;
  for (const std::string& pattern : patterns) {
    if (Status fine = check_pattern(pattern); !fine)
      return std::unexpected(std::move(fine.error()));
    lines += fmt::format("for {}\n", pattern);
  }
  std::array<std::uint8_t, 32> secret{};
  randombytes_buf(secret.data(), secret.size());
  auto key = std::make_shared<const GroupKey>(secret, std::move(patterns));
  std::string encoded = to_base64_word(secret);
  sodium_memzero(secret.data(), secret.size());
  std::string text = fmt::format(
      "# Waggle group key {}. Anyone with this file can read and write the sealed keys below.\n"
      "# Copy it to each agent in the group, never to the coordinator.\n"
      "{} {}\n"
      "{}",
      to_hex(key->sealing.fingerprint()), kGroupWord, encoded, lines);
  const Status written = write_new_key_file(path, text, 0600);
  sodium_memzero(encoded.data(), encoded.size());
  sodium_memzero(text.data(), text.size());
  if (!written) return std::unexpected(written.error());
  return key;
}

Result<GroupKeyPtr> read_group_key(const std::string& path) {
  Result<KeyFileText> file = read_key_file(path);
  if (!file) return std::unexpected(std::move(file.error()));
  const Status own = check_private(*file, path, "group key");
  Result<GroupKeyPtr> key = own ? group_key_of(file->text, path) : std::unexpected(own.error());
  sodium_memzero(file->text.data(), file->text.size());
  return key;
}

Result<GroupKeysPtr> read_group_keys(const std::vector<std::string>& paths) {
  if (paths.empty()) return nullptr;
  std::vector<GroupKeyPtr> keys;
  for (const std::string& path : paths) {
    Result<GroupKeyPtr> key = read_group_key(path);
    if (!key) return std::unexpected(std::move(key.error()));
    for (const GroupKeyPtr& before : keys)
      if (before->sealing.fingerprint() == (*key)->sealing.fingerprint())
        return failed(Code::kRejected, fmt::format("group key {} ('{}') is given twice",
                                                   to_hex(before->sealing.fingerprint()), path));
    keys.push_back(std::move(*key));
  }
  return std::make_shared<const GroupKeys>(std::move(keys));
}

// ---- several -----------------------------------------------------------------------------------

const GroupKey* GroupKeys::sealing(std::string_view key) const {
  for (const GroupKeyPtr& one : keys_)
    if (one->is_for(key)) return one.get();
  return nullptr;
}

bool GroupKeys::covers_everything() const {
  const auto is_all = [](const std::string& pattern) { return glob_covers(pattern, "*"); };
  return std::ranges::any_of(
      keys_, [&](const GroupKeyPtr& one) { return std::ranges::any_of(one->patterns, is_all); });
}

Result<Register> GroupKeys::seal(const SwarmId& swarm, const Key& key,
                                 const Register& value) const {
  const GroupKey* with = sealing(key.value());
  return with != nullptr ? with->sealing.seal(swarm, key, value) : value;
}

Register GroupKeys::open(const SwarmId& swarm, const Key& key, const Register& value,
                         const std::optional<Key>& sealed_for) const {
  if (const std::optional<Stub> stub = stub_of(&value);
      stub && stub->content == ContentType::kSealed)
    return value;  // it is opened as it is read
  if (value.content != ContentType::kSealed) {
    const GroupKey* wanted = sealing(key.value());
    if (wanted == nullptr) return value;
    return unopened({wanted->sealing.fingerprint(), Unopened::kNotSealed});
  }
  const SealedNote note = note_of(value);
  for (const GroupKeyPtr& one : keys_) {
    if (one->sealing.fingerprint() != note.fingerprint) continue;
    // Only for its own keys: who holds this one may not have that of the others.
    if (one->is_for(key.value()))
      if (std::optional<Register> opened =
              one->sealing.open(swarm, sealed_for ? *sealed_for : key, value))
        return *std::move(opened);
    return unopened({note.fingerprint, Unopened::kForged});
  }
  return unopened(note);
}

RecordPtr GroupKeys::open(const SwarmId& swarm, const Key& key, const RecordPtr& record) const {
  if (!record || !record->live()) return record;
  const auto* value = std::get_if<Register>(&*record->value);
  const GroupKey* wanted = sealing(key.value());
  if (wanted == nullptr && (value == nullptr || value->content != ContentType::kSealed))
    return record;
  auto opened = std::make_shared<Record>(*record);
  opened->value = value != nullptr
                      ? open(swarm, key, *value)
                      : unopened({wanted->sealing.fingerprint(), Unopened::kNotSealed});
  return opened;
}

}  // namespace waggle
