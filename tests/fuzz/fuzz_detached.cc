// Any bytes as a stub, as a task with detached members, as a key of the family of detached values,
// and as damage to a large sealed value.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/json/json_document.h"
#include "client/value_stream.h"
#include "features/tasks/task.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "protocol/values/detached.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_detached {
namespace {

const Key kTask("~task/t");
constexpr std::string_view kSealedMark = "seal";  // the other inputs are much quicker

void try_task(const Register& document) {
  Register attached = document;
  (void)attach(kTask, attached, [](const Key&, const Stub&) { return std::string("null"); });
  (void)detach(kTask.value(), document, Revision(3), false);

  // The coordinator detaches only documents that it wrote itself.
  const Result<Task> task = recover_task("t", document.bytes);
  if (!task) return;
  const Register whole{ContentType::kJson, to_json(*task)};
  WAGGLE_CHECK(stubs_in(kTask.value(), &whole).empty());
  std::optional<DetachedValue> split = detach(kTask.value(), whole, Revision(3), false);
  if (!split) return;
  WAGGLE_CHECK(recover_task("t", split->rest.bytes).has_value() ==
               recover_task("t", whole.bytes).has_value());
  WAGGLE_CHECK(stubs_in(kTask.value(), &split->rest).size() == split->parts.size());
  const LoadPart load = [&](const Key&, const Stub& stub) {
    return std::ranges::find(split->parts, stub, &DetachedPart::stub)->bytes;
  };
  WAGGLE_CHECK(attach(kTask, split->rest, load) && split->rest == whole);
}

// The stub matches the damaged bytes, as it would if the coordinator had forged them.
void try_sealed(testing::Input input) {
  static const GroupKeys kKeys({std::make_shared<const GroupKey>(std::array<std::uint8_t, 32>{1},
                                                                 std::vector<std::string>{"*"})});
  static const std::string kPlain(limits::kValueBytes + 1'000, 'p');
  static const std::string kSealed = [] {
    std::string bytes;
    (void)store_value(SwarmId("s"), &kKeys, Key("k"), source_of({ContentType::kText, kPlain}),
                      [&](ValueSource& chunks) {
                        for (std::string chunk; !(chunk = chunks.next().value()).empty();)
                          bytes += chunk;
                        return Stub{};
                      });
    return bytes;
  }();
  // Most damage goes to the length and the header of a segment.
  std::size_t at = 0;
  for (std::size_t skipped = input.below(5); skipped > 0; --skipped)
    at += 8 + ByteReader("segment", std::string_view(kSealed).substr(at)).fixed64();
  const std::size_t size = 8 + input.byte();
  const std::string bytes =
      std::string(kSealed).replace(at, size, testing::damaged(kSealed.substr(at, size), input));
  const auto chunk = [&](std::uint32_t index) {
    return bytes.substr(index * kValueChunkBytes, kValueChunkBytes);
  };
  Stub stub{ContentType::kSealed};
  for (std::uint32_t index = 0; stub.size < bytes.size(); ++index) stub.extend(chunk(index));
  std::string read;
  const auto type =
      read_value(SwarmId("s"), &kKeys, Key("k"), stub, {}, chunk, [&](std::string_view piece) {
        read += piece;
        return Status();
      });
  WAGGLE_CHECK(type ? read == kPlain : kPlain.starts_with(read));
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (input.starts_with(kSealedMark))
    return try_sealed({data + kSealedMark.size(), size - kSealedMark.size()});
  if (const std::optional<Stub> stub = decode_stub(input))
    WAGGLE_CHECK(decode_stub(to_register(*stub).bytes) == stub && stub->chunks() > 0);
  if (const std::optional<ValuePlace> place = store_keys::read_chunk(input))
    WAGGLE_CHECK(store_keys::read_chunk(store_keys::chunk(*place)) == place);
  (void)stored_rows::release(input, "1");
  try_task({ContentType::kJson, std::string(input)});
}

testing::Seeds seeds() {
  Task task = read_task("t", R"({"title":"t"})").value();
  task.by = AgentId("a");
  task.state = TaskState::kDone;
  task.body =
      parse_json_document(fmt::format(R"({{"result_detached":"{}"}})", std::string(1'100, 'b')))
          .value();
  task.result =
      parse_json_document(fmt::format(R"(["\"body\":{}"])", std::string(1'100, 'r'))).value();
  const Register whole{ContentType::kJson, to_json(task)};
  return {{"seed_stub", to_register({ContentType::kText, 5'000'000, {1, 2}, kUploadedId}).bytes},
          {"seed_task", whole.bytes},
          {"seed_detached_task", detach(kTask.value(), whole, Revision(3), false)->rest.bytes},
          {"seed_chunk_key", store_keys::chunk({SwarmId("s"), Key("k"), 7, 2})},
          {"seed_release_key", store_keys::release({SwarmId("s"), Revision(4), Key("k"), 7})},
          {"seed_sealed", std::string(kSealedMark) + "\1\2\3\4\5\6\7\1\2\3\4\5\6\7"}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_detached", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_detached
