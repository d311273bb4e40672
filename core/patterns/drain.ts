/**
 * Drain (He, Zhu, Zheng, Lyu: "Drain: An Online Log Parsing Approach with Fixed Depth Tree", 2017):
 * lines are grouped as they come, each by a walk of fixed length down a tree and a look at the few
 * groups at its end.
 *
 *     root ─ shape ─ first word ─ clusters
 *
 * The paper's first level is the number of tokens; ours is the shape (tokens.ts), which tells more and
 * makes patterns exact. The first word is the first token that says what kind of line it is: no key, no
 * value, no number. Lines without one, and all words of a node that has too many, go one way together. A
 * line joins the cluster that it is most similar to, if it is similar enough.
 */
import { Cluster, type LineBounds } from "./cluster.ts";
import { Counts } from "./counts.ts";
import type { Tokens } from "./tokens.ts";

/** The part of a line's words that a cluster must have, too. The paper's choices lie between 0.3 and 0.6. */
const SIMILAR_MIN = 0.6;
/** Words that a node tells apart. */
const CHILDREN_MAX = 32;
/** Clusters at the end of one walk; the most similar takes in what would be one more. */
const LEAF_MAX = 16;

/** Stands for every word that has no way of its own. */
const ANY = 0x1_0000_0000;

interface Node {
  readonly children: Map<number, Node>;
  readonly clusters: Cluster[];
}

export interface DrainOptions {
  /** Buckets of counts that a cluster keeps. */
  readonly bucketsMax: number;
}

export class Drain {
  readonly #root: Node = newNode();
  readonly #options: DrainOptions;
  #count = 0;

  constructor(options: DrainOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#count;
  }

  /** Takes a line in, whose tokens have been read. */
  add(read: Tokens, text: Uint8Array, line: LineBounds): Added {
    const leaf = this.#leafOf(read);
    const known = joinBest(leaf, read, text, line);
    if (known !== undefined) return { cluster: known, isNew: false };
    const cluster = new Cluster(read, text, line, new Counts(this.#options.bucketsMax));
    leaf.clusters.push(cluster);
    this.#count++;
    return { cluster, isNew: true };
  }

  /** Like `add`, but never grows the tree: undefined when the line fits no existing cluster. */
  join(read: Tokens, text: Uint8Array, line: LineBounds): Cluster | undefined {
    const words = this.#root.children.get(read.shape)?.children;
    const leaf = words?.get(firstWordOf(read)) ?? words?.get(ANY);
    return leaf && joinBest(leaf, read, text, line);
  }

  *clusters(): Generator<Cluster> {
    yield* clustersBelow(this.#root);
  }

  /** Lets go of clusters, and of the nodes that led to nothing else. */
  remove(isGone: (cluster: Cluster) => boolean): void {
    this.#count = prune(this.#root, isGone);
  }

  #leafOf(read: Tokens): Node {
    const node = childOf(this.#root, read.shape, Number.POSITIVE_INFINITY);
    return childOf(node, firstWordOf(read), CHILDREN_MAX);
  }
}

export interface Added {
  readonly cluster: Cluster;
  readonly isNew: boolean;
}

function joinBest(
  leaf: Node,
  read: Tokens,
  text: Uint8Array,
  line: LineBounds,
): Cluster | undefined {
  let best: Cluster | undefined;
  let similarity = -1;
  for (const cluster of leaf.clusters) {
    const own = cluster.similarity(read);
    if (own <= similarity || !cluster.isSameShape(read, text, line)) continue;
    best = cluster;
    similarity = own;
    if (own === 1) break;
  }
  if (similarity < SIMILAR_MIN && leaf.clusters.length < LEAF_MAX) return undefined;
  best?.join(read, text);
  return best;
}

/** The hash of the first token that says what kind of line it is. */
function firstWordOf({ count, masked, aside, hashes }: Tokens): number {
  for (let index = 0; index < count; index++) {
    if (masked[index] === 0 && aside[index] === 0) return hashes[index]!;
  }
  return ANY;
}

function newNode(): Node {
  return { children: new Map(), clusters: [] };
}

function childOf({ children }: Node, key: number, childrenMax: number): Node {
  const known = children.get(key);
  if (known !== undefined) return known;
  if (key !== ANY && children.size >= childrenMax) {
    return childOf({ children, clusters: [] }, ANY, Number.POSITIVE_INFINITY);
  }
  const child = newNode();
  children.set(key, child);
  return child;
}

function* clustersBelow({ clusters, children }: Node): Generator<Cluster> {
  yield* clusters;
  for (const child of children.values()) yield* clustersBelow(child);
}

/** Clusters that are left below a node. */
function prune(node: Node, isGone: (cluster: Cluster) => boolean): number {
  const kept = node.clusters.filter((cluster) => !isGone(cluster));
  node.clusters.splice(0, node.clusters.length, ...kept);
  let count = kept.length;
  for (const [key, child] of node.children) {
    const below = prune(child, isGone);
    if (below === 0) node.children.delete(key);
    count += below;
  }
  return count;
}
