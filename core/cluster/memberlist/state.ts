/**
 * The types and small helpers of the gossip state machine in swim.ts: what one member knows about
 * the cluster (`GossipState`), what can happen to it (`GossipEvent`), and what it asks its caller
 * to do in response (`GossipEffect`).
 */
import type { Random } from "../../ports/clock.ts";
import type { Broadcast, Broadcasts } from "./broadcasts.ts";
import type { GossipMessage, PingSource } from "./messages.ts";
import type { PeerAddress } from "./peer-address.ts";
import type { NodeInfo } from "./push-pull.ts";
import type { GossipSettings } from "./settings.ts";

/** A member of the cluster, as this member sees it. */
export interface GossipNode extends NodeInfo {
  /** When the member's state last changed. */
  readonly changedMs: number;
}

/**
 * A liveness check: a ping that awaits its ack. If that is late, other members ("relays") are asked
 * to ping the target too. A relay that gets no ack either replies with a nack.
 */
export interface Probe {
  readonly seq: number;
  readonly node: string;
  /** When to send indirect probes; undefined once they are sent. */
  readonly indirectAtMs: number | undefined;
  readonly endMs: number;
  /** How many relays support nacks, and how many have sent one. */
  readonly expectedNacks: number;
  readonly nacks: number;
}

/** A ping sent on behalf of another member. */
export interface Relay {
  /** This address and `seq` come from the request, and are used for the reply. */
  readonly source: PingSource;
  readonly seq: number;
  /** Whether to send a nack on timeout. */
  readonly nack: boolean;
  readonly endMs: number;
}

export interface GossipState {
  readonly settings: GossipSettings;
  /** The bytes per packet used by the cluster label and encryption. */
  readonly envelopeSize: number;
  /** This member's name; it is among the nodes. */
  readonly self: string;
  readonly nodes: ReadonlyMap<string, GossipNode>;
  readonly isLeaving: boolean;
  /** This member's own health; 0 is healthy. A higher score makes it slower to suspect others. */
  readonly healthScore: number;
  /** The sequence number of the last ping that this member sent. */
  readonly seq: number;
  /** The member names in probe order, and the index of the next. */
  readonly probeOrder: readonly string[];
  readonly nextProbeIndex: number;
  readonly probe: Probe | undefined;
  /** Keyed by the sequence number of this member's ping. */
  readonly relays: ReadonlyMap<number, Relay>;
  readonly suspicions: ReadonlyMap<string, Suspicion>;
  /** Queued membership messages. */
  readonly broadcasts: Broadcasts;
  /** Queued application messages, which have lower priority. */
  readonly userBroadcasts: Broadcasts;
  readonly nextProbeMs: number;
  readonly nextGossipMs: number;
  readonly nextSyncMs: number;
}

export type GossipEvent =
  /** A timer has fired. */
  | { readonly kind: "time" }
  | {
      readonly kind: "packet";
      readonly from: PeerAddress;
      readonly messages: readonly GossipMessage[];
    }
  /** Another member's member list has arrived in a full state exchange (a "push/pull"). */
  | { readonly kind: "remoteState"; readonly nodes: readonly NodeInfo[] }
  | { readonly kind: "broadcast"; readonly broadcast: Broadcast }
  /** This member's metadata has changed. */
  | { readonly kind: "meta"; readonly meta: Uint8Array }
  | { readonly kind: "leave" };

export type GossipEffect =
  | {
      readonly kind: "send";
      readonly to: PeerAddress;
      readonly messages: readonly Uint8Array[];
      readonly crc: boolean;
    }
  /** Start a push/pull with this member. */
  | { readonly kind: "sync"; readonly to: PeerAddress }
  | { readonly kind: "user"; readonly payload: Uint8Array }
  | {
      readonly kind: "member";
      readonly change: "joined" | "updated" | "left" | "died";
      readonly node: GossipNode;
    }
  /** A message was rejected. */
  | { readonly kind: "rejected"; readonly reason: string };

type Draft<T> = { -readonly [Key in keyof T]: T[Key] };

/**
 * The context of one step. `state` is a shallow copy: assign its fields, but never mutate their
 * values.
 */
export interface StepContext {
  readonly state: Draft<GossipState>;
  readonly effects: GossipEffect[];
  readonly nowMs: number;
  readonly random: Random;
}

export function putNode({ state }: StepContext, node: GossipNode): void {
  state.nodes = new Map(state.nodes).set(node.name, node);
}

export function getSelf({ self, nodes }: GossipState): GossipNode {
  return nodes.get(self)!;
}

/** Picks up to `count` distinct items at random. */
export function pickRandom<T>(list: readonly T[], count: number, random: Random): T[] {
  const remaining = [...list];
  const picked: T[] = [];
  while (picked.length < count && remaining.length > 0)
    picked.push(...remaining.splice(random.int(0, remaining.length), 1));
  return picked;
}

/** The application that runs on top of gossip, which memberlist calls the delegate. */
export interface GossipApplication {
  /** Returns the full state for a push/pull. */
  localState(): Uint8Array;
  /** Merges another member's full state. */
  merge(state: Uint8Array): void;
  /** Handles a broadcast. The application must rebroadcast anything that is new to it. */
  handleMessage(payload: Uint8Array): void;
}

/**
 * The timer of a member that is suspected to have failed. The timeout shrinks from `maxMs` to
 * `minMs` as other members confirm the suspicion.
 */
export interface Suspicion {
  readonly sinceMs: number;
  readonly minMs: number;
  readonly maxMs: number;
  /** The confirmations needed to reach the minimum timeout. */
  readonly confirmationsNeeded: number;
  /**
   * The members that have reported the suspicion. The first reporter does not count as a
   * confirmation.
   */
  readonly reporters: ReadonlySet<string>;
}
