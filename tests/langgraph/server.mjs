// A real coordinator for one test.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const PROGRAM = process.env.WAGGLE_PROGRAM;
const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("WAGGLE_"));
const env = Object.fromEntries(inherited);

export class Server {
  directory = mkdtempSync(join(tmpdir(), "waggle-langgraph-"));
  data = join(this.directory, "store");
  url = "http://127.0.0.1:0";

  async start(config = "", ...flags) {
    const file = join(this.directory, "waggle.toml");
    writeFileSync(file, config);
    const addresses = ["--listen", "tcp://127.0.0.1:0", "--http", new URL(this.url).host];
    const paths = ["--config", file, "--data", this.data];
    const args = ["serve", "--json", ...addresses, ...paths, ...flags];
    this.process = spawn(PROGRAM, args, { env, stdio: ["ignore", "pipe", "ignore"] });
    this.exited = once(this.process, "exit");
    const { value } = await createInterface(this.process.stdout)[Symbol.asyncIterator]().next();
    ({ http: this.url, endpoint: this.endpoint } = JSON.parse(value));
    return this;
  }

  run(...args) {
    return execFileSync(PROGRAM, args, { env, encoding: "utf8" }).trim();
  }

  /** Restarts at the same URL. */
  async restore(snapshot) {
    await this.kill();
    this.data += "-restored";
    this.run("snapshot", "restore", snapshot, "--store", this.data);
    await this.start();
  }

  async kill() {
    this.process?.kill("SIGKILL");
    await this.exited;
  }

  async close() {
    await this.kill();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
