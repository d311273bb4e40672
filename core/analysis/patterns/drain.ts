/**
 * Groups similar log lines into clusters with the Drain algorithm (He, Zhu, Zheng, Lyu: "Drain: An
 * Online Log Parsing Approach with Fixed Depth Tree", 2017). Each line descends a tree of fixed
 * depth, and joins the most similar cluster in its leaf if that is similar enough.
 *
 *     root ─ shape ─ first word ─ clusters
 *
 * The paper branches first on the token count. This version branches on the line's shape, a hash of
 * its separators and keys (see tokens.ts), which is more selective and ensures that a pattern
 * matches all its lines. The first word is the first token that is not a key, a value or a number.
 * A fallback branch takes lines without such a word, and new words once a node is full.
 */

import { BucketCounts } from "./bucket-counts.ts";
import { Cluster, type LineBounds } from "./cluster.ts";
import type { Tokens } from "./tokens.ts";

/** The fraction of a line's words that a cluster must share. The paper uses 0.3 to 0.6. */
const MIN_SIMILARITY = 0.6;
/** The number of words that get their own branch below a node. */
const MAX_CHILDREN = 32;
/** The limit on clusters in a leaf. Beyond it, a line joins the most similar one. */
const MAX_LEAF_CLUSTERS = 16;

/** The key of the fallback branch. It needs 33 bits, so that no 32-bit word hash can equal it. */
const FALLBACK_KEY = 0x1_0000_0000;

/** The leaves of one shape, by their first word. */
type Leaves = Map<number, Cluster[]>;

export interface DrainOptions {
  /** How many ten-second buckets of line counts a cluster retains. */
  readonly maxBuckets: number;
}

export class Drain {
  readonly #shapes = new Map<number, Leaves>();
  readonly #options: DrainOptions;
  #clusterCount = 0;

  constructor(options: DrainOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#clusterCount;
  }

  /** Adds a line that has already been tokenized. */
  add(tokens: Tokens, text: Uint8Array, line: LineBounds): AddResult {
    const leaf = this.#findLeaf(tokens);
    const existing = addToBestCluster(leaf, tokens, text, line);
    if (existing !== undefined) return { cluster: existing, isNew: false };
    const cluster = new Cluster(tokens, text, line, new BucketCounts(this.#options.maxBuckets));
    leaf.push(cluster);
    this.#clusterCount++;
    return { cluster, isNew: true };
  }

  /** Like `add`, but never grows the tree: undefined when the line fits no existing cluster. */
  addToExisting(tokens: Tokens, text: Uint8Array, line: LineBounds): Cluster | undefined {
    const words = this.#shapes.get(tokens.shape);
    const leaf = words?.get(hashFirstWord(tokens)) ?? words?.get(FALLBACK_KEY);
    return leaf && addToBestCluster(leaf, tokens, text, line);
  }

  *clusters(): Generator<Cluster> {
    for (const leaves of this.#shapes.values()) for (const leaf of leaves.values()) yield* leaf;
  }

  /** Removes the matching clusters and any nodes left empty. */
  remove(shouldRemove: (cluster: Cluster) => boolean): void {
    this.#clusterCount = 0;
    for (const [shape, leaves] of this.#shapes) {
      for (const [word, leaf] of leaves) {
        const kept = leaf.filter((cluster) => !shouldRemove(cluster));
        this.#clusterCount += kept.length;
        if (kept.length === 0) leaves.delete(word);
        else leaves.set(word, kept);
      }
      if (leaves.size === 0) this.#shapes.delete(shape);
    }
  }

  #findLeaf(tokens: Tokens): Cluster[] {
    // The web UI loads this file, and its browsers may lack `getOrInsertComputed`.
    let leaves = this.#shapes.get(tokens.shape);
    if (leaves === undefined) this.#shapes.set(tokens.shape, (leaves = new Map()));
    const word = hashFirstWord(tokens);
    const key = leaves.size < MAX_CHILDREN || leaves.has(word) ? word : FALLBACK_KEY;
    let leaf = leaves.get(key);
    if (leaf === undefined) leaves.set(key, (leaf = []));
    return leaf;
  }
}

export interface AddResult {
  readonly cluster: Cluster;
  readonly isNew: boolean;
}

function addToBestCluster(
  leaf: readonly Cluster[],
  tokens: Tokens,
  text: Uint8Array,
  line: LineBounds,
): Cluster | undefined {
  let best: Cluster | undefined;
  let similarity = -1;
  for (const cluster of leaf) {
    const score = cluster.similarity(tokens);
    if (score <= similarity || !cluster.isSameShape(tokens, text, line)) continue;
    best = cluster;
    similarity = score;
    if (score === 1) break;
  }
  if (similarity < MIN_SIMILARITY && leaf.length < MAX_LEAF_CLUSTERS) return undefined;
  best?.addLine(tokens, text);
  return best;
}

/** Returns the hash of the first token that identifies the kind of line. */
function hashFirstWord({ count, masked, ignored, hashes }: Tokens): number {
  for (let index = 0; index < count; index++) {
    if (masked[index] === 0 && ignored[index] === 0) return hashes[index]!;
  }
  return FALLBACK_KEY;
}
