/**
 * Asks the members of a replication set all at once, and goes on with the first answers that have everything among them:
 * who is slow, hangs or is dead holds up nobody.
 */
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ReplicationSet, RingInstance } from "../../ports/ring.ts";

const AGAIN_MS = 500;
const ENOUGH = new Unavailable("others have answered");

/** After so long without enough answers from those that are asked first, the others are asked as well. */
const PATIENCE_MS = 2000;

export interface QuorumOptions {
  readonly signal?: AbortSignal | undefined;
  readonly clock: Clock;
  /** For several questions in a row: ids of those whose answers were enough last time. While they are, others are spared. */
  readonly quick?: Set<string> | undefined;
}

export type AskMember<T> = (member: RingInstance, signal: AbortSignal) => Promise<T>;

/**
 * The signal of those whose answers are not needed any more is aborted. Throws the first error when more fail than may;
 * a mistake in the question is one for every member, and thrown at once.
 */
export async function askQuorum<T>(
  set: ReplicationSet,
  ask: AskMember<T>,
  { signal, clock, quick = new Set() }: QuorumOptions,
): Promise<T[]> {
  const enough = new AbortController();
  const ending = signal === undefined ? enough.signal : AbortSignal.any([signal, enough.signal]);
  const votes = new Votes<T>(set);
  if (set.instances.length === 0) throw new Unavailable("empty ring");
  signal?.throwIfAborted();
  try {
    return await new Promise<T[]>((resolve, reject) => {
      signal?.addEventListener("abort", () => reject(signal.reason), { signal: enough.signal });
      const askOne = (member: RingInstance): unknown =>
        ask(member, ending).then(
          (answer) => {
            if (ending.aborted || !votes.answered(member, answer)) return;
            quick.clear();
            for (const id of votes.answers.keys()) quick.add(id);
            resolve([...votes.answers.values()]);
          },
          async (error) => {
            if (!(error instanceof Unavailable) || votes.failed(member)) return reject(error);
            askSpared();
            // Another may hang, and this one be back in a moment.
            await clock.sleep(AGAIN_MS, ending);
            if (!ending.aborted) askOne(member);
          },
        );
      const spared = sparedOf(set, quick);
      const askSpared = () => {
        if (!ending.aborted) for (const member of spared.splice(0)) askOne(member);
      };
      if (spared.length > 0) void clock.sleep(PATIENCE_MS, ending).then(askSpared);
      for (const member of set.instances) if (!spared.includes(member)) askOne(member);
    });
  } finally {
    enough.abort(ENOUGH);
  }
}

/** Nobody where the quick ones are not enough, as after a change of the ring. */
function sparedOf(set: ReplicationSet, quick: ReadonlySet<string>): RingInstance[] {
  const votes = new Votes<true>(set);
  const areEnough = set.instances.some((one) => quick.has(one.id) && votes.answered(one, true));
  return areEnough ? set.instances.filter(({ id }) => !votes.answers.has(id)) : [];
}

/** Counts answers and failures, by zone where zones may fail as a whole. */
class Votes<T> {
  /** By id. */
  readonly answers = new Map<string, T>();
  readonly #set: ReplicationSet;
  readonly #missing = new Map<string, number>();
  readonly #failing = new Set<string>();

  constructor(set: ReplicationSet) {
    this.#set = set;
    for (const { zone } of set.instances) {
      this.#missing.set(zone, (this.#missing.get(zone) ?? 0) + 1);
    }
  }

  /** True when the answers have everything among them. */
  answered({ id, zone }: RingInstance, answer: T): boolean {
    this.answers.set(id, answer);
    this.#missing.set(zone, this.#missing.get(zone)! - 1);
    const { instances, errorsMax, zonesFailingMax } = this.#set;
    if (zonesFailingMax === undefined) return this.answers.size >= instances.length - errorsMax;
    const incomplete = [...this.#missing.values()].filter((missing) => missing > 0);
    return incomplete.length <= zonesFailingMax;
  }

  /** True when too many have failed for that. */
  failed({ id, zone }: RingInstance): boolean {
    const { errorsMax, zonesFailingMax } = this.#set;
    this.#failing.add(zonesFailingMax === undefined ? id : zone);
    return this.#failing.size > (zonesFailingMax ?? errorsMax);
  }
}
