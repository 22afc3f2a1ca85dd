#pragma once

// The Operation::build handlers of the tree rows. Each makes a TreeCommand.

#include "ops/operation.h"

namespace waggle::cli {

Status build_node_create(Request& request);
Status build_node_update(Request& request);
Status build_node_move(Request& request);
Status build_node_delete(Request& request);
Status build_node_undelete(Request& request);
Status build_node_embed(Request& request);
Status build_node_get(Request& request);
Status build_tree_show(Request& request);
Status build_tree_similar(Request& request);

}  // namespace waggle::cli
