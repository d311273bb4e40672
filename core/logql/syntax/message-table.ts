/**
 * Finds what Loki's "unexpected X, expecting A or B" would say about an invalid query. The main
 * parser cannot tell, so this file runs a second, table-driven LALR(1) parser like Loki's over the
 * tokens. It builds no tree.
 *
 * The generated table is text. Its second line lists the productions as `nonterminal:length`. Each
 * later line is one state, in the form `shifts;gotos;default reduction;reductions`. Shifts and
 * gotos are space-separated `symbol>state` entries, and reductions are `token<production` entries.
 */
import { END, TOKEN_NAMES, type Token } from "./tokens.ts";

export interface ParseFailure {
  /** The index of the unexpected token. */
  readonly index: number;
  /**
   * The token kinds that would have been valid, or an empty list if there are more than
   * MAX_EXPECTED.
   */
  readonly expected: readonly number[];
}

const MAX_EXPECTED = 4;

/** A table from messages.gen.ts. Each state is decoded when the parser reaches it. */
export class MessageTable {
  readonly #productions: readonly string[];
  readonly #states: readonly string[];

  constructor(text: string) {
    const [, productions = "", ...states] = text.split("\n");
    this.#productions = productions.split(" ");
    this.#states = states;
  }

  /** Returns the first syntax error, or undefined if all tokens are accepted. */
  findError(tokens: readonly Token[]): ParseFailure | undefined {
    // The stack starts with the initial state, 0.
    return this.#parse(tokens, [0]);
  }

  /**
   * Returns the token kinds that can follow a prefix (without END), or none if the prefix is
   * invalid.
   */
  listNextKinds(tokens: readonly Token[]): number[] {
    const stack = [0];
    if (this.#parse(tokens, stack) !== undefined) return [];
    return [...TOKEN_NAMES.keys()].filter(
      (kind) => this.#parse([{ kind }], [...stack]) === undefined,
    );
  }

  #parse(tokens: readonly Pick<Token, "kind">[], stack: number[]): ParseFailure | undefined {
    for (let index = 0; index < tokens.length;) {
      const { kind } = tokens[index]!;
      const [shifts = "", , defaultReduction = "", reductions = ""] = this.#getStateFields(
        stack.at(-1)!,
      );
      const shift = lookUp(shifts, `${kind}>`);
      if (shift !== undefined) {
        if (kind === END) return undefined;
        stack.push(shift);
        index++;
        continue;
      }
      const explicit = lookUp(reductions, `${kind}<`);
      if (explicit === undefined && defaultReduction === "") {
        return { index, expected: listExpected(shifts, reductions) };
      }
      this.#reduce(stack, explicit ?? Number(defaultReduction));
    }
    return undefined;
  }

  #reduce(stack: number[], production: number): void {
    const [nonterminal, size] = this.#productions[production]!.split(":");
    stack.length -= Number(size);
    const [, gotos = ""] = this.#getStateFields(stack.at(-1)!);
    stack.push(lookUp(gotos, `${nonterminal}>`)!);
  }

  #getStateFields(index: number): string[] {
    return this.#states[index]!.split(";");
  }
}

/** Looks up an entry in a space-separated list. For the list `1>20 7>8`, the key `7>` returns 8. */
function lookUp(list: string, key: string): number | undefined {
  const start = ` ${list}`.indexOf(` ${key}`);
  return start < 0 ? undefined : Number.parseInt(list.slice(start + key.length), 10);
}

function listExpected(shifts: string, reductions: string): number[] {
  // `parseInt` reads the token kind at the start of each entry. The filter drops END, and the NaN
  // from an empty list.
  const kinds = [shifts, reductions]
    .flatMap((list) => list.split(" "))
    .map((entry) => Number.parseInt(entry, 10))
    .filter((kind) => kind > END)
    .sort((a, b) => a - b);
  return kinds.length > MAX_EXPECTED ? [] : kinds;
}
