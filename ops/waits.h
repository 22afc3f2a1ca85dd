#pragma once
// Builds the queries that wait for messages or tasks, and turns their results into replies.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ops/operation.h"
#include "protocol/message.h"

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

// The JSON-lines event that answers an operation whose command is an AwaitCommand.
[[nodiscard]] std::string_view await_event(const Operation& operation);
// Appends that operation's result to `body`.
[[nodiscard]] Reply await_reply(Json body, const Operation& operation, const Arguments& arguments,
                                const QueryResult& result);

// Appends what a sender learns beyond the outcome of its write.
void add_delivery(Json& out, const Arguments& arguments, const Outcome& outcome);

}  // namespace waggle::cli
