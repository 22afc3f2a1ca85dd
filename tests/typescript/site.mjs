// Serves a page together with the package, on an origin of its own.

import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";

const DIST = new URL("../../bindings/typescript/dist/", import.meta.url);
const PAGE = `<script type="module">
  import * as waggle from "/index.js";
  window.waggle = waggle;
</script>`;

/** Returns the origin. By default, the page has the package as `window.waggle`. */
export async function serveSite(page = PAGE) {
  const site = createServer(async ({ url }, response) => {
    const [, script] = /^(?:\/node_modules\/waggle-swarm\/dist)?\/([\w/]+\.js)$/.exec(url) ?? [];
    response.setHeader("Content-Type", script ? "text/javascript" : "text/html");
    if (script) response.setHeader("Cache-Control", "max-age=3600"); // for reloads and further tabs
    response.end(script ? await readFile(new URL(script, DIST)) : page);
  });
  await once(site.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${site.address().port}`;
}
