#include "features/presence/blocking.h"

#include <utility>

#include <fmt/format.h>

#include "features/presence/checks.h"

namespace waggle::presence {

std::optional<BlockCall> with_valid_names(BlockCall block) {
  std::erase_if(block.entities,
                [](const std::string& name) { return !check_name("entity", name); });
  if (block.entities.empty() || !check_name("space", block.space)) return std::nullopt;
  return block;
}

std::optional<BlockCall> block_on_failure(const Call& call) {
  if (const auto* block = std::get_if<BlockCall>(&call.what)) return with_valid_names(*block);
  const auto* set = std::get_if<SetCall>(&call.what);
  if (set == nullptr || !gives_privacy(*set) || set->settings->privacy == Privacy{})
    return std::nullopt;
  BlockCall block{set->space};
  for (const Update& update : set->updates) block.entities.push_back(update.move.entity);
  return with_valid_names(std::move(block));
}

std::unexpected<Error> update_blocked(std::string_view space, std::string_view entity) {
  return failed(
      Code::kRejected,
      fmt::format("a call with privacy settings for entity '{}' in space '{}' failed; give its "
                  "privacy settings again, or empty ones (--privacy '{{}}') to make it public",
                  entity, space));
}

Error with_unblocked_warning(Error error) {
  error.text +=
      "; give the privacy settings with the next update, or it may be published without them";
  return error;
}

}  // namespace waggle::presence
