/**
 * Builds LALR(1) parser tables as yacc does, so that LogQL syntax errors match Loki's. See
 * messages.bnf for the grammar format.
 *
 * The builder computes the FIRST sets, constructs the LR(0) item sets, and propagates
 * lookahead tokens between them (Aho, Sethi, Ullman: algorithm 4.63). It then derives each state's
 * actions. Conflicts are resolved by precedence or else by shifting, and a state's most frequent
 * reduction becomes its default.
 */

/**
 * The actions of one parser state. Shifts and gotos map to state indexes, and reductions to
 * production indexes.
 */
export interface State {
  readonly shifts: ReadonlyMap<string, number>;
  readonly gotos: ReadonlyMap<string, number>;
  readonly reductions: ReadonlyMap<string, number>;
  /** The production to reduce for tokens that have no other action. */
  readonly defaultReduction: number | undefined;
}

/** A production and how many of its symbols have been read: `E = E • + E` has `dot` 1. */
interface Item {
  readonly production: number;
  readonly dot: number;
}

/**
 * An LR(0) state. Its kernel is the items with which the parser enters it; the closure adds the
 * productions of every nonterminal after a dot. `next` gives the following state for each symbol.
 */
interface ItemSet {
  readonly kernel: readonly Item[];
  readonly next: Map<string, number>;
  /** The lookaheads of each item of the kernel. */
  readonly lookaheads: Set<string>[];
}

/** The dummy lookahead that reveals where a kernel item's lookaheads propagate. */
const DUMMY_LOOKAHEAD = "#";

/** Builds the parser's states. State 0 is the start state. */
export function buildParserStates(grammar: Grammar): State[] {
  const tables = new TableBuilder(grammar);
  return tables.states();
}

class TableBuilder {
  readonly #grammar: Grammar;
  readonly #productionsByNonterminal: ReadonlyMap<string, readonly number[]>;
  readonly #nullable = new Set<string>();
  readonly #firstSets = new Map<string, Set<string>>();
  readonly #itemSets: ItemSet[] = [];

  constructor(grammar: Grammar) {
    this.#grammar = grammar;
    this.#productionsByNonterminal = groupBy([...grammar.productions.keys()], (index) =>
      this.#left(index),
    );
    this.#computeAllFirstSets();
    this.#buildItemSets();
    this.#propagateLookaheads();
  }

  states(): State[] {
    return this.#itemSets.map((itemSet) => this.#buildState(itemSet));
  }

  #left(production: number): string {
    return this.#grammar.productions[production]!.left;
  }

  #right(production: number): readonly string[] {
    return this.#grammar.productions[production]!.right;
  }

  #computeAllFirstSets(): void {
    for (const name of this.#grammar.nonterminals) this.#firstSets.set(name, new Set());
    for (let changed = true; changed;) {
      changed = false;
      for (const { left, right } of this.#grammar.productions) {
        const first = this.#firstSets.get(left)!;
        const before = first.size + this.#nullable.size;
        const { tokens, isNullable } = this.#computeFirstSet(right);
        for (const token of tokens) first.add(token);
        if (isNullable) this.#nullable.add(left);
        changed ||= first.size + this.#nullable.size > before;
      }
    }
  }

  #computeFirstSet(symbols: readonly string[]): { tokens: Set<string>; isNullable: boolean } {
    const tokens = new Set<string>();
    for (const symbol of symbols) {
      const first = this.#firstSets.get(symbol);
      // Only nonterminals have a FIRST set, so a symbol without one is a token.
      if (first === undefined) tokens.add(symbol);
      else for (const token of first) tokens.add(token);
      if (!this.#nullable.has(symbol)) return { tokens, isNullable: false };
    }
    return { tokens, isNullable: true };
  }

  #buildItemSets(): void {
    const existing = new Map<string, number>();
    const add = (kernel: readonly Item[]): number => {
      const key = kernel.map(getItemKey).sort().join(" ");
      let index = existing.get(key);
      if (index === undefined) {
        index = this.#itemSets.length;
        existing.set(key, index);
        const lookaheads = kernel.map(() => new Set<string>());
        this.#itemSets.push({ kernel, next: new Map(), lookaheads });
      }
      return index;
    };
    add([{ production: 0, dot: 0 }]);
    // The loop also visits the item sets that `add` appends along the way.
    for (const itemSet of this.#itemSets) {
      const closure = this.#closure(itemSet.kernel.map((item) => ({ item, lookaheads: [] })));
      const itemsByNextSymbol = groupBy(
        [...closure.values()].map(({ item }) => item).filter((item) => this.#symbolAt(item)),
        (item) => this.#symbolAt(item)!,
      );
      for (const [symbol, moved] of itemsByNextSymbol)
        itemSet.next.set(symbol, add(moved.map(advanceDot)));
    }
  }

  #symbolAt({ production, dot }: Item): string | undefined {
    return this.#right(production)[dot];
  }

  /** Computes the LR(1) closure of the items. */
  #closure(
    start: readonly { item: Item; lookaheads: Iterable<string> }[],
  ): Map<string, { item: Item; lookaheads: Set<string> }> {
    const found = new Map<string, { item: Item; lookaheads: Set<string> }>();
    const worklist: string[] = [];
    const add = (item: Item, lookaheads: Iterable<string>) => {
      const key = getItemKey(item);
      const entry = found.get(key) ?? { item, lookaheads: new Set<string>() };
      const before = entry.lookaheads.size;
      for (const token of lookaheads) entry.lookaheads.add(token);
      if (found.has(key) && entry.lookaheads.size === before) return;
      found.set(key, entry);
      worklist.push(key);
    };
    for (const { item, lookaheads } of start) add(item, lookaheads);
    for (let key = worklist.pop(); key !== undefined; key = worklist.pop()) {
      const { item, lookaheads } = found.get(key)!;
      const symbol = this.#symbolAt(item);
      const productions = this.#productionsByNonterminal.get(symbol ?? "") ?? [];
      if (productions.length === 0) continue;
      const rest = this.#computeFirstSet(this.#right(item.production).slice(item.dot + 1));
      const following = rest.isNullable ? [...rest.tokens, ...lookaheads] : rest.tokens;
      for (const production of productions) add({ production, dot: 0 }, following);
    }
    return found;
  }

  #propagateLookaheads(): void {
    // Each link means that all lookaheads in `from` must also be in `to`.
    const links: { from: Set<string>; to: Set<string> }[] = [];
    for (const itemSet of this.#itemSets) {
      itemSet.kernel.forEach((item, index) => {
        for (const entry of this.#closure([{ item, lookaheads: [DUMMY_LOOKAHEAD] }]).values()) {
          const symbol = this.#symbolAt(entry.item);
          if (symbol === undefined || symbol === END) continue;
          const target = this.#itemSets[itemSet.next.get(symbol)!]!;
          const key = getItemKey(advanceDot(entry.item));
          const kernelIndex = target.kernel.findIndex((other) => getItemKey(other) === key);
          const to = target.lookaheads[kernelIndex]!;
          for (const token of entry.lookaheads) {
            if (token === DUMMY_LOOKAHEAD) links.push({ from: itemSet.lookaheads[index]!, to });
            else to.add(token);
          }
        }
      });
    }
    for (let changed = true; changed;) {
      changed = false;
      for (const { from, to } of links) {
        const before = to.size;
        for (const token of from) to.add(token);
        changed ||= to.size > before;
      }
    }
  }

  #buildState(itemSet: ItemSet): State {
    const isNonterminal = (symbol: string) => this.#firstSets.has(symbol);
    const next = [...itemSet.next];
    const shifts = new Map(next.filter(([symbol]) => !isNonterminal(symbol)));
    const gotos = new Map(next.filter(([symbol]) => isNonterminal(symbol)));
    const reductions = new Map<string, number>();
    const closure = this.#closure(
      itemSet.kernel.map((item, index) => ({ item, lookaheads: itemSet.lookaheads[index]! })),
    );
    // Items with the dot at the end can be reduced, except for production 0, the `$accept` rule.
    const complete = [...closure.values()]
      .filter(({ item }) => this.#symbolAt(item) === undefined && item.production > 0)
      .sort((a, b) => a.item.production - b.item.production);
    for (const { item, lookaheads } of complete) {
      for (const token of lookaheads) {
        if (reductions.has(token)) continue; // The earlier production wins a reduce/reduce conflict.
        if (shifts.has(token) && !this.#prefersReduction(item.production, token)) continue;
        shifts.delete(token);
        reductions.set(token, item.production);
      }
    }
    const defaultReduction = mostFrequent(reductions.values());
    for (const [token, production] of reductions) {
      if (production === defaultReduction) reductions.delete(token);
    }
    return { shifts, gotos, reductions, defaultReduction };
  }

  /**
   * Resolves a shift/reduce conflict. The parser shifts unless both the production and the token
   * have a precedence.
   */
  #prefersReduction(production: number, token: string): boolean {
    // As in yacc, a production has the precedence of its last token.
    const tokens = this.#right(production).filter((symbol) => !this.#firstSets.has(symbol));
    const rulePrecedence = this.#grammar.precedence.get(tokens.at(-1) ?? "");
    const tokenPrecedence = this.#grammar.precedence.get(token);
    if (rulePrecedence === undefined || tokenPrecedence === undefined) return false;
    return (
      rulePrecedence.level > tokenPrecedence.level ||
      (rulePrecedence.level === tokenPrecedence.level && rulePrecedence.associativity === "left")
    );
  }
}

function getItemKey({ production, dot }: Item): string {
  return `${production}.${dot}`;
}

function advanceDot({ production, dot }: Item): Item {
  return { production, dot: dot + 1 };
}

function groupBy<Key, Value>(
  values: readonly Value[],
  keyOfValue: (value: Value) => Key,
): Map<Key, Value[]> {
  const groups = new Map<Key, Value[]>();
  for (const value of values) {
    const key = keyOfValue(value);
    groups.set(key, [...(groups.get(key) ?? []), value]);
  }
  return groups;
}

function mostFrequent(values: Iterable<number>): number | undefined {
  const counts = new Map<number, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  const [best] = [...counts].sort(([, a], [, b]) => b - a);
  return best?.[0];
}

// The rest of this file parses the grammar's text into productions.

export interface Grammar {
  readonly productions: readonly Production[];
  readonly nonterminals: readonly string[];
  readonly precedence: ReadonlyMap<string, Precedence>;
}

interface Production {
  readonly left: string;
  readonly right: readonly string[];
}

/** A higher `level` binds more tightly. */
interface Precedence {
  readonly level: number;
  readonly associativity: string;
}

const END = "$end";
const ACCEPT = "$accept";

/**
 * Parses a grammar. Lines that start with + extend Loki's grammar, and are read only if
 * `withExtensions` is set.
 */
export function readGrammar(
  text: string,
  { withExtensions }: { withExtensions: boolean },
): Grammar {
  const precedence = new Map<string, Precedence>();
  const productions: Production[] = [];
  for (const line of text.split("\n")) {
    if (line === "" || line.startsWith("#") || (line.startsWith("+") && !withExtensions)) continue;
    const [first, ...words] = line.replace(/^\+ /, "").split(" ");
    if (first!.startsWith("%")) {
      // Each precedence line, such as `%left +`, gets the next higher level.
      const level = new Set([...precedence.values()].map((existing) => existing.level)).size;
      for (const token of words) precedence.set(token, { level, associativity: first!.slice(1) });
    } else {
      // The slice drops the `=` of `name = symbols`.
      for (const right of expandOptionals(words.slice(1)))
        productions.push({ left: first!, right });
    }
  }
  const root = { left: ACCEPT, right: [productions[0]!.left, END] };
  const nonterminals = [...new Set([root, ...productions].map(({ left }) => left))];
  return { productions: [root, ...productions], nonterminals, precedence };
}

/** Expands `a b?` into `a` and `a b`. */
function expandOptionals(words: readonly string[]): string[][] {
  const index = words.findIndex((word) => word.length > 1 && word.endsWith("?"));
  if (index < 0) return [[...words]];
  const before = words.slice(0, index);
  const after = words.slice(index + 1);
  return [
    ...expandOptionals([...before, ...after]),
    ...expandOptionals([...before, words[index]!.slice(0, -1), ...after]),
  ];
}
