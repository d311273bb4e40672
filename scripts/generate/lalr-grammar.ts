/** Reads the text of a grammar into the productions that lalr.ts makes its tables of. */

export interface Grammar {
  readonly productions: readonly Production[];
  readonly nonterminals: readonly string[];
  readonly precedence: ReadonlyMap<string, Precedence>;
}

interface Production {
  readonly left: string;
  readonly right: readonly string[];
}

interface Precedence {
  readonly level: number;
  readonly side: string;
}

export const END = "$end";
const ACCEPT = "$accept";

/** Lines that start with + are extensions to Loki's grammar. */
export function readGrammar(text: string, withExtensions: boolean): Grammar {
  const precedence = new Map<string, Precedence>();
  const productions: Production[] = [];
  for (const line of text.split("\n")) {
    if (line === "" || line.startsWith("#") || (line.startsWith("+") && !withExtensions)) continue;
    const [first, ...words] = line.replace(/^\+ /, "").split(" ");
    if (first!.startsWith("%")) {
      const level = new Set([...precedence.values()].map((known) => known.level)).size;
      for (const token of words) precedence.set(token, { level, side: first!.slice(1) });
    } else {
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
