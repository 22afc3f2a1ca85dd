#include "coordinator/inspection/views.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "coordinator/admission/rate_limiter.h"

namespace waggle::coord::inspection {
namespace {

Result<Document> remote_outbox(Context& context) {
  return context.swarm.outboxes.describe(context.reader,
                                         Incarnation(parse_hex_id(context.query.match).value_or(0)),
                                         context.query.state == "stored");
}

Result<Document> render_view(Context& context) {
  static const std::map<std::string_view, Result<Document> (*)(Context&)> kViews = {
      {"swarm_summary", swarm_summary}, {"agent_page", agent_page},
      {"agent_show", agent_show},       {"presence_spaces", presence_spaces},
      {"round_list", round_list},       {"round_show", round_show},
      {"conflict_page", conflict_page}, {"task_page", task_page},
      {"task_search", task_search},     {"task_list", task_list},
      {"task_links", task_links},       {"claim_page", claim_page},
      {"proposal_page", proposal_page}, {"tree_page", tree_page},
      {"node_page", node_page},         {"claim_waiters", claim_waiters},
      {"mailbox_sizes", mailbox_sizes}, {"why", why},
      {"task_groups", task_groups},     {"task_counts", task_counts},
      {"task_workers", task_workers},   {"task_tree", task_tree},
      {"remote_outbox", remote_outbox},
  };
  const auto view = kViews.find(context.query.view);
  if (view == kViews.end())
    return failed(Code::kUnsupported, "unknown view '" + printable(context.query.view, 64) + "'");
  return view->second(context);
}

}  // namespace

std::size_t Context::limit() const {
  return std::clamp<std::size_t>(query.limit, 1, kMaxInspectionItems);
}

Result<std::uint64_t> Context::after_number() const {
  if (query.after.empty()) return 0;
  if (const auto number = parse_number<std::uint64_t>(query.after)) return *number;
  return failed(Code::kRejected, R"("after" must be the "next" of the previous page)");
}

std::size_t answer(Context context, QueryResult& result) {
  if (Result<Document> document = render_view(context)) {
    result.document = to_json(Json{*std::move(document)});
  } else {
    result.code = document.error().code;
    result.text = document.error().text;
  }
  return result.document.size() + context.scanned * kBytesPerItemScanned;
}

Json count(std::uint64_t number) {
  return {Json::Number{std::to_string(number)}};
}

Json text(std::string_view characters) {
  return json_text(to_utf8(std::string(characters)));
}

void append(Json::Array& items, Document item) {
  items.emplace_back().content.emplace<Document>(std::move(item));
}

Document page(Json::Array items, std::string_view next) {
  Document document;
  document["items"] = {std::move(items)};
  if (!next.empty()) document["next"] = text(next);
  return document;
}

}  // namespace waggle::coord::inspection
