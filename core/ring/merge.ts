/**
 * How two descriptions of a ring become one, in whatever order they come: of each instance the newer one
 * holds, and among equally old ones the news that it has left. A token belongs to one instance.
 */
import type { RingDesc, ToldInstance } from "./desc.ts";

export interface Merged {
  readonly value: RingDesc;
  /** What of it is new. */
  readonly change: RingDesc;
}

/** Those who left before `forgetSeconds` are forgotten. */
export function mergeRings(known: RingDesc, incoming: RingDesc, forgetSeconds: number): Merged {
  const value = new Map(known);
  const changed = new Set<string>();
  let hasNewTokens = false;
  for (const [id, told] of incoming) {
    const before = known.get(id);
    if (!isNewer(told, before)) continue;
    const instance = normal(told, before);
    hasNewTokens ||=
      instance.tokens !== (before?.tokens ?? instance.tokens) || before === undefined;
    value.set(id, instance);
    changed.add(id);
  }
  const settled = hasNewTokens ? withOneOwner(value) : value;
  const change = new Map<string, ToldInstance>();
  for (const [id, instance] of value) {
    const isForgotten = instance.state === "LEFT" && instance.heartbeatSeconds < forgetSeconds;
    if (isForgotten) settled.delete(id);
    else if (changed.has(id)) change.set(id, settled.get(id)!);
  }
  return { value: settled, change };
}

function isNewer(told: ToldInstance, before: ToldInstance | undefined): boolean {
  const difference = told.heartbeatSeconds - (before?.heartbeatSeconds ?? 0);
  if (difference !== 0) return difference > 0;
  return told.state === "LEFT" && before !== undefined && before.state !== "LEFT";
}

/** Tokens in order, each once; the same list as before where they are the same. */
function normal(told: ToldInstance, before: ToldInstance | undefined): ToldInstance {
  if (told.state === "LEFT") return told.tokens.length === 0 ? told : { ...told, tokens: [] };
  const isSorted = told.tokens.every((token, at) => at === 0 || token > told.tokens[at - 1]!);
  const tokens = isSorted ? told.tokens : [...new Set(told.tokens)].sort((a, b) => a - b);
  if (before !== undefined && sameNumbers(before.tokens, tokens))
    return { ...told, tokens: before.tokens };
  return isSorted ? told : { ...told, tokens };
}

/** Of several owners one that leaves loses its token, and else the one whose id comes later. */
function withOneOwner(ring: Map<string, ToldInstance>): Map<string, ToldInstance> {
  const owners = new Map<number, ToldInstance>();
  const losers = new Map<string, Set<number>>();
  for (const instance of ring.values()) {
    for (const token of instance.tokens) {
      const other = owners.get(token);
      const loser = other === undefined ? undefined : loserOf(instance, other);
      if (loser !== instance) owners.set(token, instance);
      if (loser === undefined) continue;
      losers.set(loser.id, (losers.get(loser.id) ?? new Set()).add(token));
    }
  }
  for (const [id, lost] of losers) {
    const instance = ring.get(id)!;
    ring.set(id, { ...instance, tokens: instance.tokens.filter((token) => !lost.has(token)) });
  }
  return ring;
}

function loserOf(a: ToldInstance, b: ToldInstance): ToldInstance {
  const [leavesA, leavesB] = [a.state === "LEAVING", b.state === "LEAVING"];
  if (leavesA !== leavesB) return leavesA ? a : b;
  return a.id < b.id ? b : a;
}

function sameNumbers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((value, at) => value === b[at]);
}
