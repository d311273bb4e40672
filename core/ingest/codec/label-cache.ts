/** Caches parsed label sets by their source text, since clients send the same texts for hours. */

import { internLabels } from "../../lib/labels/intern.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { Labels } from "../../model/labels.ts";

export interface ParsedLabels {
  readonly labels: Labels;
  /** The labels in canonical form, such as `{app="x", env="prod"}`. */
  readonly text: string;
}

/** The capacity in characters: about 50,000 Kubernetes label sets. */
const MAX_CHARS = 8 * 1024 * 1024;

/** A longer text is not cached, since it would evict thousands of others. */
const MAX_CACHED_TEXT_LENGTH = 64 * 1024;

export class LabelCache {
  /** The parsed labels by source text. The oldest entry is evicted first. */
  readonly #entries = new Map<string, ParsedLabels>();
  readonly #maxChars: number;
  #chars = 0;

  constructor(maxChars = MAX_CHARS) {
    this.#maxChars = maxChars;
  }

  /** Returns the parsed labels. Throws BadRequest if the text is not a valid label set. */
  get(text: string): ParsedLabels {
    const cached = this.#entries.get(text);
    if (cached !== undefined) return cached;
    const labels = internLabels(parseLabels(text));
    const canonical = printLabels(labels);
    // Most clients send the canonical form. Reuse their string then, to avoid storing two equal
    // copies.
    const parsed = { labels, text: canonical === text ? text : canonical };
    if (text.length <= MAX_CACHED_TEXT_LENGTH) this.#insert(text, parsed);
    return parsed;
  }

  #insert(text: string, parsed: ParsedLabels): void {
    this.#entries.set(text, parsed);
    this.#chars += text.length;
    for (const oldest of this.#entries.keys()) {
      if (this.#chars <= this.#maxChars) return;
      this.#entries.delete(oldest);
      this.#chars -= oldest.length;
    }
  }
}
