/**
 * Chunks whose index was uploaded lately. Other processes look for new index files only now and then, so queriers ask the
 * ingesters for the names of such chunks and read them from the store.
 */
import { chunkKey } from "../../chunk/keys.ts";
import { printLabels } from "../../labels/labels.ts";
import { compileMatcher, matchesAll } from "../../labels/matcher.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { type Labels, METRIC_NAME } from "../../model/labels.ts";
import { periodAt, type Schema } from "../../model/schema.ts";
import { msOf } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Select, StreamVolume } from "../../ports/log-source.ts";
import type { ChunkSink, StoredChunk } from "../sink.ts";
import { weigh } from "./weigh.ts";

export interface UploadedParts {
  readonly clock: Clock;
  readonly schema: Schema;
}

type Stored = Omit<StoredChunk, "object">;

/** What index files of the last `ms` name that an earlier process of the same instance left. */
export type Recall = (sinceMs: number) => AsyncIterable<readonly Stored[]>;

interface Upload {
  readonly chunks: readonly Stored[];
  /** Undefined while it is on its way. */
  doneMs: number | undefined;
}

/** Loki's queriers and index gateways may need so long: an index cache of 5 minutes, and three tries of as much. */
export const SEEN_MS = 20 * 60_000;

/** A sink that knows what went through it. */
export class UploadedChunks implements ChunkSink {
  readonly #sink: ChunkSink;
  readonly #parts: UploadedParts;
  #waiting: Stored[] = [];
  #uploads: Upload[] = [];

  constructor(sink: ChunkSink, parts: UploadedParts) {
    this.#sink = sink;
    this.#parts = parts;
  }

  async put(chunk: StoredChunk): Promise<void> {
    await this.#sink.put(chunk);
    const { tenant, fingerprint, ref, labels } = chunk;
    this.#waiting.push({ tenant, fingerprint, ref, labels });
  }

  async uploadIndex(): Promise<void> {
    const upload: Upload = { chunks: this.#waiting, doneMs: undefined };
    this.#waiting = [];
    const { clock } = this.#parts;
    const seen = clock.nowMs() - SEEN_MS;
    this.#uploads = this.#uploads.filter(({ doneMs = seen }) => doneMs >= seen);
    if (upload.chunks.length > 0) this.#uploads.push(upload);
    try {
      await this.#sink.uploadIndex();
    } catch (error) {
      this.#uploads = this.#uploads.filter((other) => other !== upload);
      this.#waiting = [...upload.chunks, ...this.#waiting];
      throw error;
    }
    upload.doneMs = clock.nowMs();
  }

  /** Takes up what an earlier process knew: others may not see its last index files yet. */
  async recall(recent: Recall): Promise<void> {
    const doneMs = this.#parts.clock.nowMs();
    for await (const chunks of recent(doneMs - SEEN_MS)) this.#uploads.push({ chunks, doneMs });
  }

  /** Keys of those that match and have a part in the time asked for. */
  names(select: Select): string[] {
    return Array.from(this.#matching(select), ({ tenant, fingerprint, ref }) =>
      chunkKey(periodAt(this.#parts.schema, ref.fromMs)!.schema, tenant, fingerprint, ref),
    );
  }

  /** The same chunks by stream, with the sizes that the index has for them. */
  volumes(select: Select): StreamVolume[] {
    const window = { fromMs: msOf(select.from), throughMs: msOf(select.through), wholeKb: true };
    const streams = new Map<string, { stream: StreamId; refs: ChunkRef[] }>();
    for (const { labels, fingerprint, ref } of this.#matching(select)) {
      const key = printLabels(labels);
      if (!streams.has(key)) streams.set(key, { stream: { labels, fingerprint }, refs: [] });
      streams.get(key)!.refs.push(ref);
    }
    return Array.from(streams.values(), ({ stream, refs }) => ({ stream, ...weigh(refs, window) }));
  }

  *#matching({ tenant, matchers, from, through }: Select): Generator<Stored> {
    const compiled = matchers.filter(({ name }) => name !== METRIC_NAME).map(compileMatcher);
    const [fromMs, throughMs] = [msOf(from), msOf(through)];
    const tested = new Map<Labels, boolean>();
    const seenMs = this.#parts.clock.nowMs() - SEEN_MS;
    for (const { chunks, doneMs = seenMs } of this.#uploads) {
      // The compactor may have replaced these chunks; naming them would bring deleted lines back.
      if (doneMs < seenMs) continue;
      for (const chunk of chunks) {
        const { tenant: owner, ref, labels } = chunk;
        if (owner !== tenant || ref.fromMs > throughMs || ref.throughMs < fromMs) continue;
        let isWanted = tested.get(labels);
        if (isWanted === undefined) tested.set(labels, (isWanted = matchesAll(compiled, labels)));
        if (isWanted) yield chunk;
      }
    }
  }
}
