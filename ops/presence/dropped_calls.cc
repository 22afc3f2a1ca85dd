#include "ops/presence/dropped_calls.h"

#include <utility>
#include <vector>

#include "features/presence/blocking.h"
#include "features/presence/limits.h"
#include "protocol/calls/presence.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kUnparsedSpacesMax = 16;
constexpr std::size_t kUnparsedNameBytes = 2'048;

// The values of the members with this name, at any depth and with any quotes.
std::vector<std::string> values_named(std::string_view text, std::string_view name,
                                      std::size_t most) {
  std::set<std::string> values;
  for (std::size_t at = text.find(name); at != std::string_view::npos && values.size() < most;
       at = text.find(name, at + 1)) {
    const std::string_view rest = text.substr(at + name.size(), kUnparsedNameBytes);
    const std::size_t start = rest.find_first_not_of("\"': \t\r\n");
    if (start == std::string_view::npos || start == 0) continue;
    const char quote = rest[start - 1];
    const std::size_t end =
        quote == '"' || quote == '\'' ? rest.find(quote, start) : rest.find_first_of(",} ", start);
    const std::string value(rest.substr(start, end - start));
    const Result<Json> unescaped = parse_json('"' + value + '"');
    values.insert(unescaped && unescaped->text() != nullptr ? *unescaped->text() : value);
  }
  return {values.begin(), values.end()};
}

Command block_command(presence::BlockCall block) {
  return PresenceCommand{{}, presence::make_call(std::move(block))};
}

Request block_request(std::vector<Command> blocks, Error error, const AgentId& agent) {
  return {.operation = find_operation("presence_set"),
          .agent = agent,
          .command = blocks.front(),
          .on_failure = std::move(blocks),
          .refusal = std::move(error)};
}

std::vector<Command> blocks_for(std::string_view text) {
  if (!text.contains("privacy")) return {};
  std::vector<Command> blocks;
  const std::vector<std::string> entities = values_named(text, "entity", limits::kEntitiesPerCall);
  for (std::string& space : values_named(text, "space", kUnparsedSpacesMax))
    if (auto block = presence::with_valid_names({std::move(space), entities}))
      blocks.push_back(block_command(*std::move(block)));
  return blocks;
}

}  // namespace

Result<Request> refuse_call(std::string_view text, Error error, const AgentId& agent) {
  std::vector<Command> blocks = blocks_for(text);
  if (blocks.empty()) return std::unexpected(std::move(error));
  return block_request(std::move(blocks), std::move(error), agent);
}

std::optional<Json> unparsed_arguments(std::string_view text, const std::string& error) {
  if (blocks_for(text).empty()) return std::nullopt;
  return Json::object({{std::string(kUnparsedCall), text}, {std::string(kConversionError), error}});
}

void DroppedCalls::add(const Result<Request>& call, Position position) {
  if (!call) return;
  for (const Command& command : call->on_failure) {
    const auto& block = std::get<presence::BlockCall>(get_as<PresenceCommand>(command).call->what);
    if (entities_.size() >= limits::kBlockedEntities || block.space.empty())
      entities_.emplace(0, "", "");
    else
      for (const std::string& entity : block.entities)
        entities_.emplace(position, block.space, entity);
  }
}

std::optional<Request> DroppedCalls::take_before(Position position) {
  presence::BlockCall block;
  while (!entities_.empty() && block.entities.size() < limits::kEntitiesPerCall) {
    const auto& [dropped_at, space, entity] = *entities_.begin();
    if (block.entities.empty()) block.space = space;
    if (dropped_at >= position || space != block.space) break;
    block.entities.push_back(entity);
    entities_.erase(entities_.begin());
  }
  if (block.entities.empty()) return std::nullopt;
  return block_request({block_command(std::move(block))}, {Code::kOverloaded, "it was dropped"},
                       {});
}

}  // namespace waggle::cli
