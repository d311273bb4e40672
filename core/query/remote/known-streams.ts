/** Streams by their labels, one object each: whoever reads them keeps what it knows of a stream by its object. */
import { LabelCache } from "../../ingest/codec/label-cache.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";

export class KnownStreams {
  readonly #labels = new LabelCache();
  readonly #streams = new WeakMap<Labels, StreamId>();

  /** By the text of its labels, `{app="x"}`. */
  named(text: string): StreamId {
    const { labels } = this.#labels.get(text);
    let stream = this.#streams.get(labels);
    if (stream === undefined) {
      this.#streams.set(labels, (stream = { labels, fingerprint: fingerprint(labels) }));
    }
    return stream;
  }

  of(labels: Labels): StreamId {
    return this.named(printLabels(labels));
  }
}
