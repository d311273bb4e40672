/**
 * A simulated network for the memberlist gossip protocol. For each packet and dial, `link` says
 * whether the path is "open", "silent" (traffic is lost) or "refused" (as by a closed port).
 */
import { Unavailable } from "../model/errors.ts";
import type { GossipHandler, GossipStream, GossipTransport } from "../ports/gossip-transport.ts";
import type { SimClock } from "./clock.ts";
import type { LinkState } from "./rpc.ts";

export interface SimGossipOptions {
  readonly clock: SimClock;
  readonly link: (from: string, to: string) => LinkState;
  readonly delayMs: (from: string, to: string) => number;
}

const DIAL_TIMEOUT_MS = 2000;

export class SimGossip {
  readonly #options: SimGossipOptions;
  readonly #handlers = new Map<string, GossipHandler>();

  constructor(options: SimGossipOptions) {
    this.#options = options;
  }

  /** Returns the transport of the member at this address. */
  transport(address: string): GossipTransport {
    return {
      listen: (handler) => void this.#handlers.set(address, handler),
      send: (to, packet) => this.#send(address, to, packet),
      dial: (to) => this.#dial(address, to),
      close: async () => this.crash(address),
    };
  }

  crash(address: string): void {
    this.#handlers.delete(address);
  }

  #send(from: string, to: string, packet: Uint8Array): void {
    const { clock, link, delayMs } = this.#options;
    if (link(from, to) !== "open") return;
    clock.after(delayMs(from, to), () => {
      // The port may have been closed while the packet was on its way.
      if (link(from, to) !== "refused") this.#handlers.get(to)?.packet(from, packet);
    });
  }

  async #dial(from: string, to: string): Promise<GossipStream> {
    const { clock, link, delayMs } = this.#options;
    if (link(from, to) === "silent") await clock.sleep(DIAL_TIMEOUT_MS);
    const handler = this.#handlers.get(to);
    if (link(from, to) !== "open" || handler === undefined)
      throw new Unavailable(`${to}: connection refused`);
    await clock.sleep(delayMs(from, to));
    const outbound = new Pipe();
    const inbound = new Pipe();
    handler.stream(createStream(from, outbound, inbound));
    return createStream(to, inbound, outbound);
  }
}

/** A one-way byte stream. */
class Pipe {
  readonly #buffers: Uint8Array[] = [];
  #isClosed = false;
  #wake = () => {};

  write(bytes: Uint8Array): void {
    if (!this.#isClosed) this.#buffers.push(bytes.slice());
    this.#wake();
  }

  async read(): Promise<Uint8Array | undefined> {
    while (this.#buffers.length === 0 && !this.#isClosed)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    return this.#buffers.shift();
  }

  close(): void {
    this.#isClosed = true;
    this.#wake();
  }
}

function createStream(from: string, incoming: Pipe, outgoing: Pipe): GossipStream {
  return {
    from,
    read: () => incoming.read(),
    write: async (bytes) => outgoing.write(bytes),
    close: () => {
      incoming.close();
      outgoing.close();
    },
  };
}
