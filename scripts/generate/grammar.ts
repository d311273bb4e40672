/**
 * Compiles the LogQL grammars into the modules loaded at run time. `bun scripts/generate/grammar.ts`
 * regenerates them, and `--check` reports whether they are up to date.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { grammar } from "ohm-js";
import { encodeTokenKind, tokenKind } from "../../core/logql/syntax/tokens.ts";
import { buildParserStates, type Grammar, readGrammar } from "./lalr.ts";

const FOLDER = resolve(import.meta.dirname, "../../core/logql/syntax");

/** Returns the content of each generated file by name. */
export function generateFiles(): Map<string, string> {
  const read = (name: string) => readFileSync(join(FOLDER, name), "utf8");
  return new Map([
    ["grammar.gen.ts", generateRecipeModule(read("grammar.ohm"))],
    ["messages.gen.ts", generateMessagesModule(read("messages.bnf"))],
  ]);
}

export function findOutdatedFiles(): string[] {
  return [...generateFiles()]
    .filter(([name, text]) => readFileSync(join(FOLDER, name), "utf8") !== text)
    .map(([name]) => name);
}

/**
 * Generates the module with Ohm's recipe (its precompiled grammar). Each token name is replaced
 * with the single character that encodes the token.
 */
function generateRecipeModule(source: string): string {
  const encodedSource = source
    .split("\n")
    .map((line) => line.replace(/\/\/.*/, ""))
    .filter((line) => line.trim() !== "")
    .join("\n")
    .replace(/"([^"]+)"/g, (_all, name: string) => `"${escapeToken(name)}"`);
  // Ohm's types leave this one method out.
  const compiled = grammar(encodedSource) as unknown as { toRecipe(): string };
  return [
    "// Made by scripts/generate/grammar.ts from grammar.ohm. Do not edit.",
    `export const RECIPE: readonly unknown[] = ${compiled.toRecipe().trim()};`,
    "",
  ].join("\n");
}

/** Generates the module with the LALR tables that produce syntax error messages. */
function generateMessagesModule(source: string): string {
  return [
    "// Made by scripts/generate/grammar.ts from messages.bnf. Do not edit.",
    "",
    "/** Of Loki 2.9.1. */",
    `export const LOKI_TABLE = \`\n${printTable(readGrammar(source, { withExtensions: false }))}\`;`,
    "",
    "/** Of all that we parse. */",
    `export const OUR_TABLE = \`\n${printTable(readGrammar(source, { withExtensions: true }))}\`;`,
    "",
  ].join("\n");
}

/**
 * Serializes the LALR table. The first line lists the productions as `nonterminal:length`. Each
 * further line is a state with four fields, separated by semicolons: shifts (`token>state`), gotos
 * (`nonterminal>state`), the default reduction, and other reductions (`token<production`). All
 * symbols are written as numbers.
 */
function printTable(grammar: Grammar): string {
  const nonterminal = (name: string) => grammar.nonterminals.indexOf(name);
  const formatActions = (
    map: ReadonlyMap<string, number>,
    sign: string,
    index: (name: string) => number,
  ) => [...map].map(([name, value]) => `${index(name)}${sign}${value}`).join(" ");
  const productions = grammar.productions.map(
    ({ left, right }) => `${nonterminal(left)}:${right.length}`,
  );
  const states = buildParserStates(grammar).map(({ shifts, gotos, defaultReduction, reductions }) =>
    [
      formatActions(shifts, ">", tokenKind),
      formatActions(gotos, ">", nonterminal),
      defaultReduction ?? "",
      formatActions(reductions, "<", tokenKind),
    ].join(";"),
  );
  return [productions.join(" "), ...states, ""].join("\n");
}

function escapeToken(name: string): string {
  return `\\u${encodeTokenKind(tokenKind(name)).charCodeAt(0).toString(16)}`;
}

if (import.meta.main) {
  if (process.argv.includes("--check")) {
    const outdated = findOutdatedFiles();
    if (outdated.length > 0) console.error(`out of date: ${outdated.join(", ")}`);
    process.exitCode = outdated.length > 0 ? 1 : 0;
  } else {
    for (const [name, text] of generateFiles()) writeFileSync(join(FOLDER, name), text);
  }
}
