/**
 * memberlist's protocol (SWIM with Lifeguard's additions) as a value and a function: what a member knows and what happens
 * give what it knows next and what is to be done. Sockets, timers and chance are elsewhere, so a hundred members and ten
 * minutes fit into a test of a second.
 */
import type { Random } from "../ports/clock.ts";
import { withBroadcast } from "./broadcasts.ts";
import type { GossipMessage, Versions } from "./messages.ts";
import type { PeerAddress } from "./peer-address.ts";
import { advanceProbe, endRelays, hearProbe, isHere } from "./probe.ts";
import { takeNews } from "./send.ts";
import type { GossipSettings } from "./settings.ts";
import {
  type GossipEffect,
  type GossipEvent,
  type GossipState,
  putNode,
  type StepContext,
  selfOf,
  someOf,
} from "./state.ts";
import { hear, hearAll, livingOf, tellOfSelf } from "./state-messages.ts";
import { endOf } from "./suspicion.ts";

export interface GossipSelf {
  readonly name: string;
  readonly address: PeerAddress;
  readonly meta: Uint8Array;
  readonly versions: Versions;
}

/** A member that knows nobody yet. */
export function firstState(
  { name, ...self }: GossipSelf,
  settings: GossipSettings,
  { nowMs, random, sealSize = 0 }: { nowMs: number; random: Random; sealSize?: number },
): GossipState {
  const node = { name, ...self, incarnation: 1, state: "alive", changedMs: nowMs } as const;
  // Members that are started together do not all speak at once.
  const soon = (intervalMs: number) => nowMs + random.int(0, Math.max(1, intervalMs));
  const context: StepContext = {
    ...{ nowMs, random, effects: [] },
    state: {
      ...{ settings, sealSize, self: name, nodes: new Map([[name, node]]), isLeaving: false },
      ...{ weakness: 0, seq: 0, order: [name], orderAt: 0, probe: undefined, relays: new Map() },
      ...{ suspicions: new Map(), news: [], userNews: [] },
      nextProbeMs: soon(settings.probeIntervalMs),
      nextGossipMs: soon(settings.gossipIntervalMs),
      nextSyncMs: soon(settings.syncIntervalMs),
    },
  };
  tellOfSelf(context);
  return context.state;
}

export function step(
  state: GossipState,
  event: GossipEvent,
  { nowMs, random }: { nowMs: number; random: Random },
): { state: GossipState; effects: readonly GossipEffect[] } {
  const context: StepContext = { state: { ...state }, effects: [], nowMs, random };
  switch (event.kind) {
    case "time":
      passTime(context);
      break;
    case "packet":
      for (const message of event.messages) hearMessage(context, message, event.from);
      break;
    case "told":
      hearAll(context, event.nodes);
      break;
    case "broadcast":
      context.state.userNews = withBroadcast(context.state.userNews, event.broadcast);
      break;
    case "meta": {
      const self = selfOf(state);
      putNode(context, { ...self, meta: event.meta, incarnation: self.incarnation + 1 });
      tellOfSelf(context);
      break;
    }
    case "leave": {
      const { name, incarnation } = selfOf(state);
      context.state.isLeaving = true;
      hear(context, { kind: "dead", incarnation, node: name, from: name });
      break;
    }
  }
  return context;
}

/** When time is to be told next; never later than this. */
export function nextTimeMs(state: GossipState): number {
  const { probe, relays, suspicions, nodes, news, userNews } = state;
  const times = [state.nextSyncMs];
  if (probe === undefined) times.push(state.nextProbeMs);
  else times.push(probe.endMs, probe.indirectAtMs ?? probe.endMs);
  for (const { endMs } of relays.values()) times.push(endMs);
  for (const suspicion of suspicions.values()) times.push(endOf(suspicion));
  // Alone there is nobody to tell.
  if (nodes.size > 1 && news.length + userNews.length > 0) times.push(state.nextGossipMs);
  return Math.min(...times);
}

function hearMessage(context: StepContext, message: GossipMessage, from: PeerAddress): void {
  switch (message.kind) {
    case "ping":
    case "indirectPing":
    case "ack":
    case "nack":
      hearProbe(context, message, from);
      break;
    case "alive":
    case "suspect":
    case "dead":
      hear(context, message);
      break;
    case "user":
      context.effects.push({ kind: "user", payload: message.payload });
      break;
    case "error":
      context.effects.push({ kind: "refused", why: `${from} says: ${message.text}` });
      break;
  }
}

function passTime(context: StepContext): void {
  const { state, nowMs } = context;
  for (const [node, suspicion] of state.suspicions) {
    const known = state.nodes.get(node);
    if (nowMs < endOf(suspicion) || known === undefined) continue;
    hear(context, { kind: "dead", incarnation: known.incarnation, node, from: state.self });
  }
  endRelays(context);
  advanceProbe(context);
  if (nowMs >= state.nextSyncMs) syncWithOne(context);
  if (nowMs >= state.nextGossipMs) gossip(context);
}

function gossip(context: StepContext): void {
  const { state, nowMs, random, effects } = context;
  const { gossipIntervalMs, gossipNodes, gossipToDeadMs } = state.settings;
  state.nextGossipMs = nowMs + gossipIntervalMs;
  const listeners = [...state.nodes.values()].filter(
    (node) =>
      node.name !== state.self &&
      (isHere(node) || (node.state === "dead" && nowMs - node.changedMs <= gossipToDeadMs)),
  );
  for (const { address, versions } of someOf(listeners, gossipNodes, random)) {
    const messages = takeNews(context, 0);
    if (messages.length === 0) return;
    effects.push({ kind: "send", to: address, messages, crc: versions[1] >= 5 });
  }
}

/** From so many members on they exchange everything less often. */
const SYNC_MEMBERS = 32;

function syncWithOne({ state, nowMs, random, effects }: StepContext): void {
  const members = livingOf(state.nodes.values());
  const scale = members <= SYNC_MEMBERS ? 1 : Math.ceil(Math.log2(members / SYNC_MEMBERS)) + 1;
  state.nextSyncMs = nowMs + state.settings.syncIntervalMs * scale;
  const others = [...state.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== state.self,
  );
  for (const { address } of someOf(others, 1, random)) effects.push({ kind: "sync", to: address });
}
