/**
 * Keeps one kind of source from taking all of the tenant's streams. Above its share, the lines of
 * further streams go to one overflow stream, and their labels become structured metadata.
 */
import type { Entry } from "../../../core/agent/entry.ts";
import { LabelSet } from "../../../core/agent/label-set.ts";
import type { Limits } from "../../../core/model/limits.ts";

/**
 * The share of the streams that the other kinds leave. It is below a half because the ingester may
 * still hold as many from before a crash.
 */
const SHARE = 0.4;
/** By then the ingester has usually flushed and released an idle stream. */
const IDLE_MS = 3_600_000;

interface JobStreams {
  /** When each stream last had a line. */
  readonly seenAtMs: Map<string, number>;
  readonly overflow: LabelSet;
}

export class StreamBudget {
  readonly #maxStreams: number;
  readonly #keepsMetadata: boolean;
  readonly #onOverflow: (job: string, streams: number) => void;
  readonly #jobs = new Map<string, JobStreams>();
  #nowMs = 0;
  #lastLabels: LabelSet | undefined;
  readonly #reportedJobs = new Set<string>();

  constructor(
    limits: Pick<
      Limits,
      "maxGlobalStreamsPerUser" | "maxStreamsPerUser" | "allowStructuredMetadata"
    >,
    onOverflow: (job: string, streams: number) => void,
  ) {
    this.#maxStreams = Math.min(
      limits.maxGlobalStreamsPerUser || Infinity,
      limits.maxStreamsPerUser || Infinity,
    );
    this.#keepsMetadata = limits.allowStructuredMetadata;
    this.#onOverflow = onOverflow;
  }

  /** Counts the entry's stream, or moves the entry to the overflow stream. */
  admit(entry: Entry): void {
    const { labels } = entry;
    if (labels === this.#lastLabels || this.#maxStreams === Infinity) return;
    const job = labels.get("job") ?? "";
    const { seenAtMs, overflow } = this.#jobs.getOrInsertComputed(job, () => ({
      seenAtMs: new Map(),
      overflow: LabelSet.from(Object.entries({ job, overflow: "true" })),
    }));
    if (seenAtMs.has(labels.text) || seenAtMs.size < this.#findShare(job)) {
      seenAtMs.set(labels.text, this.#nowMs);
      this.#lastLabels = labels;
      return;
    }
    entry.labels = overflow;
    if (this.#keepsMetadata)
      entry.metadata = [...labels.without("job").labels, ...(entry.metadata ?? [])];
    if (!this.#reportedJobs.has(job)) this.#onOverflow(job, seenAtMs.size);
    this.#reportedJobs.add(job);
  }

  /** Forgets idle streams. It must be called every few seconds. */
  advance(elapsedMs: number): void {
    this.#nowMs += elapsedMs;
    this.#lastLabels = undefined;
    this.#reportedJobs.clear();
    for (const { seenAtMs } of this.#jobs.values())
      for (const [stream, ms] of seenAtMs) if (this.#nowMs - ms > IDLE_MS) seenAtMs.delete(stream);
  }

  #findShare(job: string): number {
    let free = this.#maxStreams;
    for (const [other, { seenAtMs }] of this.#jobs) if (other !== job) free -= seenAtMs.size;
    return SHARE * free;
  }
}
