// LangGraph's own validation suite for checkpointers. It runs under Vitest.

import * as suite from "@langchain/langgraph-checkpoint-validation";
import { WaggleSaver } from "waggle-swarm/langgraph";

import { Server } from "./server.mjs";

let server;
let savers = 0;
const initializer = {
  checkpointerName: "waggle-swarm/langgraph",
  beforeAllTimeout: 60_000,
  beforeAll: async () => void (server = await new Server().start()),
  afterAll: () => server.close(),
  createCheckpointer: () => new WaggleSaver({ url: server.url, prefix: `saver-${savers++}` }),
  destroyCheckpointer: (saver) => saver.close(),
};

suite.validate(initializer);
suite.deltaChannelHistoryTests(initializer);
