/**
 * Failure detection: probes one member per interval, directly and then through three others. A
 * member that acknowledges neither probe becomes a suspect.
 */

import { encodeMessage, type GossipMessage } from "./messages.ts";
import { compoundOf } from "./packet.ts";
import { sendTo } from "./send.ts";
import { type GossipNode, type StepContext, selfOf, someOf } from "./state.ts";
import { hear, weaken } from "./state-messages.ts";

/** Members since this version say so when they have no answer either. */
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
  const { address, name } = selfOf(state);
  const message = { kind: "ping", seq, node: node.name, asker: { address, node: name } } as const;
  state.probe = {
    ...{ seq, node: node.name, expectedNacks: 0, nacks: 0 },
    indirectAtMs: nowMs + probeTimeoutMs,
    endMs: nowMs + probeIntervalMs * (state.weakness + 1),
  };
  if (node.state === "alive") {
    sendTo(context, node.address, message);
    return;
  }
  // The ping carries the suspicion, so that the member can refute it at once.
  const { incarnation } = node;
  const suspect = { kind: "suspect", incarnation, node: node.name, from: name } as const;
  const both = compoundOf([encodeMessage(message), encodeMessage(suspect)]);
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
  const { address, name: self } = selfOf(state);
  const others = [...state.nodes.values()].filter(
    (each) => each.state === "alive" && each.name !== self && each.name !== name,
  );
  const relays = target === undefined ? [] : someOf(others, state.settings.indirectProbes, random);
  let expectedNacks = 0;
  for (const other of relays) {
    const nack = other.versions[1] >= NACK_VERSION;
    if (nack) expectedNacks++;
    const asker = { address, node: self };
    const target_ = target!.address;
    sendTo(context, other.address, {
      kind: "indirectPing",
      seq,
      target: target_,
      node: name,
      nack,
      asker,
    });
  }
  state.probe = { ...state.probe!, indirectAtMs: undefined, expectedNacks };
}

/** Where those that were asked are silent too it may be this member that is cut off. */
function suspectTarget(context: StepContext): void {
  const { state } = context;
  const { node, expectedNacks, nacks } = state.probe!;
  state.probe = undefined;
  weaken(context, expectedNacks > 0 ? Math.max(0, expectedNacks - nacks) : 1);
  const known = state.nodes.get(node);
  if (known === undefined) return;
  hear(context, { kind: "suspect", incarnation: known.incarnation, node, from: state.self });
}

/** The next that is not known to be dead. After each round the order is another one, and the long dead are forgotten. */
function nextNode(context: StepContext): GossipNode | undefined {
  const { state } = context;
  for (let looked = 0; looked <= state.order.length; looked++) {
    if (state.orderAt >= state.order.length) newRound(context);
    const node = state.nodes.get(state.order[state.orderAt++] ?? "");
    if (node !== undefined && node.name !== state.self && isHere(node)) return node;
  }
  return undefined;
}

function newRound({ state, nowMs, random }: StepContext): void {
  const { gossipToDeadMs } = state.settings;
  const kept = [...state.nodes.values()].filter(
    (node) => node.name === state.self || isHere(node) || nowMs - node.changedMs <= gossipToDeadMs,
  );
  if (kept.length < state.nodes.size) state.nodes = new Map(kept.map((node) => [node.name, node]));
  state.order = someOf(
    kept.map(({ name }) => name),
    kept.length,
    random,
  );
  state.orderAt = 0;
}

export function isHere({ state }: GossipNode): boolean {
  return state === "alive" || state === "suspect";
}

type Asked = Extract<GossipMessage, { kind: "ping" | "indirectPing" | "ack" | "nack" }>;

/** Answers to our pings, and pings of others; `from` is who brought it. */
export function hearProbe(context: StepContext, message: Asked, from: string): void {
  const { state, nowMs } = context;
  if (message.kind === "ping") {
    // It may be meant for one that was at this address before.
    if (message.node !== "" && message.node !== state.self) return;
    sendTo(context, message.asker?.address ?? from, { kind: "ack", seq: message.seq });
    return;
  }
  if (message.kind === "indirectPing") {
    const { seq, target, node, nack, asker = { address: from, node: "" } } = message;
    const endMs = nowMs + state.settings.probeTimeoutMs;
    const own = ++state.seq;
    state.relays = new Map(state.relays).set(own, { asker, seq, nack, endMs });
    const { address, name } = selfOf(state);
    sendTo(context, target, { kind: "ping", seq: own, node, asker: { address, node: name } });
    return;
  }
  const { probe } = state;
  if (probe?.seq === message.seq) {
    if (message.kind === "nack") state.probe = { ...probe, nacks: probe.nacks + 1 };
    else {
      state.probe = undefined;
      weaken(context, -1);
    }
    return;
  }
  const relay = state.relays.get(message.seq);
  if (relay === undefined || message.kind === "nack") return;
  dropRelay(context, message.seq);
  sendTo(context, relay.asker.address, { kind: "ack", seq: relay.seq });
}

/** Those that asked in vain. */
export function endRelays(context: StepContext): void {
  for (const [own, { endMs, nack, asker, seq }] of context.state.relays) {
    if (context.nowMs < endMs) continue;
    dropRelay(context, own);
    if (nack) sendTo(context, asker.address, { kind: "nack", seq });
  }
}

function dropRelay({ state }: StepContext, seq: number): void {
  const left = new Map(state.relays);
  left.delete(seq);
  state.relays = left;
}
