// The Loro side of tree.moves: replays a file of "node parent" pairs on a tree of NODES nodes, and
// prints the best of three times in microseconds.
import { readFileSync } from "node:fs";
import { LoroDoc } from "loro-crdt";

const [nodes, file] = process.argv.slice(2);
const moves = readFileSync(file, "utf8").trim().split(/\s+/).map(Number);

function measure() {
  const doc = new LoroDoc();
  const tree = doc.getTree("tree");
  const ids = Array.from({ length: Number(nodes) }, () => tree.createNode().id);
  doc.commit();
  const start = performance.now();
  for (let i = 0; i < moves.length; i += 2) tree.move(ids[moves[i]], ids[moves[i + 1]]);
  doc.commit();
  return (performance.now() - start) * 1000;
}

console.log(Math.min(measure(), measure(), measure()));
