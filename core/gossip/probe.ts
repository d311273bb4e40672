/**
 * Looking after the others, one a turn: a ping; without an answer three others are asked to try; without
 * theirs the member is suspected.
 */

import { encodeMessage, type GossipMessage } from "./messages.ts";
import { compoundOf } from "./packet.ts";
import { hear, weaken } from "./rumours.ts";
import { sendTo } from "./send.ts";
import { type GossipNode, selfOf, someOf, type Turn } from "./state.ts";

/** Members since this version say so when they have no answer either. */
const NACK_VERSION = 4;

export function goOnProbing(turn: Turn): void {
  const { state, nowMs } = turn;
  const { probe } = state;
  if (probe !== undefined) {
    if (probe.othersAtMs !== undefined && nowMs >= probe.othersAtMs) askOthers(turn);
    if (nowMs >= probe.endMs) accuse(turn);
  }
  if (state.probe !== undefined || nowMs < state.nextProbeMs) return;
  state.nextProbeMs = nowMs + state.settings.probeIntervalMs;
  const node = nextNode(turn);
  if (node !== undefined) ping(turn, node);
}

function ping(turn: Turn, node: GossipNode): void {
  const { state, nowMs } = turn;
  const { probeTimeoutMs, probeIntervalMs } = state.settings;
  const seq = ++state.seq;
  const { address, name } = selfOf(state);
  const message = { kind: "ping", seq, node: node.name, asker: { address, node: name } } as const;
  state.probe = {
    ...{ seq, node: node.name, nacksWanted: 0, nacks: 0 },
    othersAtMs: nowMs + probeTimeoutMs,
    endMs: nowMs + probeIntervalMs * (state.weakness + 1),
  };
  if (node.state === "alive") {
    sendTo(turn, node.address, message);
    return;
  }
  // A suspect hears of it at once, so that it can say that it lives.
  const { incarnation } = node;
  const suspect = { kind: "suspect", incarnation, node: node.name, from: name } as const;
  const both = compoundOf([encodeMessage(message), encodeMessage(suspect)]);
  turn.effects.push({
    kind: "send",
    to: node.address,
    messages: [both],
    crc: node.versions[1] >= 5,
  });
}

function askOthers(turn: Turn): void {
  const { state, random } = turn;
  const { seq, node: name } = state.probe!;
  const target = state.nodes.get(name);
  const { address, name: self } = selfOf(state);
  const others = [...state.nodes.values()].filter(
    (each) => each.state === "alive" && each.name !== self && each.name !== name,
  );
  const asked = target === undefined ? [] : someOf(others, state.settings.indirectProbes, random);
  let nacksWanted = 0;
  for (const other of asked) {
    const nack = other.versions[1] >= NACK_VERSION;
    if (nack) nacksWanted++;
    const asker = { address, node: self };
    const target_ = target!.address;
    sendTo(turn, other.address, {
      kind: "indirectPing",
      seq,
      target: target_,
      node: name,
      nack,
      asker,
    });
  }
  state.probe = { ...state.probe!, othersAtMs: undefined, nacksWanted };
}

/** Where those that were asked are silent too it may be this member that is cut off. */
function accuse(turn: Turn): void {
  const { state } = turn;
  const { node, nacksWanted, nacks } = state.probe!;
  state.probe = undefined;
  weaken(turn, nacksWanted > 0 ? Math.max(0, nacksWanted - nacks) : 1);
  const known = state.nodes.get(node);
  if (known === undefined) return;
  hear(turn, { kind: "suspect", incarnation: known.incarnation, node, from: state.self });
}

/** The next that is not known to be dead. After each round the order is another one, and the long dead are forgotten. */
function nextNode(turn: Turn): GossipNode | undefined {
  const { state } = turn;
  for (let looked = 0; looked <= state.order.length; looked++) {
    if (state.orderAt >= state.order.length) newRound(turn);
    const node = state.nodes.get(state.order[state.orderAt++] ?? "");
    if (node !== undefined && node.name !== state.self && isHere(node)) return node;
  }
  return undefined;
}

function newRound({ state, nowMs, random }: Turn): void {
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
export function hearProbe(turn: Turn, message: Asked, from: string): void {
  const { state, nowMs } = turn;
  if (message.kind === "ping") {
    // It may be meant for one that was at this address before.
    if (message.node !== "" && message.node !== state.self) return;
    sendTo(turn, message.asker?.address ?? from, { kind: "ack", seq: message.seq });
    return;
  }
  if (message.kind === "indirectPing") {
    const { seq, target, node, nack, asker = { address: from, node: "" } } = message;
    const endMs = nowMs + state.settings.probeTimeoutMs;
    const own = ++state.seq;
    state.relays = new Map(state.relays).set(own, { asker, seq, nack, endMs });
    const { address, name } = selfOf(state);
    sendTo(turn, target, { kind: "ping", seq: own, node, asker: { address, node: name } });
    return;
  }
  const { probe } = state;
  if (probe?.seq === message.seq) {
    if (message.kind === "nack") state.probe = { ...probe, nacks: probe.nacks + 1 };
    else {
      state.probe = undefined;
      weaken(turn, -1);
    }
    return;
  }
  const relay = state.relays.get(message.seq);
  if (relay === undefined || message.kind === "nack") return;
  dropRelay(turn, message.seq);
  sendTo(turn, relay.asker.address, { kind: "ack", seq: relay.seq });
}

/** Those that asked in vain. */
export function endRelays(turn: Turn): void {
  for (const [own, { endMs, nack, asker, seq }] of turn.state.relays) {
    if (turn.nowMs < endMs) continue;
    dropRelay(turn, own);
    if (nack) sendTo(turn, asker.address, { kind: "nack", seq });
  }
}

function dropRelay({ state }: Turn, seq: number): void {
  const left = new Map(state.relays);
  left.delete(seq);
  state.relays = left;
}
