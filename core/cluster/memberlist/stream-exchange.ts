/**
 * Handles the TCP streams between gossip members. Most carry a "push/pull": one member sends its
 * full state, the other responds with its own, and both merge what they received.
 */

import { withTimeout } from "../../lib/concurrency/timeout.ts";
import { BadRequest, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { GossipStream, GossipTransport } from "../../ports/gossip-transport.ts";
import type { Logger } from "../../ports/logger.ts";
import { type PeerAddress, toDialAddress } from "./peer-address.ts";
import type { PushPull } from "./push-pull.ts";
import type { GossipApplication, GossipEvent, GossipNode } from "./state.ts";
import { readMessage, type StreamMessage, type StreamOptions, writeMessage } from "./stream.ts";

interface StreamExchangeDeps extends StreamOptions {
  readonly self: { readonly name: string };
  readonly streamTimeoutMs: number;
  readonly transport: GossipTransport;
  readonly application: GossipApplication;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly nodes: () => readonly GossipNode[];
  readonly onEvent: (event: GossipEvent) => void;
}

/** The limit on concurrent incoming streams. */
const MAX_STREAMS = 128;

export class StreamExchange {
  readonly #deps: StreamExchangeDeps;
  #activeStreams = 0;
  /** The last address that accepted a connection, but with which the exchange then failed. */
  refusedBy: PeerAddress | undefined;

  constructor(deps: StreamExchangeDeps) {
    this.#deps = deps;
  }

  #buildPushPull(join: boolean): StreamMessage {
    const userState = this.#deps.application.localState();
    return { kind: "pushPull", state: { join, nodes: this.#deps.nodes(), userState } };
  }

  async pushPull(to: PeerAddress, join: boolean): Promise<void> {
    const stream = await this.#deps.transport.dial(toDialAddress(to));
    await this.#runAndClose(stream, async () => {
      await writeMessage(stream, this.#buildPushPull(join), this.#deps);
      const response = await readMessage(stream, this.#deps, { isResponse: true });
      if (response.kind === "error") throw new BadRequest(`${to} says: ${response.text}`);
      this.#mergeRemoteState(response, to);
    }).catch((error) => {
      this.refusedBy = to;
      throw error;
    });
  }

  #mergeRemoteState(message: StreamMessage, from: string): void {
    if (message.kind !== "pushPull") throw new BadRequest(`${from} responded with ${message.kind}`);
    const { nodes, userState } = message.state;
    this.#deps.onEvent({ kind: "remoteState", nodes });
    if (userState.length > 0) this.#deps.application.merge(userState);
  }

  async handleIncoming(stream: GossipStream): Promise<void> {
    const { application, logger } = this.#deps;
    if (this.#activeStreams >= MAX_STREAMS) {
      stream.close();
      return;
    }
    this.#activeStreams++;
    await this.#runAndClose(stream, async () => {
      const message = await readMessage(stream, this.#deps);
      if (message.kind === "pushPull") {
        await writeMessage(stream, this.#buildPushPull(message.state.join), this.#deps, {
          isResponse: true,
        });
        this.#mergeRemoteState(message, stream.from);
      } else if (message.kind === "ping") {
        const ack = { kind: "ack", seq: message.seq } as const;
        // A ping that names another member gets no ack.
        if (message.node === "" || message.node === this.#deps.self.name)
          await writeMessage(stream, ack, this.#deps, { isResponse: true });
      } else if (message.kind === "user") application.handleMessage(message.payload);
    }).catch((err) => logger.log("warn", "memberlist stream failed", { from: stream.from, err }));
    this.#activeStreams--;
  }

  /** Closes the stream when the work ends or times out. */
  async #runAndClose(stream: GossipStream, work: () => Promise<void>): Promise<void> {
    const { clock, streamTimeoutMs } = this.#deps;
    try {
      await withTimeout({ clock, ms: streamTimeoutMs }, work);
    } finally {
      stream.close();
    }
  }
}

const FETCH_TIMEOUT_MS = 10_000;
const EMPTY_STATE: PushPull = { join: false, nodes: [], userState: new Uint8Array() };

/** Fetches a member's full state by sending an empty push/pull, without joining the cluster. */
export async function fetchMemberState(
  transport: Pick<GossipTransport, "dial">,
  address: string,
  options: StreamOptions & { readonly clock: Clock },
): Promise<PushPull> {
  const stream = await transport.dial(address);
  try {
    await writeMessage(stream, { kind: "pushPull", state: EMPTY_STATE }, options);
    const timeout = { clock: options.clock, ms: FETCH_TIMEOUT_MS };
    const read = () => readMessage(stream, options, { isResponse: true });
    const response = await withTimeout(timeout, read).catch((cause) => {
      const hint = "it is not a memberlist member, or its cluster has another label or secret";
      throw new Unavailable(`${address} is not responding: ${hint}`, { cause });
    });
    if (response.kind === "pushPull") return response.state;
    const text =
      response.kind === "error" ? response.text : `unexpected response of type ${response.kind}`;
    throw new BadRequest(`${address} says: ${text}`);
  } finally {
    stream.close();
  }
}
