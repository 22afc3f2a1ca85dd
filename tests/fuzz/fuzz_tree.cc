// Any bytes as a compressed frame and as a packed tree write. The write's keys and values go
// unchecked into an index, which must still answer queries and plan edits.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "base/check.h"
#include "features/tree/expiry.h"
#include "features/tree/packed_write.h"
#include "features/tree/planner.h"
#include "features/tree/queries.h"
#include "features/tree/rules.h"
#include "protocol/keys/keyspace.h"
#include "protocol/messages/compressed_frame.h"
#include "tests/fuzz/target.h"

namespace waggle::tree::fuzz_tree {
namespace {

using namespace testing;

RecordPtr stored(Register value) {
  auto record = std::make_shared<Record>();
  record->version = Revision(1);
  record->value = std::move(value);
  return record;
}

RecordPtr base_text(const Key& /*key*/ = {}, Revision /*version*/ = {}) {
  return stored({ContentType::kText, std::string(600, 'x')});
}

Entry field_put(Field field, std::string_view node, std::string bytes) {
  return {make_key("t", field, node), {}, PutOp{content_type_of(field), std::move(bytes)}, {}};
}

std::string packed_bytes(const std::vector<Entry>& entries) {
  return std::get<PutOp>(pack_write(entries, base_text().get())->op).bytes;
}

void index_entries(const std::vector<Entry>& entries) {
  Index index("t");
  GroupChanges earlier;
  for (const Entry& entry : entries) {
    const Register value = *register_written(entry.op);
    (void)check_field(index, *parse_key(entry.key), value, earlier);
    earlier.add(index, entry.key, &value);
    (void)check_reserved_claim(entry.key.value());
    (void)required_key(entry.key, value);
    WAGGLE_CHECK(std::ranges::count(object_keys(entry.key), entry.key) == 1);
    if (const auto place = decode_place(value.bytes))
      WAGGLE_CHECK(decode_place(encode_place(*place)) == place);
    index.apply(entry.key, stored(value));
  }
  const Answer all = *run_query(index, {"t", Listing{.deleted = true, .embeddings = true}});
  WAGGLE_CHECK(all.nodes.size() >= index.count(Field::kPlace) && all.nodes.size() <= index.slots());
  for (const Node& node : all.nodes) {
    (void)run_query(index, {"t", Search{node.id}});
    (void)plan_edit(index, {"t", NewNode{"new", {.after = node.id}}});
    (void)plan_edit(index, {"t", NodeUpdate{.id = node.id, .embedding = {1, 2}}});
    WAGGLE_CHECK(plan_edit(index, {"t", HardDelete{node.id}}).has_value());
  }
  const Policies policies;
  for (const Entry& entry : entries) {
    (void)check_deletion(index, *parse_key(entry.key), earlier);
    (void)expired_keys(index, *parse_key(entry.key),
                       {policies, 0, [](const Key&) { return RecordPtr(); }});
  }
  (void)check_model_change(index, {"other", 3});
  for (const Entry& entry : entries) index.apply(entry.key, nullptr);
  WAGGLE_CHECK(index.slots() == 0);
}

Seeds seeds() {
  using namespace tree;
  using tree::Field;
  const std::string frame(600, '\0');
  return {
      {"seed_gzip", compress_frame(frame, Packing::kGzip)},
      {"seed_lz4", compress_frame(frame, Packing::kLz4)},
      {"seed_zstd", compress_frame(frame, Packing::kZstd)},
      {"seed_difference", packed_bytes({field_put(Field::kText, "a", std::string(700, 'x'))})},
      {"seed_nodes",
       packed_bytes({field_put(Field::kModel, "", "m:2"), field_put(Field::kPlace, "a", "@1.2"),
                     field_put(Field::kPlace, "b", "a@-3"), field_put(Field::kPlace, "c", "a@4"),
                     field_put(Field::kMeta, "b", "{}"), field_put(Field::kTrash, "c", "x"),
                     field_put(Field::kVector, "a", quantize(std::array{1.F, 2.F}, "m"))})}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (is_compressed_frame(input)) {
    const Result<std::string> plain = expand_frame(input);
    if (!plain) return;
    WAGGLE_CHECK(plain->size() == expanded_size(input) && plain->size() <= 32 * size);
    for (const Packing codec : {Packing::kGzip, Packing::kLz4, Packing::kZstd}) {
      const std::string again = compress_frame(*plain, codec);
      WAGGLE_CHECK(again == *plain || (expand_frame(again).value() == *plain &&
                                       again.size() * 10 <= plain->size() * 7));
    }
  } else if (const auto entries = tree::unpack_write(input, base_text)) {
    index_entries(*entries);
  }
}

const bool kAdded = add_fuzz_target({"fuzz_tree", try_input, seeds});

}  // namespace
}  // namespace waggle::tree::fuzz_tree
