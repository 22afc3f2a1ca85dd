// Any bytes as a snapshot. Its digests keep a fuzzer out, so the first byte says how far the bytes
// are helped in:
//
//   as they are; as blocks, each with the checks that fit it; as rows, in a snapshot that is sound
//   but for them; or as damage to a sound one, which must be noticed

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/base64.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/packing.h"
#include "capnp/records.h"
#include "memory/rows/store_keys.h"
#include "memory/snapshot/erasures.h"
#include "memory/snapshot/snapshot_file.h"
#include "memory/store_format.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_snapshot {
namespace {

using namespace testing;

constexpr std::size_t kPreludeBytes = 27;

SnapshotSink into(std::string& out) {
  return [&out](std::string_view bytes) -> Status {
    out += bytes;
    return {};
  };
}

bool check(std::string_view bytes) {
  const auto source = [&bytes](char* out, std::size_t size) -> Result<std::size_t> {
    const std::size_t count = std::min(size, bytes.size());
    std::copy_n(bytes.data(), count, out);
    bytes.remove_prefix(count);
    return count;
  };
  const Result<CheckedSnapshot> checked = check_snapshot("file", source);
  if (!checked) {
    const Code code = checked.error().code;
    WAGGLE_CHECK(code == Code::kCorrupt || code == Code::kUnsupported || code == Code::kRejected);
    WAGGLE_CHECK(checked.error().text.starts_with("file"), checked.error().text);
  }
  return checked.has_value();
}

SnapshotHead some_head() {
  return {
      "0.1.0", 1'700'000'000'000, kStoreFormat, Epoch(7), {{SwarmId("s"), Revision(2), {}, {}}}};
}

std::string sound_snapshot() {
  std::string out;
  SnapshotWriter writer(into(out));
  Record record;
  record.value = Register{ContentType::kText, "v"};
  record.version = Revision(2);
  record.content = content_hash(*record.value);
  SwarmRow swarm;
  swarm.swarm = SwarmId("s");
  swarm.head = Revision(2);
  const auto add = [&](const char* family, const std::string& key, const std::string& value) {
    WAGGLE_CHECK(writer.add(family, key, value).has_value());
  };
  WAGGLE_CHECK(writer.begin(some_head()).has_value());
  add("meta", "format", std::to_string(kStoreFormat));
  add("meta", "kind", "coordinator");
  add("meta", "store", encode_stored(StoreRow{Epoch(7), {}}));
  add("meta", store_keys::swarm(swarm.swarm), encode_stored(swarm));
  add("state", store_keys::state(swarm.swarm, Key("k")), encode_stored(record));
  WAGGLE_CHECK(writer.end().has_value());
  return out;
}

// A block of this size continues in a second piece.
constexpr std::size_t kLongestPiece = 255;

// memory/snapshot/snapshot_format.cc: each block is [kind, packed, length, check] bytes [digest].
std::string sealed(Input& input) {
  std::string out = sound_snapshot().substr(0, kPreludeBytes);
  ChainHash digest = chain_hash(out);
  const auto of = [](const ChainHash& hash) {
    return std::string(reinterpret_cast<const char*>(hash.data()), hash.size());
  };
  while (!input.at_end()) {
    ByteWriter header;
    header.u8(static_cast<std::uint8_t>(1 + input.below(4)));
    header.u8(static_cast<std::uint8_t>(input.below(2)));
    std::string payload(input.piece());
    if (payload.size() == kLongestPiece) payload += input.piece();
    header.fixed64(payload.size());
    std::string bytes = header.take();
    ByteWriter checked;
    checked.fixed64(hash128(of(digest) + bytes).low);
    bytes += checked.take();
    bytes += payload;
    digest = chain_hash(of(digest) + bytes);
    out += bytes + of(digest);
  }
  return out;
}

std::string of_rows(Input& input) {
  static constexpr std::array kFamilies = {"meta",     "state",     "writers", "outcomes",
                                           "receipts", "conflicts", "history", "other"};
  std::string out;
  SnapshotWriter writer(into(out));
  WAGGLE_CHECK(writer.begin(some_head()).has_value());
  while (!input.at_end()) {
    const char* family = kFamilies[input.below(kFamilies.size())];
    const std::string_view key = input.piece();
    const std::string_view value = input.piece();
    WAGGLE_CHECK(writer.add(family, key, value).has_value());
  }
  WAGGLE_CHECK(writer.end().has_value());
  return out;
}

// The bytes that sealed() and of_rows() take for a piece.
std::string piece(std::string_view bytes) {
  WAGGLE_CHECK(bytes.size() < 256);
  return static_cast<char>(bytes.size()) + std::string(bytes);
}

Seeds seeds() {
  const std::string sound = sound_snapshot();
  WAGGLE_CHECK(check(sound));
  Seeds seeds = {{"sound", std::string(1, '\0') + sound},
                 {"damaged", std::string("\3\0\0\x21\1\7", 6)}};
  std::string blocks = "\1";
  std::string rows = "\2";
  SnapshotReader reader(
      "file",
      [rest = std::string_view(sound)](char* out, std::size_t size) mutable -> Result<std::size_t> {
        const std::size_t count = std::min(size, rest.size());
        std::copy_n(rest.data(), count, out);
        rest.remove_prefix(count);
        return count;
      });
  WAGGLE_CHECK(reader.begin().has_value());
  const auto visit = [&](std::string_view family, std::string_view key, std::string_view value) {
    rows += family == "meta" ? '\0' : '\1';
    rows += piece(key) + piece(value);
    return Status();
  };
  while (reader.next(visit).value_or(false)) {
  }
  seeds["rows"] = rows;
  // Each block as it lies in the file.
  for (std::size_t at = kPreludeBytes; at < sound.size();) {
    ByteReader header("header", std::string_view(sound).substr(at, 10));
    const std::uint8_t kind = header.u8();
    blocks += static_cast<char>(kind - 1);
    blocks += static_cast<char>(header.u8());
    const std::size_t size = header.fixed64();
    const std::string_view payload = std::string_view(sound).substr(at + 18, size);
    blocks += piece(payload.substr(0, kLongestPiece));
    if (size >= kLongestPiece) blocks += piece(payload.substr(kLongestPiece));
    at += 18 + size + sizeof(ChainHash);
  }
  seeds["blocks"] = blocks;
  return seeds;
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view log(reinterpret_cast<const char*>(data), size);
  CheckedSnapshot empty;
  (void)add_later_erasures(std::string(log) + '\n' + to_base64(log), {}, empty);
  Input input(data, size);
  switch (input.below(4)) {
    case 0:
      (void)check(input.rest());
      break;
    case 1:
      (void)check(sealed(input));
      break;
    case 2:
      (void)check(of_rows(input));
      break;
    default: {
      static const std::string kSound = sound_snapshot();
      const std::string bytes = testing::damaged(kSound, input);
      WAGGLE_CHECK(check(bytes) == (bytes == kSound), "damage was not noticed");
      break;
    }
  }
}

const bool kAdded = add_fuzz_target({"fuzz_snapshot", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_snapshot
