#include "ops/table/write_parts.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "client/request_client.h"
#include "ops/builders.h"
#include "ops/input/op_fields.h"
#include "ops/input/op_words.h"
#include "ops/table/rows.h"
#include "protocol/values/detached.h"
#include "protocol/writes/request_note.h"
#include "protocol/writes/time_to_live.h"

namespace waggle::cli {
namespace {

Result<Entry> make_entry(const Arguments& arguments, Op op) {
  // The coordinator would take the write for a note, and report success.
  if (arguments.text("key") == kRequestNoteKey)
    return wrong(fmt::format("the key '{}' is reserved", kRequestNoteKey));
  const auto condition = write_condition(arguments);
  if (!condition) return std::unexpected(condition.error());
  Metadata metadata = arguments.text_map("metadata");
  if (arguments.has("ttl")) {
    if (arguments.millis("ttl") == 0) return wrong(R"("ttl" must be at least 1ms)");
    metadata[std::string(kTtlMetadata)] = std::to_string(arguments.millis("ttl"));
  }
  if (arguments.flag("detach")) metadata[kDetachMetadata] = kDetachWanted;
  Entry entry{Key(arguments.text("key")), *condition,
              within(arguments.texts("field"), std::move(op)), std::move(metadata)};
  if (arguments.has("base")) {
    if (arguments.has("as_of") || is_one_of<ExpectVersion, ExpectMine>(entry.expect))
      return wrong(R"("base" excludes "as_of", "if_version", "if_absent" and "if_mine")");
    entry.base.given = Revision(arguments.natural("base"));
  }
  if (Status added = add_dependencies(arguments, entry.dependencies); !added)
    return std::unexpected(added.error());
  if (Status read = read_expiry(arguments, entry.expires_millis); !read)
    return std::unexpected(read.error());
  return entry;
}

Status set_ephemeral(Request& request, Entry entry) {
  for (const char* name : {"beside", "field", "base", "if_version", "if_absent", "if_mine",
                           "if_unchanged", "depends_on", "token", "detach", "stub", "expires"})
    if (request.arguments.has(name))
      return wrong(
          fmt::format(R"("{}" cannot be used with "ephemeral": the last write always wins)", name));
  EphemeralCommand command{{}, entry.key, std::nullopt, std::move(entry.metadata)};
  if (auto* put = std::get_if<PutOp>(&entry.op))
    command.value = Register{put->content, std::move(put->bytes)};
  request.command = std::move(command);
  return {};
}

}  // namespace

Result<Expect> write_condition(const Arguments& arguments) {
  std::vector<Expect> given;
  if (arguments.has("if_version"))
    given.emplace_back(ExpectVersion{Revision(arguments.natural("if_version"))});
  if (arguments.flag("if_absent")) given.emplace_back(ExpectVersion{});
  if (given.size() > 1) return wrong(R"("if_absent" excludes "if_version")");
  if (arguments.has("if_mine")) given.emplace_back(ExpectMine{Seq(arguments.natural("if_mine"))});
  if (arguments.flag("if_unchanged")) given.emplace_back(ExpectUnchanged{});
  if (given.size() > 1)
    return wrong(R"(give only one of "if_version", "if_absent", "if_mine" and "if_unchanged")");
  return given.empty() ? Expect() : given.front();
}

Status set_write(Request& request, Op op) {
  const Arguments& arguments = request.arguments;
  auto entry = make_entry(arguments, std::move(op));
  if (!entry) return std::unexpected(entry.error());
  if (arguments.flag("ephemeral")) return set_ephemeral(request, *std::move(entry));
  WriteCommand write;
  write.entries.push_back(*std::move(entry));
  write.fence = FenceToken(arguments.natural("token"));
  // A client resolves the cursor when it is connected, because it accepts a shortened epoch.
  if (const Json* as_of = arguments.find("as_of"); as_of != nullptr && !request.agent.empty()) {
    write.as_of = as_of->text() != nullptr ? parse_full_cursor(*as_of->text())
                                           : Cursor{{}, Revision(arguments.natural("as_of"))};
    if (!write.as_of) return wrong_type("as_of", "a revision, or a cursor EPOCH@REVISION", *as_of);
  }
  request.command = std::move(write);
  return {};
}

Status set_update(Request& request,
                  std::function<Result<std::vector<Entry>>(Entry, const Record*)> derive,
                  UpdateCommand command) {
  auto entry = make_entry(request.arguments, {});
  if (!entry) return std::unexpected(entry.error());
  command.key = entry->key;
  command.make = std::bind_front(std::move(derive), *entry);
  command.fence = FenceToken(request.arguments.natural("token"));
  request.command = std::move(command);
  return {};
}

std::string shown_key(const Request& request) {
  return printable(request.arguments.text("key"), 128);
}

std::vector<Parameter> keyed(std::vector<Parameter> own) {
  using enum ParameterType;
  own.insert(own.begin(), key_parameter());
  if (std::ranges::find(own, "field", &Parameter::name) == own.end())
    own.push_back(field_parameter());
  own.insert(own.end(),
             {token_parameter(),
              {"base", kNatural, "--base VERSION",
               "The version that the author saw; the key's policy settles later changes"},
              {"if_version", kNatural, "--if-version VERSION",
               "Write only if the key has this version; 0 means absent"},
              {"if_mine", kPositive, "",
               "Write only if the current value is this agent's write with this seq"},
              {"if_unchanged", kFlag, "",
               "Write only if nobody else changed the key since the writer saw it"},
              dependencies_parameter(),
              expires_parameter()});
  return own;
}

std::vector<Parameter> updating(std::vector<Parameter> own) {
  own = keyed(std::move(own));
  own.push_back({"ttl", ParameterType::kDuration, "--ttl TIME",
                 "Delete the key after this time, unless it is put again"});
  own.push_back(metadata_parameter());
  return own;
}

std::vector<Parameter> creating(std::vector<Parameter> own) {
  own = updating(std::move(own));
  own.push_back(
      {"if_absent", ParameterType::kFlag, "--if-absent", "Write only if the key does not exist"});
  return own;
}

}  // namespace waggle::cli
