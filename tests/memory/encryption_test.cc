// Encrypted stores: nothing of what was written can be read in any file, everything comes back with
// the key, and without the right one the refusal says so.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <rocksdb/file_system.h>

#include "base/prng.h"
#include "memory/database/rocksdb_doctor.h"
#include "memory/encryption/file_cipher.h"
#include "memory/encryption/rocksdb_encryption.h"
#include "memory/rocksdb_store.h"
#include "memory/snapshot/rocksdb_snapshot.h"
#include "memory/snapshot/snapshot_file.h"
#include "tests/error_text.h"
#include "tests/memory/rows.h"
#include "tests/memory/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(encryption)

namespace {

StoreKeyPtr key_of(std::uint8_t seed) {
  StoreKey::Bytes bytes{};
  bytes.fill(seed);
  return std::make_shared<const StoreKey>(bytes);
}

std::string random_text(std::size_t size) {
  Prng prng(size + 1);
  std::string text;
  while (text.size() < size) text.push_back(static_cast<char>(prng.below(256)));
  return text;
}

// ---- files -------------------------------------------------------------------------------------

namespace rdb = rocksdb;
const rdb::IOOptions kIo;

struct Files : Scratch {
  std::shared_ptr<rdb::FileSystem> files = encrypted_files(*key_of(1));
  std::string name = root() + "/file";

  // In pieces of those sizes, again and again.
  void write(const std::string& text, const std::vector<std::size_t>& pieces) const {
    std::unique_ptr<rdb::FSWritableFile> out;
    BOOST_REQUIRE(files->NewWritableFile(name, {}, &out, nullptr).ok());
    for (std::size_t at = 0, i = 0; at < text.size(); ++i) {
      const std::string_view piece = std::string_view(text).substr(at, pieces[i % pieces.size()]);
      BOOST_REQUIRE(out->Append(rdb::Slice(piece.data(), piece.size()), kIo, nullptr).ok());
      at += piece.size();
      BOOST_REQUIRE(out->GetFileSize(kIo, nullptr) == at);
    }
    BOOST_REQUIRE(out->Close(kIo, nullptr).ok());
  }
  [[nodiscard]] std::uint64_t size() const {
    std::uint64_t size = 0;
    BOOST_REQUIRE(files->GetFileSize(name, kIo, &size, nullptr).ok());
    return size;
  }
  [[nodiscard]] std::string read(std::uint64_t offset, std::size_t count) const {
    std::unique_ptr<rdb::FSRandomAccessFile> in;
    BOOST_REQUIRE(files->NewRandomAccessFile(name, {}, &in, nullptr).ok());
    std::string scratch(count, '\0');
    rdb::Slice got;
    BOOST_REQUIRE(in->Read(offset, count, kIo, &got, scratch.data(), nullptr).ok());
    return got.ToString();
  }
};

// ---- stores ------------------------------------------------------------------------------------

struct Encrypted : Scratch {
  explicit Encrypted(std::uint64_t revisions = 60) {
    const auto opened = open_store(options());
    Batch first = commit_batch("bees", 1, secret(1));
    first.rows.emplace_back(StoreRow{Epoch(7), {}});
    BOOST_REQUIRE(opened->commit(first) == CommitResult::kDone);
    for (std::uint64_t at = 2; at <= revisions; ++at) {
      BOOST_REQUIRE(opened->commit(commit_batch("bees", at, secret(at))) == CommitResult::kDone);
      if (at == revisions / 2)
        BOOST_REQUIRE(opened->compact().has_value());  // tables, not logs only
    }
  }
  static std::string secret(std::uint64_t at) {
    return "the nest is in the old oak " + std::to_string(at);
  }
  [[nodiscard]] RocksdbOptions options(StoreKeyPtr key = key_of(1)) const {
    RocksdbOptions all = options_for(store());
    all.key = std::move(key);
    return all;
  }
};

std::uint64_t head_in(const RocksdbOptions& options) {
  const auto state = open_store(options)->load_coordinator();
  BOOST_REQUIRE_MESSAGE(state.has_value(), error_text(state));
  BOOST_REQUIRE(state->swarms.size() == 1U);
  BOOST_TEST(state->records.size() == state->swarms[0].head.value());
  return state->swarms[0].head.value();
}

// The files below a directory in which one of the words can be read.
std::vector<std::string> telling(const std::string& directory,
                                 const std::vector<std::string>& words) {
  std::vector<std::string> found;
  std::size_t files = 0;
  for (const auto& entry : fs::recursive_directory_iterator(directory)) {
    if (!entry.is_regular_file()) continue;
    ++files;
    const std::string bytes = read_file(entry.path());
    if (std::any_of(words.begin(), words.end(),
                    [&](const std::string& word) { return bytes.find(word) != std::string::npos; }))
      found.push_back(entry.path().filename());
  }
  BOOST_TEST(files > 0U);
  std::sort(found.begin(), found.end());
  return found;
}

SnapshotSink append_to(std::string& out) {
  return [&out](std::string_view bytes) -> Status {
    out += bytes;
    return {};
  };
}

}  // namespace

BOOST_AUTO_TEST_CASE(the_stream_is_the_same_from_every_place_of_it) {
  const std::string text = random_text(400);
  const FileCipher cipher(key_of(5), new_nonce());
  std::string whole(text.size(), '\0');
  cipher.apply(0, text.data(), whole.data(), text.size());
  BOOST_TEST(whole != text);
  for (std::size_t from = 0; from < 200; ++from)
    for (const std::size_t size : {1U, 2U, 63U, 64U, 65U, 127U, 128U, 129U, 200U}) {
      std::string part(size, '\0');
      cipher.apply(from, text.data() + from, part.data(), size);
      BOOST_REQUIRE(part == whole.substr(from, size));
    }
}

BOOST_AUTO_TEST_CASE(a_head_tells_its_key_another_key_damage_and_a_plain_file_apart) {
  const std::string head = cipher_head(*key_of(1), CipherUse::kDatabase, new_nonce());
  BOOST_TEST(head.size() == kCipherHeadBytes);
  const auto state = [](std::string_view bytes, const StoreKeyPtr& key) {
    return check_head(bytes, CipherUse::kDatabase, key.get());
  };
  BOOST_TEST((state(head, key_of(1)) == HeadState::kFits));
  BOOST_TEST((state(head, key_of(2)) == HeadState::kOtherKey));
  BOOST_TEST((state(head, nullptr) == HeadState::kOtherKey));
  BOOST_TEST((state("MANIFEST-000004\n", key_of(1)) == HeadState::kPlain));
  BOOST_TEST((check_head(head, CipherUse::kSnapshot, key_of(1).get()) == HeadState::kPlain));
  for (std::size_t at = 8; at < head.size(); ++at) {
    std::string changed = head;
    changed[at] = static_cast<char>(changed[at] ^ 1);
    BOOST_TEST((state(changed, key_of(1)) == HeadState::kDamaged));
  }
}

BOOST_FIXTURE_TEST_CASE(a_file_is_read_back_from_every_place_however_it_was_written, Files) {
  const std::string text = random_text(1000);
  for (const std::vector<std::size_t>& pieces :
       std::vector<std::vector<std::size_t>>{{1}, {64}, {63, 1, 65}, {1000}, {7, 500}}) {
    write(text, pieces);
    BOOST_TEST(size() == text.size());
    BOOST_TEST(fs::file_size(name) == text.size() + kCipherHeadBytes);
    BOOST_TEST(read_file(name).find(text.substr(100, 8)) == std::string::npos);
    for (std::size_t at = 0; at < 200; ++at) BOOST_REQUIRE(read(at, 130) == text.substr(at, 130));
    BOOST_TEST(read(990, 100) == text.substr(990));
    BOOST_TEST(read(2000, 10).empty());
  }
}

BOOST_FIXTURE_TEST_CASE(a_file_is_read_in_order_with_parts_left_out, Files) {
  const std::string text = random_text(1000);
  write(text, {100});
  std::unique_ptr<rdb::FSSequentialFile> in;
  BOOST_REQUIRE(files->NewSequentialFile(name, {}, &in, nullptr).ok());
  std::string scratch(1000, '\0');
  rdb::Slice got;
  BOOST_REQUIRE(in->Read(70, kIo, &got, scratch.data(), nullptr).ok());
  BOOST_TEST(got.ToString() == text.substr(0, 70));
  BOOST_REQUIRE(in->Skip(33).ok());
  BOOST_REQUIRE(in->Read(1000, kIo, &got, scratch.data(), nullptr).ok());
  BOOST_TEST(got.ToString() == text.substr(103));
}

BOOST_FIXTURE_TEST_CASE(several_reads_at_once_are_in_the_clear_too, Files) {
  const std::string text = random_text(500);
  write(text, {500});
  std::unique_ptr<rdb::FSRandomAccessFile> in;
  BOOST_REQUIRE(files->NewRandomAccessFile(name, {}, &in, nullptr).ok());
  std::string scratch(200, '\0');
  std::vector<rdb::FSReadRequest> requests(2);
  requests[0].offset = 10;
  requests[1].offset = 333;
  for (std::size_t i = 0; i < 2; ++i) {
    requests[i].len = 100;
    requests[i].scratch = scratch.data() + 100 * i;
  }
  BOOST_REQUIRE(in->MultiRead(requests.data(), 2, kIo, nullptr).ok());
  for (const rdb::FSReadRequest& request : requests)
    BOOST_TEST(request.result.ToString() == text.substr(request.offset, 100));
  bool called = false;
  BOOST_REQUIRE(in->ReadAsync(
                      requests[0], kIo,
                      [&](const rdb::FSReadRequest& request, void*) {
                        called = request.result.ToString() == text.substr(10, 100);
                      },
                      nullptr, nullptr, nullptr, nullptr)
                    .ok());
  BOOST_TEST(called);
}

BOOST_FIXTURE_TEST_CASE(a_file_cut_within_its_head_is_empty, Files) {
  write("nectar", {6});
  const std::string bytes = read_file(name);
  for (std::size_t kept = 0; kept < kCipherHeadBytes; ++kept) {
    write_file(name, bytes.substr(0, kept));
    BOOST_TEST(size() == 0U);
    BOOST_TEST(read(0, 10).empty());
    std::unique_ptr<rdb::FSSequentialFile> in;
    BOOST_REQUIRE(files->NewSequentialFile(name, {}, &in, nullptr).ok());
    std::string scratch(10, '\0');
    rdb::Slice got;
    BOOST_REQUIRE(in->Read(10, kIo, &got, scratch.data(), nullptr).ok());
    BOOST_TEST(got.empty());
  }
  write("", {1});
  BOOST_TEST(fs::file_size(name) == 0U);
}

BOOST_FIXTURE_TEST_CASE(no_place_of_a_file_is_written_twice, Files) {
  write("nectar and pollen", {4});
  std::unique_ptr<rdb::FSWritableFile> out;
  BOOST_REQUIRE(files->ReopenWritableFile(name, {}, &out, nullptr).ok());
  BOOST_TEST(out->Append("more", kIo, nullptr).IsNotSupported());
  BOOST_TEST(out->Truncate(6, kIo, nullptr).ok());
  BOOST_REQUIRE(out->Close(kIo, nullptr).ok());
  BOOST_TEST(read(0, 100) == "nectar");

  BOOST_REQUIRE(files->NewWritableFile(name, {}, &out, nullptr).ok());
  BOOST_REQUIRE(out->Append("nectar", kIo, nullptr).ok());
  BOOST_REQUIRE(out->Truncate(6, kIo, nullptr).ok());  // cuts nothing but reserved space
  BOOST_REQUIRE(out->Append(" and", kIo, nullptr).ok());
  BOOST_REQUIRE(out->Truncate(3, kIo, nullptr).ok());
  BOOST_TEST(!out->Append("t", kIo, nullptr).ok());
  BOOST_REQUIRE(out->Close(kIo, nullptr).ok());
}

BOOST_AUTO_TEST_CASE(no_file_of_an_encrypted_store_tells_what_is_in_it) {
  const Encrypted encrypted;
  const std::vector<std::string> words = {"old oak", "key-1", "drone", "swarm/", "coordinator"};
  BOOST_TEST(telling(encrypted.store(), words).empty());
  // The marker is not encrypted.
  BOOST_TEST((telling(encrypted.store(), {"bees"}) == std::vector<std::string>{"HEAD"}));
  BOOST_TEST(head_in(encrypted.options()) == 60U);

  // The same search finds them where nothing is encrypted.
  const Scratch plain;
  const auto store = open_store(options_for(plain.store()));
  BOOST_REQUIRE(store->commit(commit_batch("bees", 1, Encrypted::secret(1))) ==
                CommitResult::kDone);
  for (const std::string& word : words) BOOST_TEST(!telling(plain.store(), {word}).empty());
}

BOOST_AUTO_TEST_CASE(an_encrypted_store_is_refused_without_its_key) {
  const Encrypted encrypted;
  const Error none = open_error(encrypted.options(nullptr));
  BOOST_TEST(none.code == Code::kDenied);
  BOOST_TEST(mentions(none, "is encrypted; pass its key file with --store-key"));
  const Error other = open_error(encrypted.options(key_of(2)));
  BOOST_TEST(other.code == Code::kDenied);
  BOOST_TEST(mentions(other, "another key"));
  // Also where a loss would be accepted: nothing is lost, and nothing may be dropped.
  RocksdbOptions accepting = encrypted.options(key_of(2));
  accepting.accept_rollback = true;
  BOOST_TEST(open_error(accepting).code == Code::kDenied);
  BOOST_TEST(head_in(encrypted.options()) == 60U);
}

BOOST_AUTO_TEST_CASE(a_plain_store_is_refused_with_a_key) {
  const Scratch scratch;
  (void)open_store(options_for(scratch.store()));
  RocksdbOptions options = options_for(scratch.store());
  options.key = key_of(1);
  const Error error = open_error(options);
  BOOST_TEST(error.code == Code::kRejected);
  BOOST_TEST(mentions(error, "is not encrypted"));
  BOOST_TEST(open_store(options_for(scratch.store()))->rolled_back().empty());
}

BOOST_AUTO_TEST_CASE(a_flipped_bit_is_refused_or_does_no_harm) {
  const Encrypted encrypted;
  RocksdbOptions options = encrypted.options();
  options.path = encrypted.root() + "/damaged";
  std::size_t files = 0;
  std::size_t refused = 0;
  for (const auto& entry : fs::directory_iterator(encrypted.database())) {
    const std::size_t size = fs::file_size(entry.path());
    const std::string file = options.path + "/db/" + entry.path().filename().string();
    files += size > 0 ? 1 : 0;
    for (const std::size_t at : {std::size_t{20}, kCipherHeadBytes + 1, size / 2}) {
      if (at >= size) continue;
      fs::remove_all(options.path);
      fs::copy(encrypted.store(), options.path, fs::copy_options::recursive);
      flip_bit(file, at);
      const auto opened = open_rocksdb(options);
      const auto state = opened ? (*opened)->load_coordinator() : std::unexpected(opened.error());
      if (state) {
        BOOST_TEST(state->records.size() == 60U, file);
      } else {
        BOOST_TEST(state.error().code == Code::kCorrupt, state.error().text);
        ++refused;
      }
    }
  }
  BOOST_TEST(files >= 5U);
  BOOST_TEST(refused >= 6U);
}

// No marker watches what an agent wrote.
BOOST_AUTO_TEST_CASE(an_agents_log_without_its_head_is_not_taken_for_an_empty_one) {
  const Scratch scratch;
  RocksdbOptions options = options_for(scratch.store(), StoreKind::kAgent);
  options.key = key_of(1);
  BOOST_REQUIRE(open_store(options)->commit(synced({outbox_row(1, 1, 1)})) == CommitResult::kDone);
  for (const std::string& log : scratch.files(".log"))
    if (fs::file_size(log) > 0) flip_bit(log, 20);
  BOOST_TEST(open_error(options).code == Code::kCorrupt);
}

BOOST_AUTO_TEST_CASE(the_doctor_needs_the_key_and_then_reads_everything) {
  const Encrypted encrypted;
  BOOST_TEST(examine_store(encrypted.store(), nullptr, 0).error().code == Code::kDenied);
  BOOST_TEST(examine_store(encrypted.store(), key_of(2), 0).error().code == Code::kDenied);
  const auto report = examine_store(encrypted.store(), key_of(1), 0);
  BOOST_REQUIRE(report.has_value());
  BOOST_TEST(report->findings.empty());
  BOOST_TEST(report->audit.swarms().at(SwarmId("bees")).keys == 60U);
}

BOOST_AUTO_TEST_CASE(a_snapshot_of_an_encrypted_store_is_encrypted_and_restores_with_any_key) {
  const Encrypted encrypted;
  std::string bytes;
  BOOST_REQUIRE(
      open_store(encrypted.options())->snapshot({"0.1.0", 5}, append_to(bytes)).has_value());
  const std::string file = encrypted.root() + "/file";
  write_file(file, bytes);
  BOOST_TEST(bytes.find("WGLSNAP") == std::string::npos);
  BOOST_TEST(check_snapshot(file, StoreKeyPtr()).error().code == Code::kDenied);
  BOOST_TEST(check_snapshot(file, key_of(2)).error().code == Code::kDenied);
  const auto checked = check_snapshot(file, key_of(1));
  BOOST_REQUIRE_MESSAGE(checked.has_value(), error_text(checked));
  BOOST_TEST(checked->summary.head.swarms.size() == 1U);

  std::string offline;
  std::string holder;
  BOOST_TEST(save_store(encrypted.store(), {"0.1.0", 5}, nullptr, append_to(offline), holder)
                 .error()
                 .code == Code::kDenied);
  BOOST_REQUIRE(save_store(encrypted.store(), {"0.1.0", 5}, key_of(1), append_to(offline), holder)
                    .has_value());
  BOOST_TEST(offline.size() == bytes.size());
  BOOST_TEST(offline != bytes);  // another nonce

  // The ways to another key, to none, and from none to one.
  std::uint64_t epoch = 8;
  const auto restore = [&](const std::string& from, const std::string& name, StoreKeyPtr file_key,
                           const StoreKeyPtr& key) {
    const RestoreRequest request{from, encrypted.root() + "/" + name, Epoch(++epoch),
                                 std::move(file_key), key};
    const auto done = restore_snapshot(request);
    BOOST_REQUIRE_MESSAGE(done.has_value(), error_text(done));
    RocksdbOptions options = options_for(request.directory);
    options.key = key;
    BOOST_TEST(head_in(options) == 60U);
    return options;
  };
  (void)restore(file, "other", key_of(1), key_of(2));
  const auto plain = open_store(restore(file, "plain", key_of(1), nullptr));
  std::string readable;
  BOOST_REQUIRE(plain->snapshot({"0.1.0", 5}, append_to(readable)).has_value());
  BOOST_TEST(readable.starts_with("WGLSNAP"));
  write_file(file, readable);
  const RestoreRequest forged{file, encrypted.root() + "/forged", Epoch(7), key_of(3), key_of(3)};
  BOOST_TEST(restore_snapshot(forged).error().code == Code::kDenied);
  (void)restore(file, "again", nullptr, key_of(3));
  BOOST_TEST(telling(encrypted.root() + "/again", {"old oak"}).empty());
}

BOOST_AUTO_TEST_CASE(an_encrypted_snapshot_with_any_byte_changed_or_missing_is_refused) {
  const Encrypted encrypted(4);
  std::string bytes;
  BOOST_REQUIRE(
      open_store(encrypted.options())->snapshot({"0.1.0", 5}, append_to(bytes)).has_value());
  const auto refusal = [&](const std::string& changed) {
    std::size_t at = 0;
    SnapshotDecryption reader("FILE", key_of(1), [&](char* out, std::size_t size) {
      const std::size_t count = std::min(size, changed.size() - at);
      std::copy_n(changed.data() + at, count, out);
      at += count;
      return Result<std::size_t>(count);
    });
    const auto checked =
        check_snapshot("FILE", [&](char* out, std::size_t size) { return reader.read(out, size); });
    return checked ? Code::kCommitted : checked.error().code;
  };
  BOOST_TEST(refusal(bytes) == Code::kCommitted);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string changed = bytes;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    // Without its magic it is no snapshot at all.
    const auto told = [&](Code code) {
      return at < 8 ? code != Code::kCommitted : code == Code::kCorrupt;
    };
    BOOST_REQUIRE_MESSAGE(told(refusal(changed)), at);
    BOOST_REQUIRE_MESSAGE(told(refusal(bytes.substr(0, at))), at);
  }
  BOOST_TEST(refusal(bytes + "x") == Code::kCorrupt);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
