#include "protocol/values/sealed.h"

#include <algorithm>
#include <numeric>

#include <boost/test/unit_test.hpp>

#include "base/hash.h"

namespace waggle {
namespace {

using Secret32 = std::array<std::uint8_t, 32>;

Secret32 secret(std::uint8_t first) {
  Secret32 bytes{};
  std::iota(bytes.begin(), bytes.end(), first);
  return bytes;
}
std::string hex(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes)
    for (const int digit : {static_cast<std::uint8_t>(byte) >> 4, byte & 15})
      text += "0123456789abcdef"[digit];
  return text;
}
const SwarmId kBees("bees");
const Key kNest("secret/nest");
const Register kOak{ContentType::kText, "under the oak"};

struct Sealer {
  SealingKey key{secret(0)};
  Register sealed = key.seal(kBees, kNest, kOak).value();
};

// By the layout in protocol/values/sealed.h, with Python's hashlib and another ChaCha20-Poly1305.
BOOST_AUTO_TEST_CASE(the_bytes_are_those_of_an_independent_implementation) {
  const Sealer one;
  BOOST_TEST(to_hex(one.key.fingerprint()) == "f997daf70fa3c653");
  BOOST_TEST((one.sealed.content == ContentType::kSealed));
  BOOST_TEST(
      hex(one.sealed.bytes) ==
      "01f997daf70fa3c653dd66d87e409c6bef12fbd10c136feaaed096e432447b62f6a1a3e2bbf3fbd2166dee"
      "57a81a4978996ed8c8dc98414491bae4d8812c6797c51dcf2c3455cbb48b76470befabbbfd2b");
  const Register large{ContentType::kJson, '"' + std::string(1'000, 'x') + '"'};
  const Register sealed = one.key.seal(kBees, kNest, large).value();
  BOOST_TEST(sealed.bytes.size() == 1'073u);
  const ChainHash hash = chain_hash(sealed.bytes);
  BOOST_TEST(hex({reinterpret_cast<const char*>(hash.data()), hash.size()}) ==
             "6571f6b5e94f5d9eaa4a2ca1d8ad2e16597261cadecf40507340684c1ee7d1b8");
  BOOST_TEST((one.key.open(kBees, kNest, sealed) == large));
}

BOOST_AUTO_TEST_CASE(equal_values_of_a_key_are_equal_bytes_and_of_other_keys_are_not) {
  const Sealer one;
  BOOST_TEST((one.key.seal(kBees, kNest, kOak).value() == one.sealed));
  BOOST_TEST((one.key.seal(kBees, Key("secret/neSt"), kOak).value() != one.sealed));
  BOOST_TEST((one.key.seal(SwarmId("ants"), kNest, kOak).value() != one.sealed));
  BOOST_TEST((one.key.seal(kBees, kNest, {ContentType::kJson, kOak.bytes}).value() != one.sealed));
}

BOOST_AUTO_TEST_CASE(it_opens_where_it_was_sealed_with_that_key_and_nowhere_else) {
  const Sealer one;
  BOOST_TEST((one.key.open(kBees, kNest, one.sealed) == kOak));
  BOOST_TEST(!one.key.open(kBees, Key("secret/nests"), one.sealed));
  BOOST_TEST(!one.key.open(SwarmId("ants"), kNest, one.sealed));
  // A boundary that moved: "beess" + "ecret/nest".
  BOOST_TEST(!one.key.open(SwarmId("beess"), Key("ecret/nest"), one.sealed));
  BOOST_TEST(!SealingKey(secret(1)).open(kBees, kNest, one.sealed));
  BOOST_TEST(!one.key.open(kBees, kNest, {ContentType::kBytes, one.sealed.bytes}));
}

BOOST_AUTO_TEST_CASE(no_changed_bit_and_no_cut_goes_unnoticed) {
  const Sealer one;
  for (std::size_t bit = 0; bit < one.sealed.bytes.size() * 8; ++bit) {
    Register changed = one.sealed;
    changed.bytes[bit / 8] = static_cast<char>(changed.bytes[bit / 8] ^ (1 << (bit % 8)));
    BOOST_TEST(!one.key.open(kBees, kNest, changed), "bit " << bit);
  }
  for (std::size_t size = 0; size < one.sealed.bytes.size(); ++size)
    BOOST_TEST(
        !one.key.open(kBees, kNest, {ContentType::kSealed, one.sealed.bytes.substr(0, size)}),
        "cut to " << size);
}

BOOST_AUTO_TEST_CASE(a_length_is_told_in_steps_only) {
  const SealingKey key(secret(0));
  const auto size = [&](std::size_t bytes) {
    return key.seal(kBees, kNest, {ContentType::kBytes, std::string(bytes, 'x')})
        .value()
        .bytes.size();
  };
  BOOST_TEST(size(0) == size(30));
  BOOST_TEST(size(30) + 32 == size(31));
  std::size_t last = 0;
  std::size_t steps = 0;
  for (std::size_t bytes = 1; bytes <= kSealedStepMax; bytes += bytes < 4'096 ? 1 : 509) {
    const std::size_t step = sealed_step(bytes);
    BOOST_REQUIRE(step >= bytes && step >= last);
    BOOST_REQUIRE(step < bytes + std::max<std::size_t>(32, bytes / 8));
    steps += step != last ? 1 : 0;
    last = step;
  }
  BOOST_TEST(steps < 300u);
}

BOOST_AUTO_TEST_CASE(the_largest_value_fits_and_one_byte_more_is_refused_with_the_limit) {
  const SealingKey key(secret(0));
  const std::size_t most = kSealedStepMax - 4;  // content type and length
  const Register full{ContentType::kBytes, std::string(most, 'x')};
  const Register sealed = key.seal(kBees, kNest, full).value();
  BOOST_TEST(sealed.bytes.size() == limits::kValueBytes);
  BOOST_TEST((key.open(kBees, kNest, sealed) == full));
  const auto over = key.seal(kBees, kNest, {ContentType::kBytes, std::string(most + 1, 'x')});
  BOOST_REQUIRE(!over);
  BOOST_TEST(over.error().text.find(std::to_string(most)) != std::string::npos);
}

BOOST_AUTO_TEST_CASE(what_is_not_opened_says_why) {
  const Sealer one;
  BOOST_TEST(to_text(note_of(one.sealed)) == "sealed, key f997daf70fa3c653");
  for (const Unopened why : {Unopened::kNoKey, Unopened::kForged, Unopened::kNotSealed}) {
    const Register note = unopened({7, why});
    BOOST_TEST((note_of(note).why == why));
    BOOST_TEST(note_of(note).fingerprint == 7u);
    // It is for a reader, and no coordinator takes it.
    BOOST_TEST(!check_sealed(note.bytes));
  }
  BOOST_TEST(check_sealed(one.sealed.bytes).has_value());
  BOOST_TEST((note_of({ContentType::kSealed, ""}).why == Unopened::kNoKey));
}

}  // namespace
}  // namespace waggle
