/** Caches parsed label sets by their source text, since clients send the same texts for hours. */

import { internLabels } from "../../lib/labels/intern.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { parseLabels } from "../../lib/labels/parse-labels.ts";
import type { Labels } from "../../model/labels.ts";

export interface ParsedLabels {
  readonly labels: Labels;
  /** Canonical text. */
  readonly text: string;
}

/** The capacity in characters: about 50,000 Kubernetes label sets. */
const CHARS_MAX = 8 * 1024 * 1024;

/** A longer text is not cached, since it would evict thousands of others. */
const TEXT_MAX = 64 * 1024;

export class LabelCache {
  /** In insertion order, oldest first. */
  readonly #sets = new Map<string, ParsedLabels>();
  readonly #charsMax: number;
  #chars = 0;

  constructor(charsMax = CHARS_MAX) {
    this.#charsMax = charsMax;
  }

  /** Throws BadRequest when the text is no label set. */
  get(text: string): ParsedLabels {
    const cached = this.#sets.get(text);
    if (cached !== undefined) return cached;
    const labels = internLabels(parseLabels(text));
    const canonical = printLabels(labels);
    // Most clients send the canonical form, so the key's string is shared.
    const set = { labels, text: canonical === text ? text : canonical };
    if (text.length <= TEXT_MAX) this.#insert(text, set);
    return set;
  }

  #insert(text: string, set: ParsedLabels): void {
    this.#sets.set(text, set);
    this.#chars += text.length;
    for (const oldest of this.#sets.keys()) {
      if (this.#chars <= this.#charsMax) return;
      this.#sets.delete(oldest);
      this.#chars -= oldest.length;
    }
  }
}
