// Streaming a value into chunks and back, plain and sealed.

#include "client/value_stream.h"

#include <array>
#include <memory>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "base/bytes.h"
#include "base/prng.h"
#include "tests/noise.h"

namespace waggle::value_stream_test {
namespace {

constexpr std::size_t kLargeBytes = limits::kValueBytes + kValueChunkBytes / 2;

std::string random_text(std::size_t size, std::uint64_t seed) {
  std::string text = testing::noise(size, seed);
  for (char& c : text) c &= 0x7f;
  return text;
}

GroupKeys group_keys(std::uint8_t secret) {
  return GroupKeys({std::make_shared<const GroupKey>(std::array<std::uint8_t, 32>{secret},
                                                     std::vector<std::string>{"*"})});
}

// A value as the coordinator would store it.
struct Stored {
  Stored(ValueSource source, const GroupKeys* sealing) : keys(sealing) {
    put = store_value(SwarmId("s"), keys, key, std::move(source), [this](ValueSource& chunks) {
            for (std::string chunk; !(chunk = chunks.next().value()).empty();) bytes += chunk;
            content = chunks.content;
            return stub();
          }).value();
  }
  Stored(const std::string& value, const GroupKeys* sealing)
      : Stored(source_of({ContentType::kText, value}), sealing) {}

  // It matches the bytes, also after a test has changed them.
  [[nodiscard]] Stub stub() const {
    Stub whole{content};
    for (std::size_t at = 0; at < bytes.size(); at += kValueChunkBytes)
      whole.extend(std::string_view(bytes).substr(at, kValueChunkBytes));
    return whole;
  }
  Result<std::string> read(const Stub& named, ByteRange range = {}) {
    received.clear();
    fetches = 0;
    const Result<ContentType> type = read_value(
        SwarmId("s"), keys, key, named, range,
        [this](std::uint32_t index) {
          ++fetches;
          return bytes.substr(index * kValueChunkBytes, kValueChunkBytes);
        },
        [this](std::string_view piece) {
          received += piece;
          return Status();
        });
    if (!type) return std::unexpected(type.error());
    BOOST_TEST((*type == ContentType::kText));
    return received;
  }
  // Each with its length.
  [[nodiscard]] std::vector<std::string> segments() const {
    std::vector<std::string> found;
    for (std::size_t at = 0; at < bytes.size(); at += found.back().size())
      found.push_back(bytes.substr(
          at, 8 + ByteReader("segment", std::string_view(bytes).substr(at)).fixed64()));
    return found;
  }

  const GroupKeys* keys;
  Key key{"k"};
  ContentType content = ContentType::kBytes;
  std::string bytes;
  Register put;
  std::string received;
  std::size_t fetches = 0;
};

const GroupKeys kKeys = group_keys(1);
const std::array<const GroupKeys*, 2> kPlainAndSealed{nullptr, &kKeys};

}  // namespace

BOOST_AUTO_TEST_SUITE(value_stream_test)

BOOST_AUTO_TEST_CASE(a_value_is_chunked_only_if_it_fits_no_register) {
  const std::string most(limits::kValueBytes, 'x');
  BOOST_TEST((Stored(most, nullptr).put == Register{ContentType::kText, most}));
  BOOST_TEST((Stored("", nullptr).put == Register{ContentType::kText, ""}));
  const Stored large(most + 'x', nullptr);
  BOOST_TEST(stub_of(&large.put).value().large());
}

BOOST_AUTO_TEST_CASE(every_size_near_the_limit_can_be_sealed_as_a_register_or_as_a_large_value) {
  for (std::size_t size = kSealedStepMax - 6; size <= kSealedStepMax + 2; ++size) {
    const std::string value(size, 'x');
    Stored stored(value, &kKeys);
    if (const std::optional<Stub> stub = stub_of(&stored.put)) {
      BOOST_REQUIRE_MESSAGE(stub->large(), size << " bytes are stored as " << stub->size);
      BOOST_TEST((stored.read(*stub) == value));
    } else {
      BOOST_TEST(kKeys.seal(SwarmId("s"), stored.key, stored.put).has_value(), size);
    }
  }
}

BOOST_AUTO_TEST_CASE(the_size_of_a_sources_pieces_does_not_change_the_stub) {
  const std::string value = random_text(kLargeBytes, 1);
  Prng random(1);
  std::size_t at = 0;
  const auto next = [&] {
    std::string piece = value.substr(at, 1 + random.below(random.chance(1, 4) ? 600'000 : 50));
    at += piece.size();
    return piece;
  };
  BOOST_TEST(
      (Stored(ValueSource{ContentType::kText, next}, nullptr).put == Stored(value, nullptr).put));
}

BOOST_AUTO_TEST_CASE(a_range_gives_exactly_those_bytes) {
  const std::string value = random_text(kLargeBytes, 2);
  for (const GroupKeys* keys : kPlainAndSealed) {
    Stored stored(value, keys);
    const Stub stub = stored.stub();
    for (const std::uint64_t offset : {std::size_t{0}, kValueChunkBytes - 1, kValueChunkBytes,
                                       kLargeBytes - 1, kLargeBytes, SIZE_MAX})
      for (const std::uint64_t length :
           {std::size_t{0}, std::size_t{2}, kValueChunkBytes, SIZE_MAX})
        BOOST_TEST((stored.read(stub, {offset, length}) ==
                    value.substr(std::min(offset, value.size()), length)),
                   offset << " + " << length);
  }
}

BOOST_AUTO_TEST_CASE(a_range_of_a_plain_value_fetches_only_its_chunks) {
  Stored stored(random_text(kLargeBytes, 3), nullptr);
  BOOST_REQUIRE(stored.read(stored.stub(), {3 * kValueChunkBytes - 1, 2}));
  BOOST_TEST(stored.fetches == 2U);
}

BOOST_AUTO_TEST_CASE(a_damaged_value_fails_before_its_last_piece) {
  for (const GroupKeys* keys : kPlainAndSealed) {
    Stored stored(random_text(kLargeBytes, 4), keys);
    const Stub stub = stored.stub();
    stored.bytes[kValueChunkBytes + 1'000] ^= 1;
    BOOST_TEST((stored.read(stub).error().code == Code::kCorrupt));
    BOOST_TEST(stored.received.size() < kLargeBytes);
  }
}

BOOST_AUTO_TEST_CASE(a_value_above_the_limit_is_refused_before_it_is_read) {
  const Result<Register> stored =
      store_value(SwarmId("s"), nullptr, Key("k"), {.size = kLargeValueBytes + 1}, nullptr);
  BOOST_TEST(stored.error().text.contains("1 GiB"));
}

BOOST_AUTO_TEST_CASE(sealed_segments_cannot_be_dropped_reordered_repeated_or_swapped) {
  const std::string value = random_text(2 * limits::kValueBytes, 5);
  Stored stored(value, &kKeys);
  BOOST_TEST(!stored.bytes.contains(value.substr(0, 32)));
  const std::vector<std::string> whole = stored.segments();
  const std::string other_value = random_text(value.size(), 6);
  const std::vector<std::string> other = Stored(other_value, &kKeys).segments();
  const auto is_refused = [&](const auto& change) {
    std::vector<std::string> segments = whole;
    change(segments);
    stored.bytes.clear();
    for (const std::string& segment : segments) stored.bytes += segment;
    const Result<std::string> read = stored.read(stored.stub());
    return !read && read.error().code == Code::kCorrupt &&
           (value.starts_with(stored.received) || other_value.starts_with(stored.received));
  };
  BOOST_TEST(!is_refused([](auto&) {}));
  for (const std::size_t at : {std::size_t{0}, std::size_t{3}, whole.size() - 1}) {
    BOOST_TEST_CONTEXT("segment " << at) {
      BOOST_TEST(is_refused([&](auto& all) { all.erase(all.begin() + at); }));
      BOOST_TEST(is_refused([&](auto& all) { std::swap(all[at], all[1]); }));
      BOOST_TEST(is_refused([&](auto& all) { all.insert(all.begin() + 2, whole[at]); }));
      BOOST_TEST(is_refused([&](auto& all) { all[at] = other[at]; }));
    }
  }
}

BOOST_AUTO_TEST_CASE(a_sealed_value_opens_only_under_its_key_and_with_its_group_key) {
  Stored stored(random_text(kLargeBytes, 7), &kKeys);
  const Register segment{ContentType::kSealed, stored.segments().front().substr(8)};
  BOOST_TEST((kKeys.open(SwarmId("s"), stored.key, segment).content == ContentType::kSealed));
  stored.key = Key("other");
  BOOST_TEST((stored.read(stored.stub()).error().code == Code::kCorrupt));
  const GroupKeys stranger = group_keys(2);
  stored.key = Key("k");
  stored.keys = &stranger;
  BOOST_TEST((stored.read(stored.stub()).error().code == Code::kDenied));
}

BOOST_AUTO_TEST_CASE(a_rewound_source_gives_a_whole_value_again) {
  const std::string value = random_text(kLargeBytes, 8);
  for (const GroupKeys* keys : kPlainAndSealed) {
    Stored stored(value, keys);
    stored.bytes.clear();
    BOOST_REQUIRE(store_value(SwarmId("s"), keys, stored.key,
                              source_of({ContentType::kText, value}), [&](ValueSource& chunks) {
                                BOOST_REQUIRE(chunks.next() && chunks.next() && chunks.rewind());
                                for (std::string chunk; !(chunk = chunks.next().value()).empty();)
                                  stored.bytes += chunk;
                                return stored.stub();
                              }));
    BOOST_TEST((stored.read(stored.stub()) == value));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::value_stream_test
