#include "cli/config/schema_file.h"

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <system_error>

#include <fmt/format.h>

#include "base/text.h"
#include "resolver/schema/schema_document.h"

namespace waggle::cli {

Status inline_schema_file(RawValue& setting, const std::string& config_path) {
  auto* const text = std::get_if<std::string>(&setting.value);
  if (text == nullptr || *text == "none") return {};
  const std::size_t first = text->find_first_not_of(" \t\r\n");
  if (first == std::string::npos || (*text)[first] == '{') return {};

  const auto path = std::filesystem::path(config_path).parent_path() / expand_home(*text);
  const auto unreadable = [&](std::string_view cause) {
    return failed(Code::kRejected, fmt::format("cannot read the schema file '{}': {}",
                                               printable(path.string(), 200), cause));
  };
  // Opening a pipe could block.
  if (std::error_code error; !std::filesystem::is_regular_file(path, error))
    return unreadable(error ? error.message() : "it is not a regular file");
  std::ifstream file(path, std::ios::binary);
  // One byte more than the limit is enough for the schema to be refused.
  std::string content(schema::kSchemaBytes + 1, '\0');
  file.read(content.data(), std::ssize(content));
  if (!file.is_open() || file.bad()) return unreadable(std::strerror(errno));
  content.resize(static_cast<std::size_t>(file.gcount()));
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (content.size() <= schema::kSchemaBytes && content.starts_with(kByteOrderMark))
    content.erase(0, kByteOrderMark.size());
  *text = std::move(content);
  return {};
}

}  // namespace waggle::cli
