// A checkpointer for LangGraph. docs/clients/langgraph.md describes it.

export { DamagedCheckpoint } from "./chunks.js";
export type { HeldThread, ThreadHoldOptions } from "./holds.js";
export { type SaverOptions, type ThreadInfo, type ThreadOrConfig, WaggleSaver } from "./saver.js";
