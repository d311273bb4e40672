/**
 * Caches the JSON encoding of label sets by object identity. Log sources return the same `Labels`
 * object for a stream on every query, so a WeakMap entry lives as long as its stream.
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

  /** Returns the labels as a JSON object, such as `{"app":"x"}`. */
  encode(labels: Labels): string {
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
 * Encodes the labels with `join`, which gives a contiguous string. Concatenation would give a rope
 * (a tree of substrings), and traversing 100,000 ropes would dominate the cost of a large response.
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
