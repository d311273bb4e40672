/** Adapts a TCP socket to GossipStream. Bytes are read on demand, so none accumulate here. */
import type { Socket } from "node:net";
import { Unavailable } from "../../../core/model/errors.ts";
import type { GossipStream } from "../../../core/ports/gossip-transport.ts";

export class SocketStream implements GossipStream {
  readonly from: string;
  readonly #socket: Socket;
  readonly #received: Uint8Array[] = [];
  #ended = false;
  #error: Error | undefined;
  /** Resumes the `read` that is waiting for the socket, if there is one. */
  #wake = () => {};

  constructor(socket: Socket, from: string) {
    this.from = from;
    this.#socket = socket;
    socket.on("data", (bytes: Uint8Array) => {
      this.#received.push(bytes);
      socket.pause();
      this.#wake();
    });
    socket.on("error", (error) => {
      this.#error = error;
      this.#wake();
    });
    for (const end of ["end", "close"] as const) {
      socket.on(end, () => {
        this.#ended = true;
        this.#wake();
      });
    }
  }

  async read(): Promise<Uint8Array | undefined> {
    for (;;) {
      const next = this.#received.shift();
      if (next !== undefined) return next;
      if (this.#error !== undefined) throw unavailable(this.from, this.#error);
      if (this.#ended) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#socket.resume();
      });
    }
  }

  /** Pushes bytes back, so that the next `read` returns them. */
  unread(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#received.unshift(bytes);
  }

  write(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket.write(bytes, (error) => {
        if (error) reject(unavailable(this.from, error));
        else resolve();
      });
    });
  }

  /** Pending writes are still flushed. */
  close(): void {
    this.#socket.end();
    this.#socket.destroySoon();
  }
}

/** Wraps a socket error, adding the address to its message. */
export function unavailable(address: string, cause: Error): Unavailable {
  return new Unavailable(`${address}: ${cause.message}`, { cause });
}
