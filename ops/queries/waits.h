#pragma once
// Builds the queries that wait for messages or tasks, and turns their results into replies.

#include <cstdint>
#include <string>
#include <vector>

#include "ops/operation.h"
#include "protocol/messages/queries.h"

namespace waggle::cli {

// These fail with kRejected.
[[nodiscard]] Result<AwaitQuery> task_wait_query(std::vector<std::string> ids,
                                                 std::int64_t wait_millis);
[[nodiscard]] Status check_mail_query(const AwaitQuery& query);

// The records in the result of a wait for tasks, in the order of `ids`.
[[nodiscard]] std::vector<Change> in_given_order(const std::vector<std::string>& ids,
                                                 const QueryResult& result);
// Names the tasks that a result with the code kTimeout leaves out.
[[nodiscard]] std::string open_tasks_text(const std::vector<std::string>& ids,
                                          const QueryResult& result);

// These append the result of a wait to `body`.
[[nodiscard]] Reply task_wait_reply(Json body, const Arguments& arguments,
                                    const QueryResult& result);
[[nodiscard]] Reply inbox_reply(Json body, const Arguments& arguments, const QueryResult& result);
[[nodiscard]] Reply messages_reply(Json body, const Arguments& arguments,
                                   const QueryResult& result);

// Appends what a sender learns beyond the outcome of its write.
void add_delivery(Json& out, const Arguments& arguments, const Outcome& outcome);

}  // namespace waggle::cli
