// PouchDB's server in its lightest mode. It prints its address as `waggle serve --json` does.

import { createServer } from "node:http";

import expressPouchDB from "express-pouchdb";

import PouchDB from "./durable_pouch.mjs";

const [directory, origin] = process.argv.slice(2);
const app = expressPouchDB(PouchDB.defaults({ prefix: directory }), { mode: "minimumForPouchDB" });
const server = createServer((request, response) => {
  response.setHeader("Access-Control-Allow-Origin", origin);
  response.setHeader("Access-Control-Allow-Credentials", "true");
  if (request.method !== "OPTIONS") return app(request, response);
  response.setHeader("Access-Control-Allow-Methods", "GET, POST, PUT");
  response.setHeader("Access-Control-Allow-Headers", "Content-Type");
  response.setHeader("Access-Control-Max-Age", "7200").end();
}).listen(0, "127.0.0.1", () =>
  console.log(JSON.stringify({ http: `http://127.0.0.1:${server.address().port}` })),
);
