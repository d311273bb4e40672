/** What a member knows, as a value: step.ts makes the next one of it. */
import type { Random } from "../ports/clock.ts";
import type { Broadcast, Broadcasts } from "./broadcasts.ts";
import type { Asker, GossipMessage } from "./messages.ts";
import type { PeerAddress } from "./peer-address.ts";
import type { ToldNode } from "./push-pull.ts";
import type { GossipSettings } from "./settings.ts";
import type { Suspicion } from "./suspicion.ts";

export interface GossipNode extends ToldNode {
  /** When its state was another one last. */
  readonly changedMs: number;
}

/** A ping that waits for its answer. */
export interface Probe {
  readonly seq: number;
  readonly node: string;
  /** When others are asked; undefined when they have been. */
  readonly indirectAtMs: number | undefined;
  readonly endMs: number;
  /** Of those that were asked: how many say so if they have no answer either, and how many have. */
  readonly expectedNacks: number;
  readonly nacks: number;
}

/** A ping that somebody else asked for. */
export interface Relay {
  readonly asker: Asker;
  readonly seq: number;
  /** Whether to tell when there is no answer. */
  readonly nack: boolean;
  readonly endMs: number;
}

export interface GossipState {
  readonly settings: GossipSettings;
  /** Bytes that the seal of the cluster takes of a packet. */
  readonly sealSize: number;
  /** This member's name; it is among the nodes. */
  readonly self: string;
  readonly nodes: ReadonlyMap<string, GossipNode>;
  readonly isLeaving: boolean;
  /** 0 is well. The less well this member is, the longer it waits before it accuses others. */
  readonly weakness: number;
  readonly seq: number;
  /** Names in the order in which they are probed, and the place of the next. */
  readonly order: readonly string[];
  readonly orderAt: number;
  readonly probe: Probe | undefined;
  /** By the number of the ping. */
  readonly relays: ReadonlyMap<number, Relay>;
  readonly suspicions: ReadonlyMap<string, Suspicion>;
  /** About members. */
  readonly news: Broadcasts;
  /** Of whatever is built on memberlist. They come after the news. */
  readonly userNews: Broadcasts;
  readonly nextProbeMs: number;
  readonly nextGossipMs: number;
  readonly nextSyncMs: number;
}

export type GossipEvent =
  /** Time has gone on. */
  | { readonly kind: "time" }
  | {
      readonly kind: "packet";
      readonly from: PeerAddress;
      readonly messages: readonly GossipMessage[];
    }
  /** What another member told in a push/pull. */
  | { readonly kind: "told"; readonly nodes: readonly ToldNode[] }
  | { readonly kind: "broadcast"; readonly broadcast: Broadcast }
  /** This member describes itself anew. */
  | { readonly kind: "meta"; readonly meta: Uint8Array }
  | { readonly kind: "leave" };

export type GossipEffect =
  | {
      readonly kind: "send";
      readonly to: PeerAddress;
      readonly messages: readonly Uint8Array[];
      readonly crc: boolean;
    }
  /** Exchange everything with this member. */
  | { readonly kind: "sync"; readonly to: PeerAddress }
  | { readonly kind: "user"; readonly payload: Uint8Array }
  | {
      readonly kind: "member";
      readonly change: "joined" | "updated" | "left" | "died";
      readonly node: GossipNode;
    }
  /** Somebody was not believed. */
  | { readonly kind: "refused"; readonly why: string };

type Draft<T> = { -readonly [Key in keyof T]: T[Key] };

/** One step under way: a state of its own that may be written to, while the values in it are replaced, not changed. */
export interface StepContext {
  readonly state: Draft<GossipState>;
  readonly effects: GossipEffect[];
  readonly nowMs: number;
  readonly random: Random;
}

export function putNode({ state }: StepContext, node: GossipNode): void {
  state.nodes = new Map(state.nodes).set(node.name, node);
}

export function selfOf({ self, nodes }: GossipState): GossipNode {
  return nodes.get(self)!;
}

/** Some of a list by chance, each once. */
export function someOf<T>(list: readonly T[], count: number, random: Random): T[] {
  const left = [...list];
  const some: T[] = [];
  while (some.length < count && left.length > 0)
    some.push(...left.splice(random.int(0, left.length), 1));
  return some;
}

/** What is built on gossip. */
export interface GossipApplication {
  /** All that a member who knows nothing has to know. */
  localState(): Uint8Array;
  /** What another member knows. */
  merge(state: Uint8Array): void;
  /** One message of another member; whoever learns something from it tells it on. */
  hear(payload: Uint8Array): void;
  /** Somebody came, left or changed. */
  changed?(change: (GossipEffect & { kind: "member" })["change"], node: GossipNode): void;
}
