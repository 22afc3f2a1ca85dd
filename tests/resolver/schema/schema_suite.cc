// Runs one folder of the JSON Schema Test Suite, and fails if any case gets a wrong answer. A
// schema that is refused gives no answer; its cases are counted and the cause is printed. In a
// folder named "format", the supported formats are checked and the others skipped.
//
// usage: schema_suite SUITE/tests/DRAFT

#include <cstddef>
#include <cstdio>
#include <exception>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <string>
#include <system_error>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "resolver/schema/formats.h"
#include "resolver/schema/json_schema.h"

namespace waggle {
namespace {

struct Counts {
  std::size_t correct = 0;
  std::size_t refused = 0;
  std::size_t wrong = 0;
};

bool tests_format(const std::filesystem::path& file) {
  return file.parent_path().filename() == "format";
}

Result<JsonSchema> compile_for(const std::filesystem::path& file, Json source) {
  // Only their folder names the draft of these schemas.
  if (file.string().contains("draft7/") && source.object() != nullptr)
    source.set("$schema", "http://json-schema.org/draft-07/schema#");
  return JsonSchema::compile(to_json(source), tests_format(file));
}

void run_group(const std::filesystem::path& file, const Json::Object& group, Counts& counts) {
  const std::string name =
      fmt::format("{}: {}", file.filename().string(), *group.at("description").text());
  const Json::Array& cases = *group.at("tests").array();
  const Result<JsonSchema> schema = compile_for(file, group.at("schema"));
  if (!schema) {
    counts.refused += cases.size();
    fmt::print("refused {}: {}\n", name, schema.error().text);
    return;
  }
  for (const Json& one : cases) {
    const Json& data = one.object()->at("data");
    const bool valid = !schema->validate(data, to_json(data).size()).violation;
    if (Json{valid} == one.object()->at("valid")) {
      ++counts.correct;
      continue;
    }
    ++counts.wrong;
    fmt::print("WRONG {}: {}\n", name, *one.object()->at("description").text());
  }
}

int run_directory(const std::filesystem::path& directory) {
  std::set<std::filesystem::path> files;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error))
    if (entry.path().extension() == ".json") files.insert(entry.path());
  if (files.empty()) {
    fmt::print(stderr, "there are no .json files in '{}'\n", directory.string());
    return 2;
  }
  Counts counts;
  for (const std::filesystem::path& file : files) {
    if (tests_format(file) && schema::find_format(file.stem().string()) == nullptr) continue;
    std::ifstream in(file);
    const Result<Json> groups =
        parse_json_document(std::string(std::istreambuf_iterator<char>(in), {}));
    if (!groups || groups->array() == nullptr) {
      fmt::print(stderr, "'{}' is not a file of the suite\n", file.string());
      return 2;
    }
    for (const Json& group : *groups->array()) run_group(file, *group.object(), counts);
  }
  fmt::print("{} correct, {} with a refused schema, {} wrong\n", counts.correct, counts.refused,
             counts.wrong);
  return counts.wrong == 0 ? 0 : 1;
}

}  // namespace
}  // namespace waggle

int main(int argc, char** argv) {
  try {
    if (argc == 2) return waggle::run_directory(argv[1]);
    (void)std::fputs("usage: schema_suite SUITE/tests/DRAFT\n", stderr);
  } catch (const std::exception& error) {
    (void)std::fprintf(stderr, "%s\n", error.what());
  }
  return 2;
}
