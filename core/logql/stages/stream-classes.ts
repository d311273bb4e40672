/**
 * Lets streams share their pipeline state. Streams that agree on the labels which a query uses form
 * a class, and the stages cannot tell them apart. A count by `app` over 50,000 pods therefore
 * creates one state per app.
 */
import type { StreamId } from "../../model/block.ts";

type NameSet = ReadonlySet<string> | "all";

/** Stands for any non-empty value of a label whose value the query does not inspect. */
export const PLACEHOLDER_VALUE = "x";

/** A node of a trie whose paths are alternating label names and values. */
interface TrieNode<State> {
  children: Map<string, TrieNode<State>> | undefined;
  state: State | undefined;
}

/** Maps each stream to the state that its class shares. */
export class StreamClasses<State> {
  readonly #usedNames: NameSet;
  readonly #inspectedNames: NameSet;
  readonly #createState: (stream: StreamId) => State;
  readonly #root: TrieNode<State> = { children: undefined, state: undefined };
  readonly #byStream = new Map<StreamId, State>();

  /**
   * `createState` is called once per class, with a stream that has only the used labels. If all
   * labels are used, those outside `inspectedNames` have the placeholder as their value.
   */
  constructor(
    usedNames: NameSet,
    createState: (stream: StreamId) => State,
    inspectedNames = usedNames,
  ) {
    this.#usedNames = usedNames;
    this.#inspectedNames = inspectedNames;
    this.#createState = createState;
  }

  /** Returns the state of the stream's class. */
  get(stream: StreamId): State {
    const names = this.#inspectedNames;
    // An ingester's stream comes again for each of its parts, and its labels are seldom in the CPU's cache.
    if (names !== "all" && (names.size === 0 || !stream.ownsLabels))
      return this.#findByLabels(stream, names);
    let state = this.#byStream.get(stream);
    if (state === undefined) {
      state = names === "all" ? this.#createState(stream) : this.#findByLabels(stream, names);
      this.#byStream.set(stream, state);
    }
    return state;
  }

  #findByLabels(stream: StreamId, names: ReadonlySet<string>): State {
    const usesAll = this.#usedNames === "all";
    const labels = (usesAll ? undefined : stream.pickLabels?.(names)) ?? stream.labels;
    let node = this.#root;
    let missingNames = usesAll ? Infinity : names.size;
    for (let index = 0; index < labels.length && missingNames > 0; index++) {
      const label = labels[index]!;
      if (names.has(label[0])) {
        node = getChild(getChild(node, label[0]), label[1]);
        missingNames--;
      } else if (usesAll) {
        node = getChild(getChild(node, label[0]), label[1] && PLACEHOLDER_VALUE);
      }
    }
    node.state ??= this.#createClassState(labels, names);
    return node.state;
  }

  #createClassState(labels: StreamId["labels"], names: ReadonlySet<string>): State {
    const usesAll = this.#usedNames === "all";
    return this.#createState({
      labels: labels
        .filter(([name]) => usesAll || names.has(name))
        .map(([name, value]) => [name, names.has(name) ? value : value && PLACEHOLDER_VALUE]),
      // This stream stands for the whole class, so it has no real fingerprint.
      fingerprint: 0n,
    });
  }
}

function getChild<State>(node: TrieNode<State>, key: string): TrieNode<State> {
  node.children ??= new Map();
  let child = node.children.get(key);
  if (child === undefined) {
    child = { children: undefined, state: undefined };
    node.children.set(key, child);
  }
  return child;
}
