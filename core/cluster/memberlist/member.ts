/**
 * Runs a cluster member: feeds packets and timer events to the state machine in swim.ts and
 * executes its effects. An application, such as the ring store, runs on top.
 */
import { BadRequest } from "../../model/errors.ts";
import type { Clock, Random } from "../../ports/clock.ts";
import type { GossipTransport } from "../../ports/gossip-transport.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { type Broadcast, findDelayMs } from "./broadcasts.ts";
import type { Envelope } from "./envelope.ts";
import { decodePacket, encodePackets } from "./packet.ts";
import { type PeerAddress, toDialAddress } from "./peer-address.ts";
import type { GossipSettings } from "./settings.ts";
import type {
  GossipApplication,
  GossipEffect,
  GossipEvent,
  GossipNode,
  GossipState,
} from "./state.ts";
import { StreamExchange } from "./stream-exchange.ts";
import { createInitialState, type GossipSelf, nextDeadlineMs, step } from "./swim.ts";

export interface GossipDeps {
  readonly self: GossipSelf;
  readonly settings: GossipSettings;
  readonly envelope: Envelope;
  readonly compress: boolean;
  /** The timeout for a whole stream exchange. */
  readonly streamTimeoutMs: number;
  readonly transport: GossipTransport;
  readonly application: GossipApplication;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly meter: Meter;
}

/** The limit on packets being decoded at once. */
const MAX_PACKETS_IN_FLIGHT = 4096;
/** How often a leaving member checks whether its broadcasts have been sent. */
const FLUSH_POLL_MS = 50;

export class GossipMember {
  readonly #deps: GossipDeps;
  #state: GossipState;
  readonly #controller = new AbortController();
  /** The deadlines of the pending timers, earliest last. */
  readonly #timers: number[] = [];
  /** Caches the last encoding, because the same broadcasts go to several members. */
  #lastEncoded:
    | { messages: readonly Uint8Array[]; crc: boolean; packets: Uint8Array[] }
    | undefined;
  readonly #streams: StreamExchange;
  #packetsInFlight = 0;
  #isStopped = false;

  constructor(deps: GossipDeps) {
    const { self, settings, envelope, transport, clock, random } = deps;
    this.#deps = deps;
    const context = { nowMs: clock.ticksMs(), random, envelopeSize: envelope.overheadBytes };
    this.#state = createInitialState(self, settings, context);
    this.#streams = new StreamExchange({
      ...deps,
      nodes: () => this.nodes(),
      onEvent: (event) => this.#dispatch(event),
    });
    transport.listen({
      packet: (from, packet) => void this.#handlePacket(from, packet),
      stream: (stream) => void this.#streams.handleIncoming(stream),
    });
    this.#scheduleTimer();
  }

  /** Returns all known members, including this one and the recently dead. */
  nodes(): readonly GossipNode[] {
    return [...this.#state.nodes.values()];
  }

  /** Whether a member that is alive, not merely suspect, has this address. */
  hasAliveMember(address: string): boolean {
    return this.nodes().some(
      (node) => node.state === "alive" && toDialAddress(node.address) === address,
    );
  }

  /**
   * This member's own health score, as defined by the Lifeguard extension of SWIM. 0 is healthy;
   * higher is worse.
   */
  get healthScore(): number {
    return this.#state.healthScore;
  }

  /** Exchanges full state (a "push/pull") with each address, and returns how many were reached. */
  async join(addresses: readonly PeerAddress[]): Promise<number> {
    const { logger } = this.#deps;
    const reached = await Promise.all(
      addresses.map((to) =>
        this.#streams.pushPull(to, true).then(
          () => true,
          (err) => {
            logger.log("debug", "memberlist member not reached", { member: to, err });
            return false;
          },
        ),
      ),
    );
    return reached.filter((isReached) => isReached).length;
  }

  get refusedBy(): PeerAddress | undefined {
    return this.#streams.refusedBy;
  }

  broadcast(broadcast: Broadcast): void {
    this.#dispatch({ kind: "broadcast", broadcast });
  }

  setMeta(meta: Uint8Array): void {
    if (meta.length > MAX_META_SIZE)
      throw new BadRequest(`member metadata has ${meta.length} bytes, at most ${MAX_META_SIZE}`);
    this.#dispatch({ kind: "meta", meta });
  }

  /** Waits until the broadcasts that may not wait are fully retransmitted, or the timeout passes. */
  async flushBroadcasts(timeoutMs: number): Promise<void> {
    const { clock } = this.#deps;
    const endMs = clock.ticksMs() + timeoutMs;
    const hasPending = () => {
      const { broadcasts, userBroadcasts, nodes } = this.#state;
      const hasAlivePeers = [...nodes.values()].some(
        ({ name, state }) => name !== this.#state.self && state === "alive",
      );
      return hasAlivePeers && findDelayMs([...broadcasts, ...userBroadcasts]) === 0;
    };
    while (hasPending() && clock.ticksMs() < endMs) await clock.sleep(FLUSH_POLL_MS);
  }

  /** Announces that this member is leaving. It keeps responding until it is stopped. */
  async leave(timeoutMs: number): Promise<void> {
    this.#dispatch({ kind: "leave" });
    await this.flushBroadcasts(timeoutMs);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#controller.abort();
    await this.#deps.transport.close();
  }

  #dispatch(event: GossipEvent): void {
    if (this.#isStopped) return;
    const { clock, random } = this.#deps;
    const { state, effects } = step(this.#state, event, { nowMs: clock.ticksMs(), random });
    this.#state = state;
    for (const effect of effects) this.#runEffect(effect);
    this.#scheduleTimer();
  }

  /**
   * Sets a timer for the next deadline. Later timers are kept, since they are usually still needed.
   */
  #scheduleTimer(): void {
    const nextMs = nextDeadlineMs(this.#state);
    if (nextMs >= (this.#timers.at(-1) ?? Number.POSITIVE_INFINITY) || this.#isStopped) return;
    this.#timers.push(nextMs);
    const { clock } = this.#deps;
    void clock.sleep(Math.max(1, nextMs - clock.ticksMs()), this.#controller.signal).then(() => {
      this.#timers.splice(this.#timers.indexOf(nextMs), 1);
      this.#dispatch({ kind: "time" });
    });
  }

  #runEffect(effect: GossipEffect): void {
    const { application, logger } = this.#deps;
    switch (effect.kind) {
      case "send":
        void this.#send(effect);
        break;
      case "sync":
        this.#streams
          .pushPull(effect.to, false)
          .catch((err) =>
            logger.log("debug", "memberlist push/pull failed", { member: effect.to, err }),
          );
        break;
      case "user":
        application.handleMessage(effect.payload);
        break;
      case "member": {
        const { change, node } = effect;
        const { name: member, address } = node;
        logger.log(change === "died" ? "warn" : "info", `memberlist member ${change}`, {
          member,
          address: toDialAddress(address),
        });
        break;
      }
      case "rejected":
        logger.log("warn", "memberlist message rejected", { why: effect.reason });
        break;
    }
  }

  async #send({ to, messages, crc }: GossipEffect & { kind: "send" }): Promise<void> {
    const { envelope, transport, compress, meter } = this.#deps;
    const last = this.#lastEncoded;
    const isSame =
      last?.crc === crc &&
      last.messages.length === messages.length &&
      last.messages.every((message, index) => message === messages[index]);
    const packets = isSame ? last.packets : encodePackets(messages, { compress, crc });
    this.#lastEncoded = { messages, crc, packets };
    for (const packet of packets) {
      const wrapped = await envelope.wrapPacket(packet);
      meter.count("loki_memberlist_tcp_transport_packets_sent_total", 1);
      meter.count("loki_memberlist_tcp_transport_packets_sent_bytes_total", wrapped.length);
      transport.send(toDialAddress(to), wrapped);
    }
  }

  async #handlePacket(from: PeerAddress, packet: Uint8Array): Promise<void> {
    const { envelope, logger, meter } = this.#deps;
    meter.count("loki_memberlist_tcp_transport_packets_received_total", 1);
    meter.count("loki_memberlist_tcp_transport_packets_received_bytes_total", packet.length);
    // Dropping is safe, because gossip retransmits.
    if (this.#packetsInFlight >= MAX_PACKETS_IN_FLIGHT) return;
    this.#packetsInFlight++;
    try {
      const messages = decodePacket(await envelope.unwrapPacket(packet));
      this.#dispatch({ kind: "packet", from, messages });
    } catch (err) {
      meter.count("loki_memberlist_tcp_transport_packets_received_errors_total", 1);
      logger.log("warn", "memberlist packet rejected", { from, err });
    } finally {
      this.#packetsInFlight--;
    }
  }
}

const MAX_META_SIZE = 512;
