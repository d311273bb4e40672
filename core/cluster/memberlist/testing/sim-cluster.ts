/** A discrete-event simulation of a memberlist cluster, with packet delay and loss. */
import { Random } from "../../../sim/random.ts";
import type { Broadcast } from "../broadcasts.ts";
import { decodePacket, encodePackets } from "../packet.ts";
import { decodePushPull, encodePushPull } from "../push-pull.ts";
import type { GossipSettings } from "../settings.ts";
import type { GossipEffect, GossipEvent, GossipState } from "../state.ts";
import { createInitialState, nextDeadlineMs, step } from "../swim.ts";

const DELAY_MS = 2;
const CHECK_INTERVAL_MS = 100;
const NO_BYTES = new Uint8Array();

interface ScheduledEvent {
  readonly atMs: number;
  /** Events with the same time run in the order in which they were scheduled. */
  readonly order: number;
  readonly run: () => void;
}

export class SimCluster {
  nowMs = 0;
  readonly random: Random;
  readonly members = new Map<string, GossipState>();
  /** The addresses of killed or partitioned members, whose packets are all lost. */
  readonly unreachable = new Set<string>();
  /** The probability that any other packet is lost. */
  packetLossRate = 0;
  /** Each member's effects other than `send` and `sync`, by address. */
  readonly effects = new Map<string, GossipEffect[]>();
  readonly #settings: GossipSettings;
  #events: ScheduledEvent[] = [];
  #order = 0;

  constructor(settings: GossipSettings, seed = 1) {
    this.#settings = settings;
    this.random = new Random(seed);
  }

  /** Starts a member that knows no others. */
  add(number: number): string {
    const name = `n${number}`;
    const address = memberAddress(number);
    const self = { name, address, meta: NO_BYTES, versions: [1, 5, 2, 0, 0, 0] as const };
    // The cluster itself supplies `nowMs` and `random`.
    this.members.set(address, createInitialState(self, this.#settings, this));
    this.effects.set(address, []);
    this.#scheduleTimer(address);
    return address;
  }

  /** Does a push/pull between two members, as a join does. */
  sync(from: string, to: string): void {
    if (this.unreachable.has(from) || this.unreachable.has(to)) return;
    const nodeLists = [from, to].map((address) => {
      const nodes = [...this.members.get(address)!.nodes.values()];
      return decodePushPull(encodePushPull({ join: true, nodes, userState: NO_BYTES })).nodes;
    });
    this.dispatch(to, { kind: "remoteState", nodes: nodeLists[0]! });
    this.dispatch(from, { kind: "remoteState", nodes: nodeLists[1]! });
  }

  broadcast(from: string, broadcast: Broadcast): void {
    this.dispatch(from, { kind: "broadcast", broadcast });
  }

  dispatch(address: string, event: GossipEvent): void {
    const before = this.members.get(address);
    if (before === undefined || this.unreachable.has(address)) return;
    const { state, effects } = step(before, event, this);
    this.members.set(address, state);
    for (const effect of effects) this.#runEffect(address, effect);
    this.#scheduleTimer(address);
  }

  /**
   * Runs until a periodic check of `isDone` passes. Returns the elapsed time, or undefined after
   * `ms`.
   */
  run(ms: number, isDone: () => boolean = () => false): number | undefined {
    const startMs = this.nowMs;
    let nextCheckMs = startMs;
    for (;;) {
      if (this.nowMs >= nextCheckMs) {
        if (isDone()) return this.nowMs - startMs;
        nextCheckMs = this.nowMs + CHECK_INTERVAL_MS;
      }
      this.#events.sort((a, b) => b.atMs - a.atMs || b.order - a.order);
      const next = this.#events.at(-1);
      if (next === undefined || next.atMs > startMs + ms) break;
      this.#events.pop();
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
    }
    this.nowMs = startMs + ms;
    return undefined;
  }

  #runEffect(from: string, effect: GossipEffect): void {
    if (effect.kind === "sync") this.#schedule(DELAY_MS, () => this.sync(from, effect.to));
    else if (effect.kind !== "send") this.effects.get(from)!.push(effect);
    else {
      const packets = encodePackets(effect.messages, { compress: false, crc: effect.crc });
      for (const packet of packets) {
        if (this.unreachable.has(effect.to) || this.random.chance(this.packetLossRate)) continue;
        const event = { kind: "packet", from, messages: decodePacket(packet) } as const;
        this.#schedule(DELAY_MS + this.random.int(0, DELAY_MS), () =>
          this.dispatch(effect.to, event),
        );
      }
    }
  }

  #scheduleTimer(address: string): void {
    const state = this.members.get(address)!;
    const atMs = nextDeadlineMs(state);
    this.#schedule(atMs - this.nowMs, () => {
      // If the state has changed since, a newer timer has replaced this one.
      if (this.members.get(address) === state) this.dispatch(address, { kind: "time" });
    });
  }

  #schedule(ms: number, run: () => void): void {
    this.#events.push({ atMs: this.nowMs + Math.max(0, ms), order: this.#order++, run });
  }
}

export function memberAddress(number: number): string {
  return `10.0.${number >> 8}.${number & 255}:7946`;
}
