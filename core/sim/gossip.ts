/** The way between simulated members of memberlist: what a link does is asked for each packet and each conversation. */
import { Unavailable } from "../model/errors.ts";
import type { GossipHearer, GossipStream, GossipTransport } from "../ports/gossip-transport.ts";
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
  readonly #hearers = new Map<string, GossipHearer>();

  constructor(options: SimGossipOptions) {
    this.#options = options;
  }

  /** As the member at this address has it. */
  transport(address: string): GossipTransport {
    return {
      listen: (hearer) => void this.#hearers.set(address, hearer),
      send: (to, packet) => this.#send(address, to, packet),
      dial: (to) => this.#dial(address, to),
      close: async () => this.crash(address),
    };
  }

  crash(address: string): void {
    this.#hearers.delete(address);
  }

  #send(from: string, to: string, packet: Uint8Array): void {
    const { clock, link, delayMs } = this.#options;
    if (link(from, to) !== "open") return;
    clock.after(delayMs(from, to), () => this.#hearers.get(to)?.packet(from, packet));
  }

  async #dial(from: string, to: string): Promise<GossipStream> {
    const { clock, link, delayMs } = this.#options;
    if (link(from, to) === "silent") await clock.sleep(DIAL_TIMEOUT_MS);
    const hearer = this.#hearers.get(to);
    if (link(from, to) !== "open" || hearer === undefined)
      throw new Unavailable(`${to}: nobody there`);
    await clock.sleep(delayMs(from, to));
    const there = new Pipe();
    const back = new Pipe();
    hearer.stream(streamOf(from, there, back));
    return streamOf(to, back, there);
  }
}

/** Bytes one way. */
class Pipe {
  readonly #pieces: Uint8Array[] = [];
  #isClosed = false;
  #wake = () => {};

  write(piece: Uint8Array): void {
    if (!this.#isClosed) this.#pieces.push(piece.slice());
    this.#wake();
  }

  async read(): Promise<Uint8Array | undefined> {
    while (this.#pieces.length === 0 && !this.#isClosed)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    return this.#pieces.shift();
  }

  close(): void {
    this.#isClosed = true;
    this.#wake();
  }
}

function streamOf(from: string, incoming: Pipe, outgoing: Pipe): GossipStream {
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
