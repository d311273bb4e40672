/**
 * Handles alive, suspect and dead messages. The higher incarnation wins; at equal incarnations,
 * alive < suspect < dead. A member refutes its own suspicion or death by raising its incarnation,
 * which only it may do.
 */
import { bytesEqual } from "../../lib/bytes/equal.ts";
import { enqueueBroadcast } from "./broadcasts.ts";
import { type Alive, encodeMessage, type SuspectOrDead } from "./messages.ts";
import { toDialAddress } from "./peer-address.ts";
import type { NodeInfo } from "./push-pull.ts";
import { type GossipNode, getSelf, putNode, type StepContext } from "./state.ts";
import { confirmSuspicion, newSuspicion } from "./suspicion.ts";

const HEALTH_SCORE_MAX = 7;

export function adjustHealthScore({ state }: StepContext, delta: number): void {
  state.healthScore = Math.min(HEALTH_SCORE_MAX, Math.max(0, state.healthScore + delta));
}

export function handleStateMessage(context: StepContext, message: Alive | SuspectOrDead): void {
  if (message.kind === "alive") handleAlive(context, message);
  else if (message.kind === "suspect") handleSuspect(context, message);
  else handleDead(context, message);
}

/**
 * Merges the member list of a push/pull. Dead members become only suspects, so that they can refute
 * it.
 */
export function mergeNodes(context: StepContext, nodes: readonly NodeInfo[]): void {
  const why = findVersionConflict([...context.state.nodes.values(), ...nodes]);
  if (why !== undefined) {
    context.effects.push({ kind: "refused", why });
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
    const at = random.int(0, state.order.length + 1);
    state.order = state.order.toSpliced(at, 0, alive.node);
  }
  const isMoved =
    current !== undefined && toDialAddress(current.address) !== toDialAddress(alive.address);
  if (isMoved && !mayMove(context, current)) {
    const why = `${alive.node} is ${current.address}, not ${alive.address}`;
    effects.push({ kind: "refused", why });
    return;
  }
  const incarnation = current?.incarnation ?? -1;
  if (isSelf ? alive.incarnation < incarnation : alive.incarnation <= incarnation && !isMoved)
    return;
  if (isSelf) {
    const isSame = current !== undefined && bytesEqual(current.meta, alive.meta);
    if (alive.incarnation > incarnation || !isSame) refute(context, alive.incarnation);
    return;
  }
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
function mayMove({ state, nowMs }: StepContext, { state: was, changedMs }: GossipNode): boolean {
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

/** Announces that this member is alive, with an incarnation above the accusation's. */
function refute(context: StepContext, accused: number): void {
  const self = getSelf(context.state);
  putNode(context, { ...self, incarnation: Math.max(self.incarnation, accused) + 1 });
  adjustHealthScore(context, 1);
  broadcastAlive(context);
}

export function broadcastAlive(context: StepContext): void {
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

export function countLive(nodes: Iterable<NodeInfo>): number {
  let count = 0;
  for (const { state } of nodes) if (state === "alive" || state === "suspect") count++;
  return count;
}

/** Every live member must use protocol and application versions that all others support. */
function findVersionConflict(nodes: readonly NodeInfo[]): string | undefined {
  const alive = nodes.filter(({ state }) => state === "alive");
  for (const [first, protocol] of [
    [0, "protocol"],
    [3, "delegate protocol"],
  ] as const) {
    const min = Math.max(0, ...alive.map(({ versions }) => versions[first]!));
    const max = Math.min(255, ...alive.map(({ versions }) => versions[first + 1]!));
    const incompatible = alive.find(
      ({ versions }) => versions[first + 2]! < min || versions[first + 2]! > max,
    );
    if (incompatible !== undefined)
      return `${incompatible.name} speaks ${protocol} version ${incompatible.versions[first + 2]}, not within [${min}, ${max}]`;
  }
  return undefined;
}
