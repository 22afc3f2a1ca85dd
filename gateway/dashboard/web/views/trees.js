// Node trees: a list of the trees, and the outline of one.

import { h } from "../core/dom.js";
import { number } from "../core/format.js";
import { query } from "../core/queries.js";
import { linkTo, route } from "../core/route.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { titledValue, valueBlock } from "../ui/values.js";
import {
  badge,
  card,
  empty,
  facts,
  itemLink,
  keyLink,
  loaded,
  muted,
  split,
} from "../ui/widgets.js";

// Finding a tree's top level takes time in proportion to its size.
const OUTLINE_POLLING = { every: 5000 };

function treeList() {
  return [
    filters("Filter by name"),
    listing(query("tree_page", pageArgs(), { keep: true }), {
      idOf: (row) => row.tree,
      columns: {
        Tree: ({ tree }) => h("a.item", { href: linkTo("trees", { tree }) }, tree),
        Nodes: (row) => number(row.nodes),
        Embeddings: (row) => [number(row.embeddings), row.model && muted(` · ${row.model}`)],
      },
      none: empty("No trees", "Create a node:", "waggle tree create notes inbox"),
    }),
  ];
}

/** @type {(tree: string, node: TreeNode) => VNode} */
function details(tree, node) {
  const { parent, metadata } = node;
  return card(
    node.node,
    facts({
      Parent: parent ? itemLink(parent, parent) : "top level",
      Type: node.type,
      State: node.deleted && badge("deleted"),
      Embedding: node.has_embedding ? "yes" : "no",
      History: keyLink(`~tree/${tree}/text/${node.node}`),
    }),
    valueBlock(node.content),
    Object.keys(metadata).length > 0 && titledValue("Metadata", metadata),
  );
}

/** @param {string} tree */
function outline(tree) {
  const { under, after, id } = route().params;
  const page = query("node_page", { tree, node: under, after }, OUTLINE_POLLING);
  /** @type {(node: string, label: string) => VNode} */
  const subtreeLink = (node, label) =>
    h("a", { href: linkTo("trees", { tree, under: node }) }, label);
  const list = listing(page, {
    idOf: (row) => row.node,
    columns: {
      Node: (row) =>
        h(
          "div.node",
          { style: `--depth: ${row.depth}` },
          itemLink(row.node, row.node),
          row.deleted && badge("deleted"),
          row.type && muted(row.type),
        ),
      Text: (row) => h("span.preview", {}, row.preview),
      Children: ({ node, children, folded }) =>
        children > 0 && subtreeLink(node, folded ? `Show ${number(children)}` : number(children)),
    },
    none: empty("No nodes here"),
  });
  return [
    h(
      "div.tabs.path",
      {},
      h("a", { href: linkTo("trees") }, "All trees"),
      subtreeLink("", tree),
      page.data?.path.map((node) => subtreeLink(node, node)),
    ),
    split(list, id && loaded(query("node_get", { tree, node: id }), (node) => details(tree, node))),
  ];
}

export function trees() {
  const { tree } = route().params;
  return tree ? outline(tree) : treeList();
}
