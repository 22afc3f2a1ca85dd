#include "ops/workers/secret_masking.h"

#include <algorithm>
#include <cctype>
#include <ranges>
#include <set>
#include <vector>

#include <absl/strings/str_replace.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/json/json_document.h"
#include "base/text.h"

namespace waggle::cli {
namespace {

// A shorter value, such as "true" or "4096", would mask ordinary text.
constexpr std::size_t kMaskedBytesMin = 6;

bool masking_disabled = false;

bool names_secret(std::string_view variable) {
  std::string name = lower_case(variable) + '_';
  std::ranges::replace_if(name, [](unsigned char one) { return std::isalpha(one) == 0; }, '_');
  for (const std::string word : {"key", "token", "secret", "password", "passwd", "pass",
                                 "passphrase", "_pwd", "credential", "auth", "_pat", "webhook"})
    if (name.contains(word + "_") || name.contains(word + "s_")) return true;
  return false;
}

// The PASSWORD of "SCHEME://USER:PASSWORD@HOST/", or nothing.
std::string_view password_in_url(std::string_view url) {
  if (!url.contains("://")) return {};
  url.remove_prefix(url.find("://") + 3);
  url = url.substr(0, url.find('/'));
  const std::string_view user = url.substr(0, url.contains('@') ? url.rfind('@') : 0);
  return user.contains(':') ? user.substr(user.find(':') + 1) : std::string_view();
}

std::string percent_encoded(std::string_view text) {
  std::string encoded;
  for (const unsigned char byte : text) {
    const bool unreserved =
        std::isalnum(byte) != 0 || std::string_view("-._~").contains(static_cast<char>(byte));
    encoded += unreserved ? std::string(1, static_cast<char>(byte)) : fmt::format("%{:02X}", byte);
  }
  return encoded;
}

// Each line counts separately, because messages indent or escape line breaks.
void add_spellings(std::string_view secret, std::set<std::string>& spellings) {
  constexpr std::string_view kBlanks = " \t\r";
  for (const auto part : std::views::split(secret, '\n')) {
    std::string line(part.begin(), part.end());
    line.erase(line.find_last_not_of(kBlanks) + 1).erase(0, line.find_first_not_of(kBlanks));
    if (line.size() < kMaskedBytesMin) continue;
    const std::string quoted = Json(to_utf8(line)).dump();
    spellings.insert({line, percent_encoded(line), quoted.substr(1, quoted.size() - 2),
                      absl::StrReplaceAll(line, {{R"(\)", R"(\\)"}, {"'", R"(\')"}}),  // Python
                      absl::StrReplaceAll(line, {{"'", R"('\'')"}})});  // a shell's trace
  }
}

std::set<std::string> secret_spellings() {
  std::set<std::string> spellings;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view variable = *entry;
    const std::string_view value = variable.substr(variable.find('=') + 1);
    if (names_secret(variable.substr(0, variable.find('=')))) add_spellings(value, spellings);
    add_spellings(password_in_url(value), spellings);
  }
  return spellings;
}

}  // namespace

std::string mask_secrets(std::string_view text, std::size_t from) {
  if (masking_disabled) return std::string(text.substr(from));
  std::vector<bool> hidden(text.size());
  for (const std::string& secret : secret_spellings())
    for (std::size_t at = text.find(secret); at != std::string::npos;
         at = text.find(secret, at + 1))
      std::fill_n(hidden.begin() + static_cast<std::ptrdiff_t>(at), secret.size(), true);
  std::string masked;
  for (std::size_t at = from; at < text.size(); ++at) {
    if (!hidden[at])
      masked += text[at];
    else if (at == from || !hidden[at - 1])
      masked += "***";
  }
  return masked;
}

void disable_secret_masking() {
  masking_disabled = true;
}

}  // namespace waggle::cli
