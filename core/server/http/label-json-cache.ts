/**
 * Caches the JSON of label sets. Sources return the same object for a stream each time, so a
 * WeakMap entry lives as long as its stream.
 */

import { quoteJson } from "../../lib/go/json-text.ts";
import type { Labels } from "../../model/labels.ts";

/** The capacity in UTF-16 units. The whole cache is cleared when it is exceeded. */
const DEFAULT_CAPACITY = 64 << 20;

export class LabelJsonCache {
  readonly #capacity: number;
  #texts = new WeakMap<Labels, string>();
  #size = 0;

  constructor(capacity = DEFAULT_CAPACITY) {
    this.#capacity = capacity;
  }

  /** Returns the same text as `jsonLabels`. */
  of(labels: Labels): string {
    const cached = this.#texts.get(labels);
    if (cached !== undefined) return cached;
    const text = encodeFlat(labels);
    this.#size += text.length;
    if (this.#size > this.#capacity) {
      this.#texts = new WeakMap();
      this.#size = text.length;
    }
    this.#texts.set(labels, text);
    return text;
  }
}

/**
 * Uses `join` because concatenation builds ropes, and walking 100,000 ropes would dominate the cost
 * of a response.
 */
function encodeFlat(labels: Labels): string {
  const parts = ["{"];
  for (const [name, value] of labels) {
    if (parts.length > 1) parts.push(",");
    parts.push(quoteJson(name), ":", quoteJson(value));
  }
  parts.push("}");
  return parts.join("");
}
