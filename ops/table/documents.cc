#include "ops/table/documents.h"

#include <utility>

#include <fmt/format.h>

#include "ops/input/op_fields.h"
#include "protocol/calls/writes.h"
#include "runtime/io/random.h"

namespace waggle::cli {

Result<Json> draft_document(Arguments& arguments, const std::string& kind,
                            std::initializer_list<std::string_view> copied) {
  const std::string id = kind + "_id";
  if (!arguments.has(id)) arguments.set(id, to_hex(random_seed()));
  if (arguments.has(kind) == arguments.has("title"))
    return wrong(fmt::format(R"(expected either "title" or a whole document in "{}"{})", kind,
                             arguments.has(kind) ? ", but not both" : ""));
  if (const Json* whole = arguments.find(kind)) {
    for (const auto& [name, value] : arguments.json().members())
      if (name != kind && name != id && name != "metadata" && name != "expires")
        return wrong(
            fmt::format(R"("{}" cannot be used with "{}"; set it in the document)", name, kind));
    return *whole;
  }
  Json document;
  document.set("title", arguments.text("title"));
  if (const Json* body = arguments.find("body")) document.set("body", *body);
  for (const std::string_view name : copied)
    if (const Json* value = arguments.find(name)) document.set(std::string(name), *value);
  return document;
}

void set_document_write(Request& request, Key key, Op op) {
  WriteCommand write;
  write.entries.push_back(
      {std::move(key), {}, std::move(op), request.arguments.text_map("metadata")});
  write.fence = FenceToken(request.arguments.natural("token"));
  request.command = std::move(write);
}

}  // namespace waggle::cli
