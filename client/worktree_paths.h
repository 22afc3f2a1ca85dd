#pragma once

// Completes a claim on files with what the process can see of its git worktree.

namespace waggle {

struct ClaimRequest;

// Adds the final slash to each path of a take that looks like a file but is a directory.
void mark_directories(ClaimRequest& request);

}  // namespace waggle
