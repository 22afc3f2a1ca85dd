// Any bytes as a record of a cluster's log, sealed or not, and as the manifest of its snapshot.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/check.h"
#include "memory/replicated/log_record.h"
#include "memory/replicated/record_sealer.h"
#include "memory/snapshot/cluster_snapshot.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_cluster_log {
namespace {

using namespace testing;

void try_record(std::string_view bytes) {
  const auto record = cluster::decode_log_record(bytes);
  if (!record) return;
  const std::string again = cluster::encode_log_record(*record);
  WAGGLE_CHECK(cluster::decode_log_record(again).value() == *record);
}

void try_sealing(const StoreKeyPtr& key, std::string_view bytes) {
  const cluster::RecordSealer sealer("c", 0, key);
  const std::string place = cluster::entry_place(1, 1);
  if (const auto opened = sealer.open(place, bytes)) try_record(*opened);

  std::string body = sealer.seal(place, std::string(bytes));
  WAGGLE_CHECK(sealer.open(place, body).value() == bytes);
  WAGGLE_CHECK(!sealer.open(cluster::entry_place(2, 1), body));
  WAGGLE_CHECK(!sealer.open(cluster::entry_place(1, 2), body));
  WAGGLE_CHECK(!cluster::RecordSealer("c", 1, key).open(place, body));
  WAGGLE_CHECK(!cluster::RecordSealer("d", 0, key).open(place, body));
  body[body.size() / 2] ^= 1;
  WAGGLE_CHECK(!sealer.open(place, body));
}

void try_manifest(std::string_view bytes) {
  const Result<ClusterManifest> manifest = decode_manifest(bytes);
  if (!manifest) return;
  const std::string again = encode_manifest(*manifest);
  WAGGLE_CHECK(encode_manifest(decode_manifest(again).value()) == again);
}

Seeds seeds() {
  using enum cluster::ChangeKind;
  const std::string record = cluster::encode_log_record({{7, 1, 300, 2, "0123456789abcdef"},
                                                         {{kPut, "meta", "key", "value"},
                                                          {kDelete, "state", "key", ""},
                                                          {kDeleteRange, "changes", "a", "b"}}});
  const cluster::RecordSealer sealer("c", 0, nullptr);
  return {{"seed_record", record},
          {"seed_manifest", encode_manifest({"c", 0, "[]", {{{0, 100}}}})},
          {"seed_sealed", sealer.seal(cluster::entry_place(1, 1), record)}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  try_record(input);
  try_manifest(input);
  try_sealing(nullptr, input);
  try_sealing(std::make_shared<waggle::StoreKey>(waggle::StoreKey::Bytes{1}), input);
}

const bool kAdded = add_fuzz_target({"fuzz_cluster_log", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_cluster_log
