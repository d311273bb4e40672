/**
 * The scheduling policy for the event loop and for worker threads.
 *
 * The classes of work (ingest, flush, query, background) share the time in fixed proportions. Within
 * a class, owners (tenants, and their rules) take turns. Of one owner's jobs, the one that has used
 * the least time runs first, so short queries overtake long ones without needing a cost estimate.
 */

import type { Job, Scheduler, WorkClass } from "../../ports/clock.ts";

/** How long work may occupy the event loop before it yields. */
export const TIME_SLICE_MS = 4;

/**
 * The order in which classes take turns. A class with nothing queued is skipped. "flush" is the work
 * that pushes leave behind. Among the pushes it would starve, since a new one is always less served.
 */
const CLASS_ROTATION: readonly WorkClass[] = [
  "ingest",
  "query",
  "flush",
  "ingest",
  "query",
  "ingest",
  "query",
  "flush",
  "ingest",
  "background",
];

/** A longer step was probably interrupted by the garbage collector or the operating system. */
const MAX_OVERRUN_MS = 25 * TIME_SLICE_MS;

/** Every fourth turn of an owner is round-robin, so a stream of new jobs cannot starve an old one. */
const ROUND_ROBIN_PERIOD = 4;

const queryJobs = new WeakMap<AbortSignal, Job>();

export function newJob(workClass: WorkClass): Job {
  return { workClass, serviceMs: 0 };
}

/** Returns the job of the query that owns this abort signal, or a new job if there is no signal. */
export function queryJob(signal: AbortSignal | undefined): Job {
  if (signal === undefined) return newJob("query");
  return queryJobs.getOrInsertComputed(signal, () => newJob("query"));
}

/** The query tag with which rulers mark their queries. */
export const RULER_TAG = "source=ruler";

/**
 * Names the owner of the signal's query, unless it has one, and returns the signal. The rules of a
 * tenant are an owner of their own, so that its other queries cannot starve them.
 */
export function assignOwner(
  signal: AbortSignal,
  tenants: readonly string[],
  tags?: string,
): AbortSignal {
  queryJob(signal).owner ??= tenants.join("|") + (tags?.includes(RULER_TAG) ? "/rules" : "");
  return signal;
}

/** All work that belongs to no query shares the empty name. */
export function ownerOf(signal: AbortSignal | undefined): string {
  return (signal && queryJobs.get(signal)?.owner) ?? "";
}

/** Like `AbortSignal.any`, but work under the result is charged to the job of `parent`. */
export function deriveSignal(parent: AbortSignal, other: AbortSignal): AbortSignal {
  const signal = AbortSignal.any([parent, other]);
  queryJobs.set(signal, queryJob(parent));
  return signal;
}

interface OwnerQueue<T> {
  /** The queued items of each job that has any. The least recently served job comes first. */
  readonly jobs: Map<Job, T[]>;
  turns: number;
}

/**
 * A queue that hands out items in scheduling order. The consumer must add each item's run time to
 * `job.serviceMs`.
 */
export class RunQueue<T> {
  /** The owners that have queued items, in round-robin order. */
  readonly #classes: Record<WorkClass, Map<string | undefined, OwnerQueue<T>>> = {
    ingest: new Map(),
    flush: new Map(),
    query: new Map(),
    background: new Map(),
  };
  /** The time that each class has used beyond its turns. */
  readonly #overrunMs: Record<WorkClass, number> = { ingest: 0, flush: 0, query: 0, background: 0 };
  #rotation = 0;
  #size = 0;

  get isEmpty(): boolean {
    return this.#size === 0;
  }

  /** The items of one job keep their order. */
  add(job: Job, item: T): void {
    const owners = this.#classes[job.workClass];
    const { jobs } = owners.getOrInsertComputed(
      job.owner,
      (): OwnerQueue<T> => ({ jobs: new Map(), turns: 0 }),
    );
    jobs.getOrInsertComputed(job, () => []).push(item);
    this.#size++;
  }

  remove(job: Job, item: T): void {
    const owners = this.#classes[job.workClass];
    const jobs = owners.get(job.owner)?.jobs;
    if (jobs === undefined) return;
    const items = jobs.get(job) ?? [];
    const index = items.indexOf(item);
    if (index < 0) return;
    items.splice(index, 1);
    if (items.length === 0) jobs.delete(job);
    if (jobs.size === 0) owners.delete(job.owner);
    this.#size--;
  }

  take(): T | undefined {
    return this.isEmpty ? undefined : this.#takeFrom(this.#nextClass());
  }

  /** Takes an item for the rest of a job's turn: its own, or else one of its class. */
  takeAfter(job: Job): T | undefined {
    const owners = this.#classes[job.workClass];
    const item = owners.get(job.owner)?.jobs.get(job)?.[0];
    if (item === undefined) return owners.size === 0 ? undefined : this.#takeFrom(owners);
    this.remove(job, item);
    return item;
  }

  /** Has a class whose turn took longer than a time slice skip as many turns. */
  chargeTurn(workClass: WorkClass, ms: number): void {
    if (ms > TIME_SLICE_MS)
      this.#overrunMs[workClass] += Math.min(ms - TIME_SLICE_MS, MAX_OVERRUN_MS);
  }

  #takeFrom(owners: Map<string | undefined, OwnerQueue<T>>): T | undefined {
    const [owner, queue] = owners.entries().next().value!;
    const { jobs } = queue;
    const isRoundRobin = ++queue.turns % ROUND_ROBIN_PERIOD === 0;
    const job = isRoundRobin ? jobs.keys().next().value! : leastServed(jobs.keys());
    const items = jobs.get(job)!;
    // Reinserting the job moves it to the back of the round-robin order.
    jobs.delete(job);
    if (items.length > 1) jobs.set(job, items);
    owners.delete(owner);
    if (jobs.size > 0) owners.set(owner, queue);
    this.#size--;
    return items.shift();
  }

  #nextClass() {
    for (;;) {
      const workClass = CLASS_ROTATION[this.#rotation]!;
      const owners = this.#classes[workClass];
      this.#rotation = (this.#rotation + 1) % CLASS_ROTATION.length;
      if (this.#overrunMs[workClass] >= TIME_SLICE_MS) this.#overrunMs[workClass] -= TIME_SLICE_MS;
      else if (owners.size > 0) return owners;
    }
  }
}

function leastServed(jobs: Iterable<Job>): Job {
  let least: Job | undefined;
  for (const job of jobs) {
    if (job.serviceMs === 0) return job;
    if (least === undefined || job.serviceMs < least.serviceMs) least = job;
  }
  return least!;
}

export interface EventLoop {
  ticksMs(): number;
  /** Calls back after due timers and ready sockets have been served. */
  nextIteration(callback: () => void): void;
  /** Calls back in this iteration, once all promise reactions have run. */
  afterMicrotasks?(callback: () => void): void;
}

interface Waiter {
  readonly job: Job;
  readonly resume: () => void;
  readonly mayShare: boolean;
}

/**
 * Grants one time slice per event loop iteration, so I/O waits for only one slice no matter how
 * many jobs are running. A job that soon waits for I/O leaves the rest of the slice to its class.
 * Otherwise the many short steps of a flush would each queue behind whole slices of queries.
 */
export class LoopScheduler implements Scheduler {
  readonly #loop: EventLoop;
  readonly #queue = new RunQueue<Waiter>();
  /** Undefined while no paced work has run in this iteration. */
  #sliceStartMs: number | undefined;
  #isScheduled = false;
  /** A waiter that was offered the rest of a slice, but needs a whole one. */
  #next: Waiter | undefined;

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  isSliceOver(nowMs: number): boolean {
    if (this.#sliceStartMs !== undefined) return nowMs - this.#sliceStartMs >= TIME_SLICE_MS;
    // The first call in an iteration starts the slice. The scheduled callback resets it.
    this.#sliceStartMs = nowMs;
    this.#schedule();
    return false;
  }

  yield(job: Job, mayShare = false): Promise<void> {
    return new Promise((resume) => {
      this.#queue.add(job, { job, resume, mayShare });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#loop.nextIteration(() => {
      this.#isScheduled = false;
      this.#sliceStartMs = undefined;
      const waiter = this.#next ?? this.#queue.take();
      this.#next = undefined;
      if (waiter === undefined) return;
      this.#sliceStartMs = this.#loop.ticksMs();
      this.#schedule();
      this.#run(waiter, this.#sliceStartMs);
    });
  }

  #run({ job, resume, mayShare }: Waiter, startMs: number): void {
    // This charge stands if the job has the slice to itself, or the loop cannot measure.
    job.serviceMs += TIME_SLICE_MS;
    resume();
    this.#loop.afterMicrotasks?.(() => {
      const nowMs = this.#loop.ticksMs();
      if (mayShare) job.serviceMs += nowMs - startMs - TIME_SLICE_MS;
      const usedMs = nowMs - this.#sliceStartMs!;
      const next = mayShare && usedMs < TIME_SLICE_MS ? this.#queue.takeAfter(job) : undefined;
      if (next === undefined) this.#queue.chargeTurn(job.workClass, usedMs);
      else if (next.mayShare) this.#run(next, nowMs);
      else this.#next = next;
    });
  }
}
