/**
 * A group of similar log lines, as found by pattern detection (drain.ts). It stores its first line
 * and marks the tokens in which later lines differ. For example, `user ann logged in` and `user bob
 * logged in` give the pattern `user <_> logged in`.
 */
import { fromUtf8 } from "../../lib/bytes/text.ts";
import type { BucketCounts } from "./bucket-counts.ts";
import type { Tokens } from "./tokens.ts";

const WILDCARD = "<_>";
/** The fields of a token. The last is 1 if the lines differ in it. */
const START = 0;
const END = 1;
const HASH = 2;
const IS_WILDCARD = 3;
const FIELDS = 4;
/** The cluster, its arrays and its place in the tree. */
const CLUSTER_OVERHEAD_BYTES = 700;

/** The offsets of a line in its buffer. */
export interface LineBounds {
  readonly start: number;
  readonly end: number;
}

export class Cluster {
  readonly counts: BucketCounts;
  /** The estimated memory in bytes, excluding the counts. */
  readonly size: number;
  /** The first line, up to the last token that was read. */
  readonly #text: Uint8Array;
  /** The fields of each token. They share an array, because each array costs more than a line. */
  readonly #fields: Int32Array;
  readonly #count: number;
  readonly #isTruncated: boolean;
  #pattern: string | undefined;

  constructor(tokens: Tokens, text: Uint8Array, { start, end }: LineBounds, counts: BucketCounts) {
    const { count, isTruncated } = tokens;
    this.counts = counts;
    this.#text = text.slice(start, isTruncated ? tokens.ends[count - 1]! : end);
    this.#fields = new Int32Array(FIELDS * count);
    this.#count = count;
    this.#isTruncated = isTruncated;
    for (let index = 0; index < count; index++) {
      this.#fields[FIELDS * index + START] = tokens.starts[index]! - start;
      this.#fields[FIELDS * index + END] = tokens.ends[index]! - start;
      this.#fields[FIELDS * index + HASH] = tokens.hashes[index]!;
      // A pattern is a string, so a token with invalid UTF-8 must be a wildcard.
      if (tokens.masked[index] === 1 || !this.#isValidUtf8(index))
        this.#fields[FIELDS * index + IS_WILDCARD] = 1;
    }
    this.size = this.#text.length + this.#fields.byteLength + CLUSTER_OVERHEAD_BYTES;
  }

  /**
   * The cluster's first line, which supplies all literal text in the pattern. Undefined if that
   * line was truncated.
   */
  get firstLine(): Uint8Array | undefined {
    return this.#isTruncated ? undefined : this.#text;
  }

  /**
   * Returns the fraction of a line's tokens that equal this cluster's: 1 if the pattern already
   * matches the line, and -1 if the token counts differ. `ignored` tokens (such as keys) are
   * skipped, and so are `masked` ones (numbers and IDs) where the cluster has a wildcard.
   */
  similarity({ count, masked, ignored, hashes }: Tokens): number {
    if (count !== this.#count) return -1;
    const fields = this.#fields;
    let comparedTokens = 0;
    let equalTokens = 0;
    let matches = true;
    for (let index = 0; index < count; index++) {
      if (ignored[index] === 1) continue;
      if (fields[FIELDS * index + IS_WILDCARD] === 0) {
        comparedTokens++;
        if (fields[FIELDS * index + HASH] === hashes[index]) equalTokens++;
        else matches = false;
      } else if (masked[index] === 0) comparedTokens++;
    }
    return comparedTokens === 0 || (matches && equalTokens > 0) ? 1 : equalTokens / comparedTokens;
  }

  /** Adds a line. Each token in which it differs becomes a wildcard. */
  addLine(tokens: Tokens, text: Uint8Array): void {
    for (let index = 0; index < tokens.count; index++) {
      if (
        this.#fields[FIELDS * index + IS_WILDCARD] === 1 ||
        this.#isSameToken(tokens, text, index)
      )
        continue;
      this.#fields[FIELDS * index + IS_WILDCARD] = 1;
      this.#pattern = undefined;
    }
  }

  /** The pattern in the syntax of the `|>` filter. */
  get pattern(): string {
    this.#pattern ??= this.#format();
    return this.#pattern;
  }

  #format(): string {
    let pattern = "";
    let offset = 0;
    for (let index = 0; index < this.#count; index++) {
      if (this.#fields[FIELDS * index + IS_WILDCARD] === 0) continue;
      pattern += fromUtf8(this.#text, offset, this.#fields[FIELDS * index + START]!) + WILDCARD;
      offset = this.#fields[FIELDS * index + END]!;
    }
    pattern += fromUtf8(this.#text, offset, this.#text.length);
    return this.#isTruncated && !pattern.endsWith(WILDCARD) ? pattern + WILDCARD : pattern;
  }

  #isValidUtf8(index: number): boolean {
    const start = this.#fields[FIELDS * index + START]!;
    const end = this.#fields[FIELDS * index + END]!;
    for (let offset = start; offset < end; offset++) {
      if (this.#text[offset]! >= 0x80) return !fromUtf8(this.#text, start, end).includes("\ufffd");
    }
    return true;
  }

  #isSameToken(tokens: Tokens, text: Uint8Array, index: number): boolean {
    if (this.#fields[FIELDS * index + HASH] !== tokens.hashes[index]) return false;
    const start = this.#fields[FIELDS * index + START]!;
    const size = this.#fields[FIELDS * index + END]! - start;
    const from = tokens.starts[index]!;
    if (tokens.ends[index]! - from !== size) return false;
    for (let offset = 0; offset < size; offset++)
      if (this.#text[start + offset] !== text[from + offset]) return false;
    return true;
  }

  /**
   * Whether a line has the same separators between its tokens as this cluster. The bytes are
   * compared because the hash used to find the cluster can collide.
   */
  isSameShape(tokens: Tokens, text: Uint8Array, { start, end }: LineBounds): boolean {
    if (tokens.count !== this.#count || tokens.isTruncated !== this.#isTruncated) return false;
    let clusterOffset = 0;
    let lineOffset = start;
    for (let index = 0; index < tokens.count; index++) {
      const gap = this.#fields[FIELDS * index + START]! - clusterOffset;
      if (tokens.starts[index]! - lineOffset !== gap) return false;
      for (let offset = 0; offset < gap; offset++)
        if (this.#text[clusterOffset + offset] !== text[lineOffset + offset]) return false;
      clusterOffset = this.#fields[FIELDS * index + END]!;
      lineOffset = tokens.ends[index]!;
    }
    if (this.#isTruncated) return true;
    if (this.#text.length - clusterOffset !== end - lineOffset) return false;
    for (; clusterOffset < this.#text.length; clusterOffset++, lineOffset++) {
      if (this.#text[clusterOffset] !== text[lineOffset]) return false;
    }
    return true;
  }
}
