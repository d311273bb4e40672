/**
 * memberlist's protocol (SWIM with Lifeguard) as a pure state machine: a state and an event give
 * the next state and a list of effects. Sockets, timers and randomness are external, so a test can
 * simulate a hundred members for ten minutes in a second.
 */
import type { Random } from "../../ports/clock.ts";
import { enqueueBroadcast } from "./broadcasts.ts";
import type { GossipMessage, Versions } from "./messages.ts";
import type { PeerAddress } from "./peer-address.ts";
import { advanceProbe, expireRelays, handleProbe, isLive } from "./probe.ts";
import { takePendingBroadcasts } from "./send.ts";
import type { GossipSettings } from "./settings.ts";
import {
  type GossipEffect,
  type GossipEvent,
  type GossipState,
  getSelf,
  pickRandom,
  putNode,
  type StepContext,
} from "./state.ts";
import { broadcastAlive, countLive, handleStateMessage, mergeNodes } from "./state-messages.ts";
import { suspicionDeadlineMs } from "./suspicion.ts";

export interface GossipSelf {
  readonly name: string;
  readonly address: PeerAddress;
  readonly meta: Uint8Array;
  readonly versions: Versions;
}

/** Returns the state of a member that knows no others. */
export function createInitialState(
  { name, ...self }: GossipSelf,
  settings: GossipSettings,
  { nowMs, random, envelopeSize = 0 }: { nowMs: number; random: Random; envelopeSize?: number },
): GossipState {
  const node = { name, ...self, incarnation: 1, state: "alive", changedMs: nowMs } as const;
  // Stagger the timers of members that start together.
  const stagger = (intervalMs: number) => nowMs + random.int(0, Math.max(1, intervalMs));
  const context: StepContext = {
    nowMs,
    random,
    effects: [],
    state: {
      settings,
      envelopeSize,
      self: name,
      nodes: new Map([[name, node]]),
      isLeaving: false,
      healthScore: 0,
      seq: 0,
      order: [name],
      orderAt: 0,
      probe: undefined,
      relays: new Map(),
      suspicions: new Map(),
      broadcasts: [],
      userBroadcasts: [],
      nextProbeMs: stagger(settings.probeIntervalMs),
      nextGossipMs: stagger(settings.gossipIntervalMs),
      nextSyncMs: stagger(settings.syncIntervalMs),
    },
  };
  broadcastAlive(context);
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
      handleTimers(context);
      break;
    case "packet":
      for (const message of event.messages) handleMessage(context, message, event.from);
      break;
    case "told":
      mergeNodes(context, event.nodes);
      break;
    case "broadcast":
      context.state.userBroadcasts = enqueueBroadcast(
        context.state.userBroadcasts,
        event.broadcast,
      );
      break;
    case "meta": {
      const self = getSelf(state);
      putNode(context, { ...self, meta: event.meta, incarnation: self.incarnation + 1 });
      broadcastAlive(context);
      break;
    }
    case "leave": {
      const { name, incarnation } = getSelf(state);
      context.state.isLeaving = true;
      handleStateMessage(context, { kind: "dead", incarnation, node: name, from: name });
      break;
    }
  }
  return context;
}

/** Returns the latest time at which the next `time` event must be delivered. */
export function nextDeadlineMs(state: GossipState): number {
  const { probe, relays, suspicions, nodes, broadcasts, userBroadcasts } = state;
  const times = [state.nextSyncMs];
  if (probe === undefined) times.push(state.nextProbeMs);
  else times.push(probe.endMs, probe.indirectAtMs ?? probe.endMs);
  for (const { endMs } of relays.values()) times.push(endMs);
  for (const suspicion of suspicions.values()) times.push(suspicionDeadlineMs(suspicion));
  // A lone member has no one to gossip to.
  if (nodes.size > 1 && broadcasts.length + userBroadcasts.length > 0)
    times.push(state.nextGossipMs);
  return Math.min(...times);
}

function handleMessage(context: StepContext, message: GossipMessage, from: PeerAddress): void {
  switch (message.kind) {
    case "ping":
    case "indirectPing":
    case "ack":
    case "nack":
      handleProbe(context, message, from);
      break;
    case "alive":
    case "suspect":
    case "dead":
      handleStateMessage(context, message);
      break;
    case "user":
      context.effects.push({ kind: "user", payload: message.payload });
      break;
    case "error":
      context.effects.push({ kind: "refused", why: `${from} says: ${message.text}` });
      break;
  }
}

function handleTimers(context: StepContext): void {
  const { state, nowMs } = context;
  for (const [node, suspicion] of state.suspicions) {
    const suspect = state.nodes.get(node);
    if (nowMs < suspicionDeadlineMs(suspicion) || suspect === undefined) continue;
    handleStateMessage(context, {
      kind: "dead",
      incarnation: suspect.incarnation,
      node,
      from: state.self,
    });
  }
  expireRelays(context);
  advanceProbe(context);
  if (nowMs >= state.nextSyncMs) startPushPull(context);
  if (nowMs >= state.nextGossipMs) gossip(context);
}

function gossip(context: StepContext): void {
  const { state, nowMs, random, effects } = context;
  const { gossipIntervalMs, gossipNodes, gossipToDeadMs } = state.settings;
  state.nextGossipMs = nowMs + gossipIntervalMs;
  const candidates = [...state.nodes.values()].filter(
    (node) =>
      node.name !== state.self &&
      (isLive(node) || (node.state === "dead" && nowMs - node.changedMs <= gossipToDeadMs)),
  );
  for (const { address, versions } of pickRandom(candidates, gossipNodes, random)) {
    const messages = takePendingBroadcasts(context, 0);
    if (messages.length === 0) return;
    effects.push({ kind: "send", to: address, messages, crc: versions[1] >= 5 });
  }
}

/** Above this many members, push/pull becomes less frequent. */
const SYNC_MEMBERS = 32;

function startPushPull({ state, nowMs, random, effects }: StepContext): void {
  const members = countLive(state.nodes.values());
  const scale = members <= SYNC_MEMBERS ? 1 : Math.ceil(Math.log2(members / SYNC_MEMBERS)) + 1;
  state.nextSyncMs = nowMs + state.settings.syncIntervalMs * scale;
  const others = [...state.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== state.self,
  );
  for (const { address } of pickRandom(others, 1, random))
    effects.push({ kind: "sync", to: address });
}
