#include "runtime/io/keys/keys.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "protocol/writes/shape.h"
#include "runtime/io/keys/key_file.h"

namespace waggle {
namespace {

constexpr std::string_view kPublicPrefix = "wk1.";
constexpr std::string_view kSecretWord = "waggle-secret-key-1";
constexpr const char* kContext = "waggle-k";
constexpr std::uint64_t kLinkKey = 1;
constexpr std::uint64_t kSigningKey = 2;
constexpr std::uint64_t kStoreKey = 3;
constexpr const char* kHeading =
    "# Keys that may connect to this coordinator. Edit with `waggle keys authorize` and\n"
    "# `waggle keys revoke`. A running coordinator reloads this file when it changes.\n";

void prepare_sodium() {
  WAGGLE_CHECK(sodium_init() >= 0, "libsodium cannot be initialised");
}

// The one line that is neither empty nor a comment; empty: there is none, or more than one.
std::string_view only_line(std::string_view text) {
  std::string_view found;
  while (!text.empty()) {
    const std::string_view line = trimmed_text(next_line(text));
    if (line.empty() || line.front() == '#') continue;
    if (!found.empty()) return {};
    found = line;
  }
  return found;
}

Result<SecretKeyPtr> secret_key_of(std::string_view text, const std::string& path) {
  std::string_view line = only_line(text);
  if (next_word(line) != kSecretWord) {
    return failed(Code::kRejected, fmt::format("'{}' contains no secret key: expected one line "
                                               "\"{} ...\" as written by `waggle keys new`",
                                               path, kSecretWord));
  }
  Key32 seed{};
  const bool whole = from_base64_word(trimmed_text(line), seed);
  SecretKeyPtr key = whole ? std::make_shared<const SecretKey>(seed) : nullptr;
  sodium_memzero(seed.data(), seed.size());
  if (!whole)
    return failed(Code::kRejected, fmt::format("the secret key in '{}' is damaged", path));
  return key;
}

std::string line_of(const AuthorizedKey& key) {
  std::string line = fmt::format("{} agent={}", key.key.text(), key.agent.value());
  if (!key.swarm.empty()) line += " swarm=" + key.swarm.value();
  if (!key.since.empty()) line += " since=" + key.since;
  if (!key.comment.empty()) line += "  # " + key.comment;
  return line + "\n";
}

// Nothing: an empty line or a comment. Errors are told without the file's name.
Result<std::optional<AuthorizedKey>> authorized_of(std::string_view line) {
  AuthorizedKey out;
  if (const std::size_t comment = line.find('#'); comment != std::string_view::npos) {
    out.comment = trimmed_text(line.substr(comment + 1));
    line = line.substr(0, comment);
  }
  line = trimmed_text(line);
  if (line.empty()) return std::nullopt;
  Result<PublicKey> key = PublicKey::parse(next_word(line));
  if (!key) return std::unexpected(std::move(key.error()));
  out.key = *key;
  while (!(line = trimmed_text(line)).empty()) {
    const std::string_view word = next_word(line);
    const std::size_t equals = word.find('=');
    const std::string_view name = word.substr(0, equals);
    const std::string_view value =
        equals == std::string_view::npos ? std::string_view() : word.substr(equals + 1);
    if (name == "agent") {
      out.agent = AgentId(value);
    } else if (name == "swarm") {
      if (Status shape = check_swarm_id(value); !shape) return std::unexpected(shape.error());
      out.swarm = SwarmId(value);
    } else if (name == "since") {
      out.since = value;
    } else {
      return failed(Code::kRejected,
                    fmt::format("expected agent=NAME, swarm=NAME or since=TIME, got '{}'", word));
    }
  }
  if (out.agent.empty()) return failed(Code::kRejected, "agent=NAME is missing after the key");
  if (Status shape = check_agent_id(out.agent.value()); !shape)
    return std::unexpected(shape.error());
  if (is_reserved_agent(out.agent))
    return failed(Code::kRejected,
                  fmt::format("agent={}: ids starting with '~' are reserved", out.agent.value()));
  return out;
}

struct AuthorizedLines {
  std::string text;
  mode_t mode = 0600;
  std::vector<AuthorizedKey> keys;
};

Result<AuthorizedLines> read_lines(const std::string& path, Status* skipped = nullptr) {
  Result<KeyFileText> file = read_key_file(path);
  if (!file) return std::unexpected(std::move(file.error()));
  if (Status own = check_own(file->mode, path); !own) return std::unexpected(own.error());
  AuthorizedLines out{std::move(file->text), file->mode & 0777, {}};
  std::map<Key32, std::size_t> listed;  // both parts of each key, with its index
  const auto add = [&](std::string_view line) -> Status {
    Result<std::optional<AuthorizedKey>> key = authorized_of(line);
    if (!key || !*key) return to_status(key);
    const std::array parts{(*key)->key.link, (*key)->key.signing};
    for (const Key32& part : parts)
      if (const auto first = listed.find(part); first != listed.end())
        return failed(Code::kRejected, fmt::format("key {} is already listed for agent '{}'",
                                                   (*key)->key.fingerprint(),
                                                   out.keys[first->second].agent.value()));
    for (const Key32& part : parts) listed.emplace(part, out.keys.size());
    out.keys.push_back(*std::move(*key));
    return {};
  };
  if (Status read = add_lines(out.text, path, add, skipped); !read)
    return std::unexpected(std::move(read.error()));
  return out;
}

}  // namespace

// ---- keys --------------------------------------------------------------------------------------

std::string PublicKey::text() const {
  std::array<std::uint8_t, 64> both{};
  std::ranges::copy(link, both.begin());
  std::ranges::copy(signing, both.begin() + link.size());
  return std::string(kPublicPrefix) + to_base64_word(both);
}

std::string PublicKey::fingerprint() const {
  prepare_sodium();
  std::array<std::uint8_t, 32> hash{};
  const std::string word = text();
  crypto_generichash(hash.data(), hash.size(), reinterpret_cast<const unsigned char*>(word.data()),
                     word.size(), nullptr, 0);
  std::uint64_t first = 0;
  for (std::size_t i = 0; i < 8; ++i) first = first << 8 | hash[i];
  return to_hex(first);
}

Result<PublicKey> PublicKey::parse(std::string_view word) {
  prepare_sodium();
  std::array<std::uint8_t, 64> both{};
  if (!word.starts_with(kPublicPrefix) ||
      !from_base64_word(word.substr(kPublicPrefix.size()), both)) {
    return failed(Code::kRejected, fmt::format("expected a public key as printed by `waggle keys "
                                               "show` ({} followed by 86 characters), got '{}'",
                                               kPublicPrefix, word.substr(0, 100)));
  }
  PublicKey key;
  std::copy_n(both.begin(), key.link.size(), key.link.begin());
  std::copy_n(both.begin() + key.link.size(), key.signing.size(), key.signing.begin());
  return key;
}

SecretKey::SecretKey(const Key32& seed) {
  prepare_sodium();
  Key32 part{};
  const auto derive = [&](std::uint64_t which) {
    WAGGLE_CHECK(
        crypto_kdf_derive_from_key(part.data(), part.size(), which, kContext, seed.data()) == 0,
        "crypto_kdf");
  };
  derive(kLinkKey);
  link_ = part;
  WAGGLE_CHECK(crypto_scalarmult_base(public_.link.data(), link_.data()) == 0, "scalarmult");
  derive(kSigningKey);
  static_assert(sizeof(signing_) == crypto_sign_SECRETKEYBYTES);
  crypto_sign_seed_keypair(public_.signing.data(), signing_.data(), part.data());
  derive(kStoreKey);
  store_ = part;
  sodium_memzero(part.data(), part.size());
}

SecretKey::~SecretKey() {
  sodium_memzero(link_.data(), link_.size());
  sodium_memzero(store_.data(), store_.size());
  sodium_memzero(signing_.data(), signing_.size());
}

Signature SecretKey::sign(std::string_view bytes) const {
  Signature signature{};
  crypto_sign_detached(signature.data(), nullptr,
                       reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(),
                       signing_.data());
  return signature;
}

Result<SecretKeyPtr> new_key_file(const std::string& path) {
  prepare_sodium();
  Key32 seed{};
  randombytes_buf(seed.data(), seed.size());
  auto key = std::make_shared<const SecretKey>(seed);
  std::string encoded = to_base64_word(seed);
  sodium_memzero(seed.data(), seed.size());
  std::string text = fmt::format(
      "# Waggle secret key {}. Keep this file private.\n"
      "# Share only the public key, {}.pub.\n"
      "{} {}\n",
      key->pub().fingerprint(), path, kSecretWord, encoded);
  const Status written = write_new_key_file(path, text, 0600);
  sodium_memzero(encoded.data(), encoded.size());
  sodium_memzero(text.data(), text.size());
  if (!written) return std::unexpected(written.error());
  if (Status shown = write_new_key_file(path + ".pub", key->pub().text() + "\n", 0644); !shown) {
    unlink(path.c_str());
    return std::unexpected(std::move(shown.error()));
  }
  return key;
}

Result<SecretKeyPtr> read_secret_key(const std::string& path) {
  Result<KeyFileText> file = read_key_file(path);
  if (!file) return std::unexpected(std::move(file.error()));
  if (only_line(file->text).starts_with(kPublicPrefix))
    return failed(
        Code::kRejected,
        fmt::format(
            "'{}' is a public key; use the secret key, usually the same file name without '.pub'",
            path));
  const Status own = check_private(*file, path, "secret key");
  Result<SecretKeyPtr> key = own ? secret_key_of(file->text, path) : std::unexpected(own.error());
  sodium_memzero(file->text.data(), file->text.size());
  return key;
}

Result<PublicKey> read_public_key(const std::string& path) {
  Result<KeyFileText> file = read_key_file(path);
  if (!file) return std::unexpected(std::move(file.error()));
  std::string_view line = only_line(file->text);
  const bool secret = line.starts_with(kSecretWord);
  Result<PublicKey> key = secret ? failed(Code::kRejected, "") : PublicKey::parse(next_word(line));
  sodium_memzero(file->text.data(), file->text.size());
  if (!secret) {
    if (!key) return failed(Code::kRejected, fmt::format("'{}': {}", path, key.error().text));
    return key;
  }
  const Result<SecretKeyPtr> whole = read_secret_key(path);
  if (!whole) return std::unexpected(whole.error());
  return (*whole)->pub();
}

Result<LinkKeysPtr> read_link_keys(const std::string& own, const std::string& coordinator) {
  if (own.empty() && coordinator.empty()) return nullptr;
  if (own.empty())
    return failed(Code::kRejected,
                  fmt::format("the coordinator's key '{}' was given without a client key; create "
                              "one with `waggle keys new` and pass it with --key",
                              coordinator));
  if (coordinator.empty())
    return failed(Code::kRejected,
                  fmt::format("the key '{}' was given without the coordinator's public key; pass "
                              "its .pub file with --coordinator-key",
                              own));
  Result<SecretKeyPtr> secret = read_secret_key(own);
  if (!secret) return std::unexpected(std::move(secret.error()));
  Result<PublicKey> known = read_public_key(coordinator);
  if (!known) return std::unexpected(std::move(known.error()));
  return std::make_shared<const LinkKeys>(LinkKeys{std::move(*secret), *known});
}

// ---- authorized keys ---------------------------------------------------------------------------

Result<std::vector<AuthorizedKey>> read_authorized_keys(const std::string& path, Status* skipped) {
  Result<AuthorizedLines> lines = read_lines(path, skipped);
  if (!lines) return std::unexpected(std::move(lines.error()));
  return std::move(lines->keys);
}

Status authorize_key(const std::string& path, const AuthorizedKey& added) {
  const Result<OpenFile> lock = lock_key_file(path);
  if (!lock) return std::unexpected(lock.error());
  Result<AuthorizedLines> lines = read_lines(path);
  if (!lines) {
    if (lines.error().code != Code::kNotFound) return std::unexpected(std::move(lines.error()));
    lines = AuthorizedLines{kHeading, 0600, {}};
  }
  for (const AuthorizedKey& before : lines->keys)
    if (before.key.link == added.key.link || before.key.signing == added.key.signing)
      return failed(Code::kRejected, fmt::format("key {} is already authorized for agent '{}'; run "
                                                 "`waggle keys revoke` before reassigning it",
                                                 added.key.fingerprint(), before.agent.value()));
  if (!lines->text.empty() && lines->text.back() != '\n') lines->text += '\n';
  const std::string line = line_of(added);
  if (line.find_first_of("\r\n") != line.size() - 1)
    return failed(Code::kRejected,
                  "the agent, swarm and comment of a key must not contain line breaks");
  // What is written must be read again as the same.
  const Result<std::optional<AuthorizedKey>> read =
      authorized_of(std::string_view(line).substr(0, line.size() - 1));
  if (!read || !*read || (*read)->agent != added.agent || (*read)->swarm != added.swarm)
    return failed(
        Code::kRejected,
        fmt::format(
            "cannot authorize agent '{}'{}: '#' starts a comment in the authorized keys file",
            added.agent.value(),
            added.swarm.empty() ? "" : " in swarm '" + added.swarm.value() + "'"));
  return replace_key_file(path, lines->text + line, lines->mode);
}

Result<std::vector<AuthorizedKey>> revoke_keys(
    const std::string& path, const std::function<bool(const AuthorizedKey&)>& matches) {
  const Result<OpenFile> lock = lock_key_file(path);
  if (!lock) return std::unexpected(lock.error());
  Status skipped;
  const Result<AuthorizedLines> lines = read_lines(path, &skipped);
  if (!lines) return std::unexpected(lines.error());
  std::vector<AuthorizedKey> gone;
  std::string kept;
  std::string_view rest = lines->text;
  while (!rest.empty()) {
    const std::string_view line = next_line(rest);
    Result<std::optional<AuthorizedKey>> key = authorized_of(line);
    if (key && *key && matches(**key)) {
      gone.push_back(*std::move(*key));
    } else {
      kept += fmt::format("{}\n", line);
    }
  }
  if (gone.empty() && !skipped) return std::unexpected(skipped.error());  // it may be on that line
  if (gone.empty()) return gone;
  if (Status replaced = replace_key_file(path, kept, lines->mode); !replaced)
    return std::unexpected(std::move(replaced.error()));
  return gone;
}

}  // namespace waggle
