#pragma once

// Text output of `waggle tree`.

#include "cli/commands/operation_command.h"

namespace waggle::cli {

int print_tree_names(const Invocation& call, const Arguments& reply);
int print_tree(const Invocation& call, const Arguments& reply);
int print_similar_nodes(const Invocation& call, const Arguments& reply);
int print_node(const Invocation& call, const Arguments& reply);
int print_node_edit(const Invocation& call, const Arguments& reply);

}  // namespace waggle::cli
