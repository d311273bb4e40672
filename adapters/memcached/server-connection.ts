/**
 * One memcached server over one connection, by its text protocol: commands go out one after the other and answers come
 * in the same order. A server that is waited for and says nothing for its time loses the connection.
 */
import { connect, type Socket } from "node:net";
import { type ConnectionOptions, connect as connectTls } from "node:tls";

export interface ServerOptions {
  readonly host: string;
  readonly port: number;
  readonly tls?: ConnectionOptions | undefined;
  readonly timeoutMs: number;
  /** So many failures in a row, and the server is left alone for a while. */
  readonly failuresMax: number;
  readonly pauseMs: number;
  /** Bytes that may wait to be sent; what comes beyond is not. */
  readonly waitingBytesMax: number;
}

interface Waiting {
  /** Takes what there is; gives how many bytes of it were its answer, or undefined when more must come. */
  read(bytes: Buffer): number | undefined;
  fail(): void;
}

const LINE_END = "\r\n";
const STEPS = 4;

export function connectMemcached({
  host,
  port,
  tls,
}: Pick<ServerOptions, "host" | "port" | "tls">): Socket {
  return (
    tls === undefined ? connect({ host, port }) : connectTls({ ...tls, host, port })
  ).setNoDelay();
}

export class ServerConnection {
  readonly #options: ServerOptions;
  #socket: Socket | undefined;
  #waiting: Waiting[] = [];
  #received: Buffer[] = [];
  #receivedBytes = 0;
  /** So many bytes must have come before the next look at them. */
  #wantedBytes = 0;
  #failures = 0;
  #pausedUntil = 0;
  #late: ReturnType<typeof setTimeout> | undefined;

  constructor(options: ServerOptions) {
    this.#options = options;
  }

  /** Values by key; those it does not have, or does not give in time, are left out. */
  async get(keys: readonly string[]): Promise<ReadonlyMap<string, Uint8Array>> {
    const found = new Map<string, Uint8Array>();
    const read = (bytes: Buffer) => this.#readValues(bytes, found);
    await this.#send([Buffer.from(`get ${keys.join(" ")}${LINE_END}`)], read);
    return found;
  }

  async set(key: string, value: Uint8Array, expirationSeconds: number): Promise<void> {
    const head = Buffer.from(`set ${key} 0 ${expirationSeconds} ${value.length}${LINE_END}`);
    const read = (bytes: Buffer) => {
      const end = bytes.indexOf(LINE_END);
      return end < 0 ? undefined : end + 2;
    };
    await this.#send([head, Buffer.from(value), Buffer.from(LINE_END)], read);
  }

  close(): void {
    this.#socket?.destroy();
    this.#lose();
  }

  /** `VALUE key flags size`, the bytes, and so on until `END`. */
  #readValues(bytes: Buffer, found: Map<string, Uint8Array>): number | undefined {
    let at = 0;
    for (;;) {
      const end = bytes.indexOf(LINE_END, at);
      if (end < 0) return undefined;
      const [word, key, , size] = bytes.toString("latin1", at, end).split(" ");
      // An error is an answer without values.
      if (word !== "VALUE") return end + 2;
      const start = end + 2;
      const stop = start + Number(size);
      if (bytes.length < stop + 2) {
        this.#wantedBytes = stop + 2;
        return undefined;
      }
      found.set(key!, bytes.subarray(start, stop));
      at = stop + 2;
    }
  }

  #send(parts: readonly Buffer[], read: Waiting["read"]): Promise<void> {
    const { waitingBytesMax } = this.#options;
    if (performance.now() < this.#pausedUntil) return Promise.resolve();
    const socket = this.#open();
    if (socket.writableLength > waitingBytesMax) return Promise.resolve();
    return new Promise((done) => {
      this.#waiting.push({
        fail: done,
        read: (bytes) => {
          const size = read(bytes);
          if (size !== undefined) done();
          return size;
        },
      });
      if (this.#late === undefined) this.#watch();
      // What is asked in one turn leaves in one packet.
      if (socket.writableCorked === 0) {
        socket.cork();
        setImmediate(() => socket.uncork());
      }
      for (const part of parts) socket.write(part);
    });
  }

  /** The time begins anew. It is counted in steps, so that a moment in which this process was busy is not the server's fault. */
  #watch(stepsLeft = STEPS): void {
    clearTimeout(this.#late);
    this.#late = undefined;
    if (this.#waiting.length === 0) return;
    if (stepsLeft === 0) this.close();
    else this.#late = setTimeout(() => this.#watch(stepsLeft - 1), this.#options.timeoutMs / STEPS);
  }

  #open(): Socket {
    if (this.#socket !== undefined) return this.#socket;
    const socket = connectMemcached(this.#options);
    this.#socket = socket;
    socket.on("data", (bytes: Buffer) => {
      this.#take(bytes);
      this.#watch();
    });
    socket.on("error", () => {});
    socket.on("close", () => this.#socket === socket && this.#lose());
    // Nothing is lost with a cache, so it keeps no process alive.
    socket.unref();
    return socket;
  }

  #take(bytes: Buffer): void {
    this.#received.push(bytes);
    this.#receivedBytes += bytes.length;
    if (this.#receivedBytes < this.#wantedBytes) return;
    let all = this.#received.length === 1 ? bytes : Buffer.concat(this.#received);
    this.#wantedBytes = 0;
    while (all.length > 0) {
      const [next] = this.#waiting;
      const size = next?.read(all);
      if (size === undefined) break;
      this.#waiting.shift();
      this.#failures = 0;
      all = all.subarray(size);
    }
    this.#received = all.length > 0 ? [all] : [];
    this.#receivedBytes = all.length;
  }

  /** Whoever waits has waited for nothing. */
  #lose(): void {
    const { failuresMax, pauseMs } = this.#options;
    const waiting = this.#waiting;
    this.#socket = undefined;
    this.#waiting = [];
    this.#watch();
    this.#received = [];
    this.#receivedBytes = 0;
    this.#wantedBytes = 0;
    if (waiting.length > 0 && ++this.#failures >= failuresMax) {
      this.#pausedUntil = performance.now() + pauseMs;
      this.#failures = 0;
    }
    for (const { fail } of waiting) fail();
  }
}
