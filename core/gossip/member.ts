/**
 * A member of a cluster at work: it tells the protocol (step.ts) what comes and what time it is, and does what the protocol
 * wants done. What is built on it, such as the store of rings, is its application.
 */
import { BadRequest } from "../model/errors.ts";
import type { Clock, Random } from "../ports/clock.ts";
import type { GossipTransport } from "../ports/gossip-transport.ts";
import type { Journal } from "../ports/journal.ts";
import type { Meter } from "../ports/meter.ts";
import type { Broadcast } from "./broadcasts.ts";
import { Conversations } from "./conversations.ts";
import { decodePacket, encodePackets } from "./packet.ts";
import { dialled, type PeerAddress } from "./peer-address.ts";
import type { Seal } from "./seal.ts";
import type { GossipSettings } from "./settings.ts";
import type {
  GossipApplication,
  GossipEffect,
  GossipEvent,
  GossipNode,
  GossipState,
} from "./state.ts";
import { firstState, type GossipSelf, nextTimeMs, step } from "./step.ts";

export interface GossipParts {
  readonly self: GossipSelf;
  readonly settings: GossipSettings;
  readonly seal: Seal;
  readonly compress: boolean;
  /** For a whole conversation. */
  readonly streamTimeoutMs: number;
  readonly transport: GossipTransport;
  readonly application: GossipApplication;
  readonly clock: Clock;
  readonly random: Random;
  readonly journal: Journal;
  readonly meter: Meter;
}

/** Packets that are being opened. */
const PACKETS_MAX = 4096;
/** How often a member that leaves looks whether all have heard it. */
const LOOK_MS = 50;

export class GossipMember {
  readonly #parts: GossipParts;
  #state: GossipState;
  readonly #ending = new AbortController();
  /** When timers are due, the next one last. */
  readonly #timers: number[] = [];
  /** The same news goes to several members, and is packed once. */
  #sent: { messages: readonly Uint8Array[]; crc: boolean; packets: Uint8Array[] } | undefined;
  readonly #conversations: Conversations;
  #packets = 0;
  #isStopped = false;

  constructor(parts: GossipParts) {
    const { self, settings, seal, transport, clock, random } = parts;
    this.#parts = parts;
    const at = { nowMs: clock.ticksMs(), random, sealSize: seal.packetSize };
    this.#state = firstState(self, settings, at);
    this.#conversations = new Conversations({
      ...parts,
      nodes: () => this.nodes(),
      heard: (event) => this.#do(event),
    });
    transport.listen({
      packet: (from, packet) => void this.#hearPacket(from, packet),
      stream: (stream) => void this.#conversations.answer(stream),
    });
    this.#arm();
  }

  /** Everybody who is known, this member too; the dead for a while. */
  nodes(): readonly GossipNode[] {
    return [...this.#state.nodes.values()];
  }

  /** Whether a member that is not in doubt is reached at this address. */
  knows(address: string): boolean {
    return this.nodes().some((node) => node.state === "alive" && dialled(node.address) === address);
  }

  /** 0 is well. */
  get weakness(): number {
    return this.#state.weakness;
  }

  /** Exchanges all with each; gives how many were reached. */
  async join(addresses: readonly PeerAddress[]): Promise<number> {
    const { journal } = this.#parts;
    const reached = await Promise.all(
      addresses.map((to) =>
        this.#conversations.exchange(to, true).then(
          () => true,
          (err) => {
            journal.log("debug", "memberlist member not reached", { member: to, err });
            return false;
          },
        ),
      ),
    );
    return reached.filter((isReached) => isReached).length;
  }

  broadcast(broadcast: Broadcast): void {
    this.#do({ kind: "broadcast", broadcast });
  }

  describe(meta: Uint8Array): void {
    if (meta.length > META_SIZE_MAX)
      throw new BadRequest(
        `a member's description has ${meta.length} bytes, at most ${META_SIZE_MAX}`,
      );
    this.#do({ kind: "meta", meta });
  }

  /** Waits until what was to be told has been told often enough, or so long. */
  async told(timeoutMs: number): Promise<void> {
    const { clock } = this.#parts;
    const endMs = clock.ticksMs() + timeoutMs;
    const hasNews = () => {
      const { news, userNews, nodes } = this.#state;
      const others = [...nodes.values()].some(
        ({ name, state }) => name !== this.#state.self && state === "alive",
      );
      return others && news.length + userNews.length > 0;
    };
    while (hasNews() && clock.ticksMs() < endMs) await clock.sleep(LOOK_MS);
  }

  /** Tells the others that it leaves. It goes on answering until it is stopped. */
  async leave(timeoutMs: number): Promise<void> {
    this.#do({ kind: "leave" });
    await this.told(timeoutMs);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#ending.abort();
    await this.#parts.transport.close();
  }

  #do(event: GossipEvent): void {
    if (this.#isStopped) return;
    const { clock, random } = this.#parts;
    const { state, effects } = step(this.#state, event, { nowMs: clock.ticksMs(), random });
    this.#state = state;
    for (const effect of effects) this.#act(effect);
    this.#arm();
  }

  /** A timer for whatever is due first. Later ones stay: mostly their time is still wanted. */
  #arm(): void {
    const nextMs = nextTimeMs(this.#state);
    if (nextMs >= (this.#timers.at(-1) ?? Number.POSITIVE_INFINITY) || this.#isStopped) return;
    this.#timers.push(nextMs);
    const { clock } = this.#parts;
    void clock.sleep(Math.max(1, nextMs - clock.ticksMs()), this.#ending.signal).then(() => {
      this.#timers.splice(this.#timers.indexOf(nextMs), 1);
      this.#do({ kind: "time" });
    });
  }

  #act(effect: GossipEffect): void {
    const { application, journal } = this.#parts;
    switch (effect.kind) {
      case "send":
        void this.#send(effect);
        break;
      case "sync":
        this.#conversations
          .exchange(effect.to, false)
          .catch((err) =>
            journal.log("debug", "no exchange with memberlist member", { member: effect.to, err }),
          );
        break;
      case "user":
        application.hear(effect.payload);
        break;
      case "member": {
        const { change, node } = effect;
        const { name: member, address } = node;
        journal.log(change === "died" ? "warn" : "info", `memberlist member ${change}`, {
          member,
          address: dialled(address),
        });
        application.changed?.(change, node);
        break;
      }
      case "refused":
        journal.log("warn", "memberlist message rejected", { why: effect.why });
        break;
    }
  }

  async #send({ to, messages, crc }: GossipEffect & { kind: "send" }): Promise<void> {
    const { seal, transport, compress, meter } = this.#parts;
    const last = this.#sent;
    const isSame =
      last?.crc === crc &&
      last.messages.length === messages.length &&
      last.messages.every((message, at) => message === messages[at]);
    const packets = isSame ? last.packets : encodePackets(messages, { compress, crc });
    this.#sent = { messages, crc, packets };
    for (const packet of packets) {
      const sealed = await seal.packet(packet);
      meter.count("loki_memberlist_tcp_transport_packets_sent_total", 1);
      meter.count("loki_memberlist_tcp_transport_packets_sent_bytes_total", sealed.length);
      transport.send(dialled(to), sealed);
    }
  }

  async #hearPacket(from: PeerAddress, packet: Uint8Array): Promise<void> {
    const { seal, journal, meter } = this.#parts;
    meter.count("loki_memberlist_tcp_transport_packets_received_total", 1);
    meter.count("loki_memberlist_tcp_transport_packets_received_bytes_total", packet.length);
    // What is not read now is told again.
    if (this.#packets >= PACKETS_MAX) return;
    this.#packets++;
    try {
      const messages = decodePacket(await seal.openPacket(packet));
      this.#do({ kind: "packet", from, messages });
    } catch (err) {
      meter.count("loki_memberlist_tcp_transport_packets_received_errors_total", 1);
      journal.log("warn", "memberlist packet refused", { from, err });
    } finally {
      this.#packets--;
    }
  }
}

const META_SIZE_MAX = 512;
