#pragma once

// The JSON of what a client carries from one membership to the next.

#include <string>
#include <string_view>

#include "gateway/namespace.h"
#include "ops/operation.h"
#include "protocol/calls/resume.h"
#include "protocol/sessions/resumption.h"

namespace waggle::gateway::http {

// The "resume" of a membership whose agent is `process`.
[[nodiscard]] std::string resumption_text(const Resumption& resumes, Incarnation process);
[[nodiscard]] Result<Resumption> parse_resumption(std::string_view text);

[[nodiscard]] Json resume_event(const ResumeChanged& changed);
[[nodiscard]] Result<ResumeCommand> parse_resume_entries(const Json::Array& entries);
// Lets the command take its place among the calls.
[[nodiscard]] Request resume_request(ResumeCommand command);

// What a call has shown or written, as the items of a "seen" line. With `lists_records`, the reply
// has the versions of its keys itself.
[[nodiscard]] Json::Array seen_json(const cli::Observed& observed, bool lists_records);
// Reads such items, or the "changes" of an event. Skips what is not a change of a stored key.
[[nodiscard]] ReceivedCommand versions_in(const Json::Array& changes);

}  // namespace waggle::gateway::http
