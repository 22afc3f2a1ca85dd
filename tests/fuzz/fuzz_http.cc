// Any bytes as a token file, as a host name, as a batch of calls, and as an HTTP request that
// arrives in pieces.

#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "base/text.h"
#include "gateway/http/api/query_arguments.h"
#include "gateway/http/auth/origin.h"
#include "gateway/http/auth/permissions.h"
#include "gateway/http/auth/revocations.h"
#include "gateway/http/members/call_batch.h"
#include "gateway/http/members/resume_json.h"
#include "gateway/http/transport/request_parser.h"
#include "tests/fuzz/target.h"

namespace waggle::gateway::http::fuzz_http {
namespace {

using namespace testing;

Seeds seeds() {
  const std::string head = " HTTP/1.1\r\nHost: [::1]:80\r\nOrigin: http://[::1]:80\r\n";
  return {{"get",
           "GET /v1/get?keys=a%20b&keys=c&at_least=1" + head + "Authorization: Bearer x\r\n\r\n"},
          {"post", "POST /v1/put" + head + "Content-Length: 2\r\n\r\n{}"},
          {"chunked",
           "POST /" + head + "Transfer-Encoding: chunked\r\n\r\n2;a=b\r\n{}\r\n0\r\nA: b\r\n\r\n"},
          {"absolute", "GET HTTP://[::1]:80?key=a" + head + "\r\n"},
          {"empty_lines", "\r\n\r\n\r\n\r\nGET /" + head + "\r\n"},
          {"address", "127.0.0.1:4680"},
          {"batch", R"({"seq":3,"events_after":0,"wait":"1s"}
{"op":"group","entries":[{"op":"put","key":"k","value":1,"if_unchanged":"true"}]}
{"op":"task_done","task_id":"t"}
{"seen":[{"key":"k","version":2,"deleted":true}]}
{"abandon":3}
{"received":2}
{"answer":{"request_id":1,"offers":[{"key":"k","value":1}]}})"},
          {"resume", R"({"seq":1}
{"seen":[{"listing":{"glob":"a*","after":"a","escaped":true},"last":"b","version":2},{"key":"","own":true,"version":3}]}
{"resume":[{"kind":"entity","names":["yard/van"],"state":"AAE="}]}
{"op":"offer","key":"k","value":1,"resume":"AAE="}
{"resumed":true})"},
          {"outbox", R"({"seq":1}
{"op":"patch","key":"k","patch":{"a":1},"outbox":{"id":"5f3a9c01d2e47b68","number":3,"confirmed":1,"after":2,"stored":true,"age_ms":9,"lost_at":"1f3a9c01d2e47b68@4","bases":[{"cursor":"1f3a9c01d2e47b68@2","counted":true,"document":{"a":0}}]}}
{"op":"task_add","title":"t","outbox":{"id":"5f3a9c01d2e47b68","number":4,"bases":[]}}
{"op":"group","entries":[{"op":"incr","key":"n"}],"outbox":{"id":"5f3a9c01d2e47b68","number":5,"bases":[{"absent":true,"unread":true}]}})"},
          {"origin", "HTTPS://App.Example:443/"},
          {"tokens", "# team\n" + gateway::http::token_hash("x") + " ada lab\r\n"}};
}

constexpr std::size_t kBodyLimit = 64;

void check_head(const RequestHead& head) {
  const std::vector<std::string> origins{"https://app.example"};
  (void)check_host_and_origin(head, {"waggle.example"}, origins);
  Response response = answer_preflight(head).value_or(Response{});
  add_cors_headers(head, origins, response);
  if (response.headers.contains("Access-Control-Allow-Origin"))
    WAGGLE_CHECK(lower_case(head.header("origin")) == origins.front());
  const Permissions nobody{TokenTable{}, nullptr};
  WAGGLE_CHECK(!nobody.authenticate(head));
  const auto target = parse_target(head.target);
  if (!target) return;
  if (const Operation* row = find_operation(target->path.substr(target->path.rfind('/') + 1)))
    (void)make_request(*row, query_arguments(row->parameters, target->query));
}

void check_request(std::string_view bytes, std::size_t piece) {
  RequestParser parser(kBodyLimit);
  std::string input;
  for (std::size_t at = 0; at < bytes.size() && !parser.is_complete(); at += piece) {
    input += bytes.substr(at, piece);
    auto fed = parser.feed(input);
    if (fed) fed = parser.feed(input);  // continues after the head
    if (fed) continue;
    WAGGLE_CHECK(fed.error().status / 100 == 4 && parse_json(fed.error().body).has_value());
    return;
  }
  if (parser.has_head()) check_head(parser.head());
  WAGGLE_CHECK(parser.head().method == "PUT" || parser.body().size() <= kBodyLimit);
}

void check_batch(std::string_view bytes) {
  Result<CallBatch> batch = parse_call_batch(bytes, AgentId("ada"), bytes.size() % 8 == 0);
  if (!batch) return;
  WAGGLE_CHECK(batch->first_seq > 0 && batch->lines.size() <= kBatchLinesMax);
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  for (const auto& [hash, who] : parse_tokens(bytes, "tokens").value_or(TokenTable{}))
    WAGGLE_CHECK(!who->agent.empty() && !waggle::is_reserved_agent(who->agent));
  TokenTable tokens = parse_tokens(bytes, "tokens").value_or(TokenTable{});
  const std::size_t before = tokens.size();
  const std::size_t revoked = remove_revoked(tokens, bytes, bytes).size();
  WAGGLE_CHECK(tokens.size() + revoked == before);
  if (const auto authority = parse_authority(bytes))
    WAGGLE_CHECK(parse_authority(authority->text()).value().text() == authority->text());
  if (const auto origin = parse_origin(bytes)) WAGGLE_CHECK(parse_origin(*origin) == origin);
  check_batch(bytes);
  (void)parse_resumption(bytes);
  for (const std::size_t piece : {7, 16'384}) check_request(bytes, piece);
}

const bool kAdded = add_fuzz_target({"fuzz_http", try_input, seeds});

}  // namespace
}  // namespace waggle::gateway::http::fuzz_http
