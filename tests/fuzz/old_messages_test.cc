// Messages as an older peer sends them: the corpus of fuzz_codec, which is not written anew when
// the schema grows. old_messages.txt holds what each of them says.

#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <string>
#include <type_traits>
#include <typeinfo>
#include <utility>
#include <variant>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "capnp/codec.h"
#include "tests/capnp/filled.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(old_messages_test)

// Of a struct what is not the default, in the order of its fields: one that was added since says
// nothing, and the text stays as it is.
template <typename T>
std::string text_of(const T& value) {
  std::string text;
  if constexpr (testing::kFields<T> > 0) {
    const T fresh{};
    const auto add = [&](const auto& field, const auto& default_one) {
      if (!testing::same(field, default_one)) text += (text.empty() ? "" : " ") + text_of(field);
    };
    [&]<std::size_t... I>(std::index_sequence<I...>) {
      const auto fields = testing::fields_of(value);
      const auto defaults = testing::fields_of(fresh);
      (add(std::get<I>(fields), std::get<I>(defaults)), ...);
    }(std::make_index_sequence<testing::kFields<T>>());
    return "(" + text + ")";
  } else if constexpr (std::is_same_v<T, std::string>) {
    for (const char c : value)
      text += c >= ' ' && c <= '~' ? std::string(1, c)
                                   : fmt::format("\\{:02x}", static_cast<unsigned char>(c));
    return "'" + text + "'";
  } else if constexpr (std::is_integral_v<T>) {
    return std::to_string(value);
  } else if constexpr (std::is_same_v<T, Amount>) {
    return to_text(value);
  } else if constexpr (std::is_enum_v<T>) {
    return std::to_string(static_cast<std::int64_t>(value));
  } else if constexpr (testing::kIsVariant<T>) {
    return std::to_string(value.index()) +
           std::visit([](const auto& held) { return text_of(held); }, value);
  } else if constexpr (std::is_same_v<T, Change>) {
    return "(" + text_of(value.key) + " " + text_of(value.record) + ")";
  } else if constexpr (std::is_same_v<T, ReceiptRow>) {
    return "(" + text_of(value.at) + " " + text_of(value.index) + " " + text_of(value.receipt) +
           ")";
  } else if constexpr (std::is_same_v<T, Choice>) {
    return "(" + text_of(value.rule) + " " + text_of(value.over) + " " + text_of(value.writer) +
           ")";
  } else if constexpr (std::is_same_v<T, OrSet>) {
    return text_of(value.elements);
  } else if constexpr (requires { *value; }) {
    return value ? text_of(*value) : "none";
  } else if constexpr (requires { value.value(); }) {
    return text_of(value.value());
  } else if constexpr (requires { value.begin(); }) {
    for (const auto& one : value) text += (text.empty() ? "" : " ") + text_of(one);
    return "[" + text + "]";
  } else if constexpr (requires { value.second; }) {
    return text_of(value.first) + "=" + text_of(value.second);
  } else {
    BOOST_REQUIRE_MESSAGE(std::is_empty_v<T>, "give " << typeid(T).name() << " a text");
    return {};
  }
}

std::map<std::string, std::string> known_texts() {
  std::ifstream in(std::filesystem::path(WAGGLE_TEST_DIR) / "old_messages.txt");
  std::map<std::string, std::string> texts;
  for (std::string name, text; in >> name && std::getline(in >> std::ws, text);) texts[name] = text;
  return texts;
}

BOOST_AUTO_TEST_CASE(every_message_of_the_corpus_says_what_it_said) {
  const auto corpus = std::filesystem::path(WAGGLE_TEST_DIR) / "corpus" / "fuzz_codec";
  const auto known = known_texts();
  std::size_t read = 0;
  for (const auto& file : std::filesystem::directory_iterator(corpus)) {
    const std::string name = file.path().filename().string();
    if (!name.starts_with("seed_")) continue;
    std::ifstream in(file.path(), std::ios::binary);
    const std::string bytes{std::istreambuf_iterator<char>(in), {}};
    const Result<Message> message = decode(bytes);
    BOOST_CHECK_MESSAGE(message, name << ": " << (message ? "" : message.error().text));
    if (!message) continue;
    ++read;
    const std::string text =
        visit_alternative([](const auto& one) { return text_of(one); }, *message);
    const auto expected = known.find(name);
    // Of a new kind the line belongs into old_messages.txt.
    BOOST_CHECK_MESSAGE(expected != known.end() && expected->second == text,
                        "not in old_messages.txt:\n"
                            << name << " " << text);
  }
  BOOST_TEST(read == known.size());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
