/**
 * Converts the labels in responses from ingesters and index gateways to stream objects. Equal
 * labels give the same object, because the query engine keys its per-stream caches by object
 * identity.
 */
import { sharedLabelCache } from "../../ingest/codec/label-cache.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import { getSharedLabels } from "../../lib/labels/stream-numbers.ts";
import type { StreamId } from "../../model/block.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Labels } from "../../model/labels.ts";
import type { Select } from "../../ports/log-source.ts";

/** Estimates the memory of received labels: the message, their text, and the parsed stream. */
export function estimateLabelBytes(text: string): number {
  return 4 * text.length;
}

/** Whether a list is so long that it would only churn the caches of labels. */
export function shouldDeferLabels(streams: number, select: Select): boolean {
  return streams >= (findMinDeferredStreams(select) ?? Infinity);
}

export function findMinDeferredStreams({ pass }: Select): number | undefined {
  const { isEnabled, thresholds } = FAST_PATHS.streamPasses;
  if (!isEnabled) return undefined;
  return (pass?.count ?? 1) > 1 ? 1 : 1 + Math.floor(thresholds.minStreams / 4);
}

/**
 * A stream whose labels are parsed on first use. Those of a stream that an ingester aggregates are
 * seldom used, and parsing them would take most of the querier's time. A copy of its own properties
 * has no labels.
 */
export class DeferredStream implements StreamId {
  readonly deferredText: string;
  readonly fingerprint: bigint;
  #labels: Labels | undefined;

  constructor(text: string, fingerprint: bigint) {
    this.deferredText = text;
    this.fingerprint = fingerprint;
  }

  get labels(): Labels {
    this.#labels ??= parseLabels(this.deferredText);
    return this.#labels;
  }

  /** Searching the text is much faster than parsing it. */
  pickLabels(names: ReadonlySet<string>): Labels {
    for (const name of names) if (this.deferredText.includes(name)) return this.labels;
    return [];
  }
}

export class StreamCache {
  readonly #streams = new WeakMap<Labels, StreamId>();

  /** Returns the stream for label text such as `{app="x"}`. */
  fromText(text: string): StreamId {
    const { labels } = sharedLabelCache.get(text);
    let stream = this.#streams.get(labels);
    if (stream === undefined) {
      // A query may list more streams than the label cache holds, and from several sources.
      const parsed = { labels, fingerprint: fingerprint(labels) };
      stream = { labels: getSharedLabels(parsed), fingerprint: parsed.fingerprint };
      this.#streams.set(labels, stream);
    }
    return stream;
  }

  fromLabels(labels: Labels): StreamId {
    return this.fromText(printLabels(labels));
  }
}
