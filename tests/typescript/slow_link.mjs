// A TCP relay on loopback whose connections share one slow link.

import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

const PACKET_BYTES = 1400;

export class SlowLink {
  /** The bytes that have passed in each direction. */
  up = { bytes: 0, freeAt: 0 };
  down = { bytes: 0, freeAt: 0 };
  #sockets = new Set();
  #server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => this.#accept(near));

  /** `rate` is in bytes per second, and `delay` in milliseconds each way. */
  static async open(target, rate, delay) {
    const link = Object.assign(new SlowLink(), { port: new URL(target).port, rate, delay });
    await once(link.#server.listen(0, "127.0.0.1").unref(), "listening");
    link.url = `http://127.0.0.1:${link.#server.address().port}`;
    return link;
  }

  /** Refuses new connections. */
  close() {
    return once(this.#server.close(), "close");
  }

  /** Ends the connections that are open now. */
  cut() {
    for (const socket of this.#sockets) socket.destroy();
  }

  async #accept(near) {
    this.#add(near);
    await sleep(2 * this.delay); // the handshake
    const options = { host: "127.0.0.1", port: this.port, allowHalfOpen: true, noDelay: true };
    const far = this.#add(connect(options));
    void this.#carry(near, far, this.up);
    void this.#carry(far, near, this.down);
  }

  #add(socket) {
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    return socket.unref().on("error", () => {});
  }

  async #carry(from, to, direction) {
    const later = (action) => setTimeout(action, this.delay);
    try {
      for await (const data of from.iterator({ destroyOnReturn: false }))
        for (let at = 0; at < data.length; at += PACKET_BYTES) {
          if (to.destroyed) return from.destroy();
          const packet = data.subarray(at, at + PACKET_BYTES);
          const now = performance.now();
          direction.freeAt = Math.max(direction.freeAt, now) + (1000 * packet.length) / this.rate;
          direction.bytes += packet.length;
          await sleep(direction.freeAt - now);
          later(() => to.write(packet));
        }
      later(() => to.end());
    } catch {
      later(() => to.destroy());
    }
  }
}
