/**
 * Tracks which cluster members are alive, using memberlist's protocol (SWIM with the Lifeguard
 * extension). It is a pure state machine: a state and an event give the next state and a list of
 * effects. Sockets, timers and randomness are external, so tests can simulate a large cluster
 * quickly.
 *
 * Each member pings the others in turn, first directly and then through relays (other members). A
 * member that does not respond becomes a suspect, and is later declared dead. It can refute the
 * suspicion before then by raising its incarnation, the version number of its state. Such changes
 * spread by gossip to random members. A periodic push/pull (also called sync) exchanges the full
 * state with one member, which repairs lost messages.
 */

import { bytesEqual } from "../../lib/bytes/equal.ts";
import type { Random } from "../../ports/clock.ts";
import { enqueueBroadcast, findDelayMs, retransmitLimit, takeBroadcasts } from "./broadcasts.ts";
import {
  type Alive,
  encodeMessage,
  type GossipMessage,
  type SuspectOrDead,
  type Versions,
} from "./messages.ts";
import { COMPOUND_OVERHEAD, encodeCompound } from "./packet.ts";
import { type PeerAddress, toDialAddress } from "./peer-address.ts";
import type { NodeInfo } from "./push-pull.ts";
import type { GossipSettings } from "./settings.ts";
import {
  type GossipEffect,
  type GossipEvent,
  type GossipNode,
  type GossipState,
  getSelf,
  pickRandom,
  putNode,
  type StepContext,
  type Suspicion,
} from "./state.ts";

/** The index in a member's `versions` of the highest protocol version that it supports. */
const MAX_PROTOCOL_INDEX = 1;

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
      probeOrder: [name],
      nextProbeIndex: 0,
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

/** Applies one event, and returns the next state and the effects that the caller must execute. */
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
    case "remoteState":
      mergeNodes(context, event.nodes);
      break;
    case "broadcast":
      context.state.userBroadcasts = enqueueBroadcast(
        context.state.userBroadcasts,
        event.broadcast,
      );
      if (event.broadcast.isUrgent) sendToAll(context, event.broadcast.bytes);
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
  if (nodes.size > 1)
    times.push(state.nextGossipMs + findDelayMs([...broadcasts, ...userBroadcasts]));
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
      context.effects.push({ kind: "rejected", reason: `${from} says: ${message.text}` });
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
    effects.push({
      kind: "send",
      to: address,
      messages,
      crc: versions[MAX_PROTOCOL_INDEX] >= CRC_VERSION,
    });
  }
}

/** Above this many members, push/pull becomes less frequent. */
const PUSH_PULL_SCALE_THRESHOLD = 32;

function startPushPull({ state, nowMs, random, effects }: StepContext): void {
  const members = countLive(state.nodes.values());
  const scale =
    members <= PUSH_PULL_SCALE_THRESHOLD
      ? 1
      : Math.ceil(Math.log2(members / PUSH_PULL_SCALE_THRESHOLD)) + 1;
  state.nextSyncMs = nowMs + state.settings.syncIntervalMs * scale;
  const others = [...state.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== state.self,
  );
  for (const { address } of pickRandom(others, 1, random))
    effects.push({ kind: "sync", to: address });
}

// Failure detection: probes one member per interval, directly and then through three others. A
// member that acknowledges neither probe becomes a suspect.

/** Since this protocol version, a relay sends a nack if the target does not respond. */
const NACK_VERSION = 4;

function advanceProbe(context: StepContext): void {
  const { state, nowMs } = context;
  const { probe } = state;
  if (probe !== undefined) {
    if (probe.indirectAtMs !== undefined && nowMs >= probe.indirectAtMs) probeIndirectly(context);
    if (nowMs >= probe.endMs) suspectTarget(context);
  }
  if (state.probe !== undefined || nowMs < state.nextProbeMs) return;
  state.nextProbeMs = nowMs + state.settings.probeIntervalMs;
  const node = nextProbeTarget(context);
  if (node !== undefined) ping(context, node);
}

function ping(context: StepContext, node: GossipNode): void {
  const { state, nowMs } = context;
  const { probeTimeoutMs, probeIntervalMs } = state.settings;
  const seq = ++state.seq;
  const { address, name } = getSelf(state);
  const message = { kind: "ping", seq, node: node.name, source: { address, node: name } } as const;
  state.probe = {
    seq,
    node: node.name,
    expectedNacks: 0,
    nacks: 0,
    indirectAtMs: nowMs + probeTimeoutMs,
    endMs: nowMs + probeIntervalMs * (state.healthScore + 1),
  };
  if (node.state === "alive") {
    sendTo(context, node.address, message);
    return;
  }
  // The ping carries the suspicion, so that the member can refute it at once.
  const { incarnation } = node;
  const suspect = { kind: "suspect", incarnation, node: node.name, from: name } as const;
  const both = encodeCompound([encodeMessage(message), encodeMessage(suspect)]);
  context.effects.push({
    kind: "send",
    to: node.address,
    messages: [both],
    crc: node.versions[MAX_PROTOCOL_INDEX] >= CRC_VERSION,
  });
}

function probeIndirectly(context: StepContext): void {
  const { state, random } = context;
  const { seq, node: name } = state.probe!;
  const target = state.nodes.get(name);
  const { address, name: self } = getSelf(state);
  const others = [...state.nodes.values()].filter(
    (node) => node.state === "alive" && node.name !== self && node.name !== name,
  );
  const relays =
    target === undefined ? [] : pickRandom(others, state.settings.indirectProbes, random);
  let expectedNacks = 0;
  for (const other of relays) {
    const nack = other.versions[MAX_PROTOCOL_INDEX] >= NACK_VERSION;
    if (nack) expectedNacks++;
    const source = { address, node: self };
    const targetAddress = target!.address;
    sendTo(context, other.address, {
      kind: "indirectPing",
      seq,
      target: targetAddress,
      node: name,
      nack,
      source,
    });
  }
  state.probe = { ...state.probe!, indirectAtMs: undefined, expectedNacks };
}

/**
 * Marks the target of a failed probe as suspect. Missing nacks suggest that this member's own
 * network is at fault, so they worsen its health score.
 */
function suspectTarget(context: StepContext): void {
  const { state } = context;
  const { node, expectedNacks, nacks } = state.probe!;
  state.probe = undefined;
  adjustHealthScore(context, expectedNacks > 0 ? Math.max(0, expectedNacks - nacks) : 1);
  const target = state.nodes.get(node);
  if (target === undefined) return;
  handleStateMessage(context, {
    kind: "suspect",
    incarnation: target.incarnation,
    node,
    from: state.self,
  });
}

/**
 * Returns the next live member. After each round, the order is shuffled and long-dead members are
 * removed.
 */
function nextProbeTarget(context: StepContext): GossipNode | undefined {
  const { state } = context;
  for (let checked = 0; checked <= state.probeOrder.length; checked++) {
    if (state.nextProbeIndex >= state.probeOrder.length) startRound(context);
    const node = state.nodes.get(state.probeOrder[state.nextProbeIndex++] ?? "");
    if (node !== undefined && node.name !== state.self && isLive(node)) return node;
  }
  return undefined;
}

function startRound({ state, nowMs, random }: StepContext): void {
  const { gossipToDeadMs } = state.settings;
  const retained = [...state.nodes.values()].filter(
    (node) => node.name === state.self || isLive(node) || nowMs - node.changedMs <= gossipToDeadMs,
  );
  if (retained.length < state.nodes.size)
    state.nodes = new Map(retained.map((node) => [node.name, node]));
  state.probeOrder = pickRandom(
    retained.map(({ name }) => name),
    retained.length,
    random,
  );
  state.nextProbeIndex = 0;
}

function isLive({ state }: GossipNode): boolean {
  return state === "alive" || state === "suspect";
}

type ProbeMessage = Extract<GossipMessage, { kind: "ping" | "indirectPing" | "ack" | "nack" }>;

/** Handles pings, indirect pings, acks and nacks. `from` is the sender of the packet. */
function handleProbe(context: StepContext, message: ProbeMessage, from: string): void {
  const { state, nowMs } = context;
  if (message.kind === "ping") {
    // The ping may be for a previous member at this address.
    if (message.node !== "" && message.node !== state.self) return;
    sendTo(context, message.source?.address ?? from, { kind: "ack", seq: message.seq });
    return;
  }
  if (message.kind === "indirectPing") {
    const { seq, target, node, nack, source = { address: from, node: "" } } = message;
    const endMs = nowMs + state.settings.probeTimeoutMs;
    const localSeq = ++state.seq;
    state.relays = new Map(state.relays).set(localSeq, { source, seq, nack, endMs });
    const { address, name } = getSelf(state);
    sendTo(context, target, { kind: "ping", seq: localSeq, node, source: { address, node: name } });
    return;
  }
  const { probe } = state;
  if (probe?.seq === message.seq) {
    if (message.kind === "nack") state.probe = { ...probe, nacks: probe.nacks + 1 };
    else {
      state.probe = undefined;
      adjustHealthScore(context, -1);
    }
    return;
  }
  const relay = state.relays.get(message.seq);
  if (relay === undefined || message.kind === "nack") return;
  dropRelay(context, message.seq);
  sendTo(context, relay.source.address, { kind: "ack", seq: relay.seq });
}

/** Ends the indirect probes that have timed out, and sends a nack where requested. */
function expireRelays(context: StepContext): void {
  for (const [localSeq, { endMs, nack, source, seq }] of context.state.relays) {
    if (context.nowMs < endMs) continue;
    dropRelay(context, localSeq);
    if (nack) sendTo(context, source.address, { kind: "nack", seq });
  }
}

function dropRelay({ state }: StepContext, seq: number): void {
  const relays = new Map(state.relays);
  relays.delete(seq);
  state.relays = relays;
}

// Handles alive, suspect and dead messages. The higher incarnation wins; at equal incarnations,
// alive < suspect < dead. A member refutes its own suspicion or death by raising its incarnation,
// which only it may do.

const MAX_HEALTH_SCORE = 7;

function adjustHealthScore({ state }: StepContext, delta: number): void {
  state.healthScore = Math.min(MAX_HEALTH_SCORE, Math.max(0, state.healthScore + delta));
}

function handleStateMessage(context: StepContext, message: Alive | SuspectOrDead): void {
  if (message.kind === "alive") handleAlive(context, message);
  else if (message.kind === "suspect") handleSuspect(context, message);
  else handleDead(context, message);
}

/**
 * Merges the member list of a push/pull. Members reported as dead are only marked as suspect, which
 * gives them a chance to show that they are alive.
 */
function mergeNodes(context: StepContext, nodes: readonly NodeInfo[]): void {
  const reason = findVersionConflict([...context.state.nodes.values(), ...nodes]);
  if (reason !== undefined) {
    context.effects.push({ kind: "rejected", reason });
    return;
  }
  for (const { name, state, ...node } of nodes) {
    const { incarnation } = node;
    if (state === "alive") handleStateMessage(context, { kind: "alive", node: name, ...node });
    else if (state === "left")
      handleStateMessage(context, { kind: "dead", node: name, from: name, incarnation });
    else
      handleStateMessage(context, {
        kind: "suspect",
        node: name,
        from: context.state.self,
        incarnation,
      });
  }
}

function handleAlive(context: StepContext, alive: Alive): void {
  const { state, nowMs, random, effects } = context;
  const isSelf = alive.node === state.self;
  if (isSelf && state.isLeaving) return;
  const current = state.nodes.get(alive.node);
  if (current === undefined) {
    // A new member gets a random place in the probe order.
    const index = random.int(0, state.probeOrder.length + 1);
    state.probeOrder = state.probeOrder.toSpliced(index, 0, alive.node);
  }
  const isMoved =
    current !== undefined && toDialAddress(current.address) !== toDialAddress(alive.address);
  if (isMoved && !canChangeAddress(context, current)) {
    const reason = `${alive.node} is ${current.address}, not ${alive.address}`;
    effects.push({ kind: "rejected", reason });
    return;
  }
  const incarnation = current?.incarnation ?? -1;
  // A message about this member is refuted if it is newer than its own state or has other metadata.
  if (isSelf) {
    if (alive.incarnation < incarnation) return;
    const isSame = current !== undefined && bytesEqual(current.meta, alive.meta);
    if (alive.incarnation > incarnation || !isSame) refute(context, alive.incarnation);
    return;
  }
  if (alive.incarnation <= incarnation && !isMoved) return;
  clearSuspicion(context, alive.node);
  broadcast(context, alive);
  const { kind: _, node: name, ...fields } = alive;
  const wasLive = current?.state === "alive" || current?.state === "suspect";
  const changedMs = current?.state === "alive" ? current.changedMs : nowMs;
  const node: GossipNode = { name, ...fields, state: "alive", changedMs };
  putNode(context, node);
  if (!wasLive) effects.push({ kind: "member", change: "joined", node });
  else if (!bytesEqual(current.meta, node.meta))
    effects.push({ kind: "member", change: "updated", node });
}

/** A name may move to another address once its member has left or has been dead for long enough. */
function canChangeAddress(
  { state, nowMs }: StepContext,
  { state: was, changedMs }: GossipNode,
): boolean {
  const { deadReclaimMs } = state.settings;
  return (
    was === "left" || (was === "dead" && deadReclaimMs > 0 && nowMs - changedMs > deadReclaimMs)
  );
}

function handleSuspect(context: StepContext, suspect: SuspectOrDead): void {
  const { state, nowMs } = context;
  const { node: name, incarnation, from } = suspect;
  const current = state.nodes.get(name);
  if (current === undefined || incarnation < current.incarnation) return;
  const suspicion = state.suspicions.get(name);
  if (suspicion !== undefined) {
    const updated = confirmSuspicion(suspicion, from);
    if (updated === undefined) return;
    state.suspicions = new Map(state.suspicions).set(name, updated);
    broadcast(context, suspect);
    return;
  }
  if (current.state !== "alive") return;
  if (name === state.self) {
    refute(context, incarnation);
    return;
  }
  broadcast(context, suspect);
  putNode(context, { ...current, incarnation, state: "suspect", changedMs: nowMs });
  const members = countLive(state.nodes.values());
  const created = newSuspicion(from, state.settings, { nowMs, members });
  state.suspicions = new Map(state.suspicions).set(name, created);
}

function handleDead(context: StepContext, dead: SuspectOrDead): void {
  const { state, nowMs, effects } = context;
  const { node: name, incarnation, from } = dead;
  const current = state.nodes.get(name);
  if (current === undefined || incarnation < current.incarnation) return;
  clearSuspicion(context, name);
  if (current.state === "dead" || current.state === "left") return;
  if (name === state.self && !state.isLeaving) {
    refute(context, incarnation);
    return;
  }
  broadcast(context, dead);
  const hasLeft = name === from;
  const next = hasLeft ? ("left" as const) : ("dead" as const);
  const node: GossipNode = { ...current, incarnation, state: next, changedMs: nowMs };
  putNode(context, node);
  if (name !== state.self)
    effects.push({ kind: "member", change: hasLeft ? "left" : "died", node });
}

/**
 * Announces that this member is alive, with an incarnation above that of the message being refuted.
 */
function refute(context: StepContext, refutedIncarnation: number): void {
  const self = getSelf(context.state);
  putNode(context, { ...self, incarnation: Math.max(self.incarnation, refutedIncarnation) + 1 });
  adjustHealthScore(context, 1);
  broadcastAlive(context);
}

function broadcastAlive(context: StepContext): void {
  const { name, address, meta, incarnation, versions } = getSelf(context.state);
  broadcast(context, { kind: "alive", node: name, address, meta, incarnation, versions });
}

function broadcast({ state }: StepContext, message: Alive | SuspectOrDead): void {
  state.broadcasts = enqueueBroadcast(state.broadcasts, {
    subject: message.node,
    bytes: encodeMessage(message),
  });
}

function clearSuspicion({ state }: StepContext, name: string): void {
  if (!state.suspicions.has(name)) return;
  const remaining = new Map(state.suspicions);
  remaining.delete(name);
  state.suspicions = remaining;
}

function countLive(nodes: Iterable<NodeInfo>): number {
  let count = 0;
  for (const { state } of nodes) if (state === "alive" || state === "suspect") count++;
  return count;
}

/** Every live member must use protocol and application versions that all others support. */
function findVersionConflict(nodes: readonly NodeInfo[]): string | undefined {
  const alive = nodes.filter(({ state }) => state === "alive");
  // In `versions`, each protocol's minimum is followed by its maximum and its current version.
  for (const [minIndex, protocol] of [
    [0, "protocol"],
    [3, "delegate protocol"],
  ] as const) {
    const min = Math.max(0, ...alive.map(({ versions }) => versions[minIndex]!));
    const max = Math.min(255, ...alive.map(({ versions }) => versions[minIndex + 1]!));
    const incompatible = alive.find(
      ({ versions }) => versions[minIndex + 2]! < min || versions[minIndex + 2]! > max,
    );
    if (incompatible !== undefined)
      return `${incompatible.name} speaks ${protocol} version ${incompatible.versions[minIndex + 2]}, not within [${min}, ${max}]`;
  }
  return undefined;
}

// Computes how long a suspect has to refute. The timeout shrinks as other members confirm the
// suspicion.

function newSuspicion(
  from: string,
  { suspicionFactor, suspicionMaxFactor, probeIntervalMs }: GossipSettings,
  { nowMs, members }: { nowMs: number; members: number },
): Suspicion {
  const digits = Math.max(1, Math.log10(Math.max(1, members)));
  // The logarithm is truncated to three decimal places.
  const minMs = (suspicionFactor * Math.floor(digits * 1000) * probeIntervalMs) / 1000;
  const expectedConfirmations = suspicionFactor - 2;
  return {
    sinceMs: nowMs,
    minMs,
    maxMs: minMs * suspicionMaxFactor,
    reporters: new Set([from]),
    // The suspect and the first reporter cannot confirm. With too few other members, the minimum
    // timeout applies at once.
    confirmationsNeeded: members - 2 < expectedConfirmations ? 0 : expectedConfirmations,
  };
}

/** Returns undefined if the confirmation changes nothing. */
function confirmSuspicion(suspicion: Suspicion, from: string): Suspicion | undefined {
  const { reporters, confirmationsNeeded } = suspicion;
  return reporters.has(from) || reporters.size > confirmationsNeeded
    ? undefined
    : { ...suspicion, reporters: new Set(reporters).add(from) };
}

/** Returns the time at which the suspect is declared dead. */
function suspicionDeadlineMs({
  sinceMs,
  minMs,
  maxMs,
  confirmationsNeeded,
  reporters,
}: Suspicion): number {
  if (confirmationsNeeded < 1) return sinceMs + minMs;
  const fraction = Math.log(reporters.size) / Math.log(confirmationsNeeded + 1);
  return sinceMs + Math.max(minMs, Math.floor(maxMs - fraction * (maxMs - minMs)));
}

// Emits packets from the state machine, with queued broadcasts piggybacked on them.

/** Members verify a CRC since this protocol version. */
const CRC_VERSION = 5;
const CRC_SIZE = 5;

/** Sends a message with as many broadcasts as fit. */
function sendTo(context: StepContext, to: PeerAddress, message: GossipMessage): void {
  const bytes = encodeMessage(message);
  const broadcasts = takePendingBroadcasts(context, bytes.length + COMPOUND_OVERHEAD);
  const messages = [bytes, ...broadcasts];
  const node = [...context.state.nodes.values()].find(
    ({ address }) => toDialAddress(address) === toDialAddress(to),
  );
  context.effects.push({
    kind: "send",
    to,
    messages,
    crc: (node?.versions[MAX_PROTOCOL_INDEX] ?? 0) >= CRC_VERSION,
  });
}

function sendToAll({ state, effects }: StepContext, message: Uint8Array): void {
  for (const node of state.nodes.values()) {
    if (node.name === state.self || !isLive(node)) continue;
    const crc = node.versions[MAX_PROTOCOL_INDEX] >= CRC_VERSION;
    effects.push({ kind: "send", to: node.address, messages: [message], crc });
  }
}

/**
 * Takes the broadcasts that fit into a packet with `usedBytes` already used. Membership messages go
 * first.
 */
function takePendingBroadcasts({ state }: StepContext, usedBytes: number): readonly Uint8Array[] {
  if (state.broadcasts.length === 0 && state.userBroadcasts.length === 0) return [];
  const { settings, envelopeSize, nodes } = state;
  const maxTransmits = retransmitLimit(settings.retransmitFactor, nodes.size);
  let size = settings.maxPacketBytes - envelopeSize - CRC_SIZE - COMPOUND_OVERHEAD - usedBytes;
  const broadcasts = takeBroadcasts(state.broadcasts, { size, maxTransmits });
  state.broadcasts = broadcasts.remaining;
  for (const { length } of broadcasts.messages) size -= length + COMPOUND_OVERHEAD;
  const user = takeBroadcasts(state.userBroadcasts, { size, maxTransmits });
  state.userBroadcasts = user.remaining;
  return [...broadcasts.messages, ...user.messages];
}
