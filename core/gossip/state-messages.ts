/**
 * What is said of members, and whom to believe. The higher incarnation is right; among equal ones
 * alive < suspect < dead. A member that hears it is suspected or dead says otherwise with an incarnation of its own
 * making, which only it may raise.
 */
import { sameBytes } from "../bytes/same.ts";
import { withBroadcast } from "./broadcasts.ts";
import { type Accusation, type Alive, encodeMessage } from "./messages.ts";
import { dialled } from "./peer-address.ts";
import type { ToldNode } from "./push-pull.ts";
import { type GossipNode, putNode, type StepContext, selfOf } from "./state.ts";
import { confirmed, newSuspicion } from "./suspicion.ts";

const WEAKNESS_MAX = 7;

export function weaken({ state }: StepContext, by: number): void {
  state.weakness = Math.min(WEAKNESS_MAX, Math.max(0, state.weakness + by));
}

export function hear(context: StepContext, rumour: Alive | Accusation): void {
  if (rumour.kind === "alive") hearAlive(context, rumour);
  else if (rumour.kind === "suspect") hearSuspect(context, rumour);
  else hearDead(context, rumour);
}

/** What another member told of all: its dead count as suspects, since they may know better. */
export function hearAll(context: StepContext, nodes: readonly ToldNode[]): void {
  const why = strangerAmong([...context.state.nodes.values(), ...nodes]);
  if (why !== undefined) {
    context.effects.push({ kind: "refused", why });
    return;
  }
  for (const { name, state, ...node } of nodes) {
    const { incarnation } = node;
    if (state === "alive") hear(context, { kind: "alive", node: name, ...node });
    else if (state === "left") hear(context, { kind: "dead", node: name, from: name, incarnation });
    else hear(context, { kind: "suspect", node: name, from: context.state.self, incarnation });
  }
}

function hearAlive(context: StepContext, alive: Alive): void {
  const { state, nowMs, random, effects } = context;
  const isSelf = alive.node === state.self;
  if (isSelf && state.isLeaving) return;
  const known = state.nodes.get(alive.node);
  if (known === undefined) {
    const at = random.int(0, state.order.length + 1);
    state.order = state.order.toSpliced(at, 0, alive.node);
  }
  const isMoved = known !== undefined && dialled(known.address) !== dialled(alive.address);
  if (isMoved && !mayMove(context, known)) {
    const why = `${alive.node} is ${known.address}, not ${alive.address}`;
    effects.push({ kind: "refused", why });
    return;
  }
  const incarnation = known?.incarnation ?? -1;
  if (isSelf ? alive.incarnation < incarnation : alive.incarnation <= incarnation && !isMoved)
    return;
  if (isSelf) {
    const isSame = known !== undefined && sameBytes(known.meta, alive.meta);
    if (alive.incarnation > incarnation || !isSame) refute(context, alive.incarnation);
    return;
  }
  clearSuspicion(context, alive.node);
  spread(context, alive);
  const { kind: _, node: name, ...told } = alive;
  const wasHere = known?.state === "alive" || known?.state === "suspect";
  const changedMs = known?.state === "alive" ? known.changedMs : nowMs;
  const node: GossipNode = { name, ...told, state: "alive", changedMs };
  putNode(context, node);
  if (!wasHere) effects.push({ kind: "member", change: "joined", node });
  else if (!sameBytes(known.meta, node.meta))
    effects.push({ kind: "member", change: "updated", node });
}

/** A name may come from elsewhere once its member has left, or has been dead for long enough. */
function mayMove({ state, nowMs }: StepContext, { state: was, changedMs }: GossipNode): boolean {
  const { deadReclaimMs } = state.settings;
  return (
    was === "left" || (was === "dead" && deadReclaimMs > 0 && nowMs - changedMs > deadReclaimMs)
  );
}

function hearSuspect(context: StepContext, suspect: Accusation): void {
  const { state, nowMs } = context;
  const { node: name, incarnation, from } = suspect;
  const known = state.nodes.get(name);
  if (known === undefined || incarnation < known.incarnation) return;
  const suspicion = state.suspicions.get(name);
  if (suspicion !== undefined) {
    const more = confirmed(suspicion, from);
    if (more === undefined) return;
    state.suspicions = new Map(state.suspicions).set(name, more);
    spread(context, suspect);
    return;
  }
  if (known.state !== "alive") return;
  if (name === state.self) {
    refute(context, incarnation);
    return;
  }
  spread(context, suspect);
  putNode(context, { ...known, incarnation, state: "suspect", changedMs: nowMs });
  const members = livingOf(state.nodes.values());
  const fresh = newSuspicion(from, state.settings, { nowMs, members });
  state.suspicions = new Map(state.suspicions).set(name, fresh);
}

function hearDead(context: StepContext, dead: Accusation): void {
  const { state, nowMs, effects } = context;
  const { node: name, incarnation, from } = dead;
  const known = state.nodes.get(name);
  if (known === undefined || incarnation < known.incarnation) return;
  clearSuspicion(context, name);
  if (known.state === "dead" || known.state === "left") return;
  if (name === state.self && !state.isLeaving) {
    refute(context, incarnation);
    return;
  }
  spread(context, dead);
  const hasLeft = name === from;
  const next = hasLeft ? ("left" as const) : ("dead" as const);
  const node: GossipNode = { ...known, incarnation, state: next, changedMs: nowMs };
  putNode(context, node);
  if (name !== state.self)
    effects.push({ kind: "member", change: hasLeft ? "left" : "died", node });
}

/** This member lives, whatever is said. */
function refute(context: StepContext, accused: number): void {
  const self = selfOf(context.state);
  putNode(context, { ...self, incarnation: Math.max(self.incarnation, accused) + 1 });
  weaken(context, 1);
  tellOfSelf(context);
}

export function tellOfSelf(context: StepContext): void {
  const { name, address, meta, incarnation, versions } = selfOf(context.state);
  spread(context, { kind: "alive", node: name, address, meta, incarnation, versions });
}

function spread({ state }: StepContext, rumour: Alive | Accusation): void {
  state.news = withBroadcast(state.news, { about: rumour.node, bytes: encodeMessage(rumour) });
}

function clearSuspicion({ state }: StepContext, name: string): void {
  if (!state.suspicions.has(name)) return;
  const left = new Map(state.suspicions);
  left.delete(name);
  state.suspicions = left;
}

export function livingOf(nodes: Iterable<ToldNode>): number {
  let count = 0;
  for (const { state } of nodes) if (state === "alive" || state === "suspect") count++;
  return count;
}

/** Everybody alive must speak a version that all understand: of memberlist, and of what is built on it. */
function strangerAmong(nodes: readonly ToldNode[]): string | undefined {
  const alive = nodes.filter(({ state }) => state === "alive");
  for (const [first, what] of [
    [0, "protocol"],
    [3, "delegate protocol"],
  ] as const) {
    const least = Math.max(0, ...alive.map(({ versions }) => versions[first]!));
    const most = Math.min(255, ...alive.map(({ versions }) => versions[first + 1]!));
    const stranger = alive.find(
      ({ versions }) => versions[first + 2]! < least || versions[first + 2]! > most,
    );
    if (stranger !== undefined)
      return `${stranger.name} speaks ${what} version ${stranger.versions[first + 2]}, not within [${least}, ${most}]`;
  }
  return undefined;
}
