/** The pushes and queries of the workloads on stored logs. */
import { encodePushes, type PushBody } from "./pushes.ts";
import { drawQueries, type Query } from "./queries.ts";
import { type Entry, Workload, type WorkloadOptions } from "./workload.ts";

/**
 * Flushing after every two hours of log time produces the chunks that `max_chunk_age` would produce
 * in production.
 */
const FLUSHES_PER_DAY = 12;
/** A larger load is generated again for each server, while it is sent. */
const MAX_KEPT_LINES = 2e7;
/** A push holds about 1 MiB before compression. */
const LINES_PER_PUSH = 3000;

export class StoredLoad {
  readonly days: number;
  /**
   * Two senders can reorder pushes, and the server rejects lines that are an hour behind. So there
   * are two only if each push covers at most 15 minutes.
   */
  readonly senders: number;
  readonly #options: WorkloadOptions;
  readonly #kept: readonly PushBody[][] | undefined;
  #queries: readonly Query[] | undefined;

  constructor(options: WorkloadOptions) {
    const { lines, days } = options;
    this.days = days;
    this.senders = lines / LINES_PER_PUSH >= 8 * FLUSHES_PER_DAY * days ? 2 : 1;
    this.#options = options;
    if (lines <= MAX_KEPT_LINES) this.#kept = Array.from(this.#generate(), (slice) => [...slice]);
  }

  /** They search for values that were generated, so a large load must have been sent first. */
  get queries(): readonly Query[] {
    if (this.#queries === undefined) throw new Error("the lines were not generated yet");
    return this.#queries;
  }

  /** Yields the pushes between one flush and the next. Read each slice before taking the next. */
  slices(): Iterable<Iterable<PushBody>> {
    return this.#kept ?? this.#generate();
  }

  *#generate(): Generator<Iterable<PushBody>> {
    const { lines, days } = this.#options;
    const workload = new Workload(this.#options);
    const entries = workload.entries();
    function* take(count: number): Generator<Entry> {
      for (let taken = 0; taken < count; taken++) yield entries.next().value;
    }
    const flushes = days * FLUSHES_PER_DAY;
    const linesBefore = (flush: number) => Math.floor((flush * lines) / flushes);
    for (let flush = 0; flush < flushes; flush++) {
      yield encodePushes(take(linesBefore(flush + 1) - linesBefore(flush)));
      if (Math.floor(linesBefore(flush + 1) / 1e6) > Math.floor(linesBefore(flush) / 1e6))
        console.error(`${linesBefore(flush + 1)} of ${lines} lines generated`);
    }
    this.#queries = drawQueries(workload);
  }
}
