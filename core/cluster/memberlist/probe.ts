/**
 * Failure detection: probes one member per interval, directly and then through three others. A
 * member that acknowledges neither probe becomes a suspect.
 */

import { encodeMessage, type GossipMessage } from "./messages.ts";
import { encodeCompound } from "./packet.ts";
import { sendTo } from "./send.ts";
import { type GossipNode, getSelf, pickRandom, type StepContext } from "./state.ts";
import { adjustHealthScore, handleStateMessage } from "./state-messages.ts";

/** Since this protocol version, a relay sends a nack if the target does not respond. */
const NACK_VERSION = 4;

export function advanceProbe(context: StepContext): void {
  const { state, nowMs } = context;
  const { probe } = state;
  if (probe !== undefined) {
    if (probe.indirectAtMs !== undefined && nowMs >= probe.indirectAtMs) probeIndirectly(context);
    if (nowMs >= probe.endMs) suspectTarget(context);
  }
  if (state.probe !== undefined || nowMs < state.nextProbeMs) return;
  state.nextProbeMs = nowMs + state.settings.probeIntervalMs;
  const node = nextNode(context);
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
    crc: node.versions[1] >= 5,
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
    const nack = other.versions[1] >= NACK_VERSION;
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

/** Missing nacks suggest that this member is the one cut off, so they raise its health score. */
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
function nextNode(context: StepContext): GossipNode | undefined {
  const { state } = context;
  for (let checked = 0; checked <= state.order.length; checked++) {
    if (state.orderAt >= state.order.length) startRound(context);
    const node = state.nodes.get(state.order[state.orderAt++] ?? "");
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
  state.order = pickRandom(
    retained.map(({ name }) => name),
    retained.length,
    random,
  );
  state.orderAt = 0;
}

export function isLive({ state }: GossipNode): boolean {
  return state === "alive" || state === "suspect";
}

type ProbeMessage = Extract<GossipMessage, { kind: "ping" | "indirectPing" | "ack" | "nack" }>;

/** Handles pings, indirect pings, acks and nacks. `from` is the sender of the packet. */
export function handleProbe(context: StepContext, message: ProbeMessage, from: string): void {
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
export function expireRelays(context: StepContext): void {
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
