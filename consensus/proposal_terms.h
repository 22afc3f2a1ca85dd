#pragma once

// What a signed vote is about. A vote's key names a proposal by its id, which may be used again,
// and the coordinator that shows the proposal is one of those whom signed votes are to guard
// against. So the voter signs, beside its word, the hash of what was fixed when the proposal
// opened, as it found it: title, body, writes, rule, electorate, time.

#include <string>
#include <string_view>

namespace waggle {

// In the metadata of a vote.
inline constexpr const char* kTermsName = "terms";

// `document`: of an open or closed proposal (consensus/proposal.h). BLAKE2b of its canonical text
// without what is added later, in 64 hexadecimal digits. Empty: it is no JSON object.
[[nodiscard]] std::string proposal_terms(std::string_view document);

}  // namespace waggle
