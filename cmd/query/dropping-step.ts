/**
 * Finds the part of a query after which no line of a sample is left: a stage of LogQL, or a term of
 * a search as the user typed it.
 */
import { labelValue } from "../../core/lib/labels/labels.ts";
import { printMatchers } from "../../core/lib/labels/matcher.ts";
import { nearest } from "../../core/lib/text/nearest.ts";
import type { SearchInput } from "../../core/logql/search/input.ts";
import { parseSearch, printSearch } from "../../core/logql/search/parse.ts";
import { compileSearch } from "../../core/logql/search/translate.ts";
import { getLabelName } from "../../core/logql/stages/parser-hints.ts";
import { isExtensionStage } from "../../core/logql/stages/reorder.ts";
import { sanitizeName } from "../../core/logql/stages/sanitize.ts";
import type { LogExpr } from "../../core/logql/syntax/ast.ts";
import { parseLogQuery } from "../../core/logql/syntax/parse.ts";
import { printStage } from "../../core/logql/syntax/print.ts";
import type { Labels } from "../../core/model/labels.ts";
import { DETECTED_LEVEL, LEVEL_NAMES } from "../../core/model/levels.ts";

export interface Sample {
  readonly size: number;
  /** Words that say which lines these are, if they may not be all. */
  readonly note: string;
  /** Returns the labels of the lines that pass a log query. */
  readonly run: (query: string) => Promise<Labels[]>;
}

interface Step {
  readonly title: string;
  /** The query up to and including this step. */
  readonly query: string;
  /** If the step tests one field: its name, its label, and a query for the lines that it tests. */
  readonly field?: { noun: string; name: string; label: string; query: string } | undefined;
}

const MAX_VALUES = 5;

/** Returns undefined if a line passes every step. `log` is the translation of `search`, if any. */
export async function describeDroppingStep(
  log: LogExpr,
  search: SearchInput | undefined,
  sample: Sample,
): Promise<string | undefined> {
  let remaining = sample.size;
  for (const { title, query, field } of listSteps(log, search)) {
    const { length } = await sample.run(query);
    if (length > 0) {
      remaining = length;
      continue;
    }
    const outcome =
      remaining === 1
        ? "did not match the only remaining line"
        : `matched none of the remaining ${remaining} lines`;
    const text = `${title} ${outcome}${sample.note}`;
    return field === undefined
      ? text
      : `${text}; ${describeField(field, await sample.run(field.query))}`;
  }
  return undefined;
}

function* listSteps(log: LogExpr, search: SearchInput | undefined): Generator<Step> {
  let query = printMatchers(log.matchers);
  // `{}` selects all files, but is not valid LogQL.
  const { stages } =
    search === undefined ? log : parseLogQuery(search.logql.replace(/^\{\s*\}/, () => query));
  for (const stage of stages.filter((stage) => !isExtensionStage(stage))) {
    const name = stage.kind === "label-filter" ? getLabelName(stage.filter) : undefined;
    const field = name === undefined ? undefined : { noun: "label", name, label: name, query };
    query += ` ${printStage(stage)}`;
    yield { title: printStage(stage), query, field };
  }
  if (search === undefined) return;
  const parsed = parseSearch(search.words);
  const compile = (words: string) => compileSearch({ logql: query, words });
  let earlier = "";
  for (const term of parsed.kind === "and" ? parsed.operands : [parsed]) {
    const title = printSearch(term);
    let field: Step["field"];
    if (term.kind === "comparison") {
      const { name, value } = term;
      const label =
        name === "level" && LEVEL_NAMES.has(value.toLowerCase())
          ? DETECTED_LEVEL
          : sanitizeName(name.replace(/^@/, ""));
      // No line matches the term, so its negation gives them all, with the field extracted.
      field = { noun: "field", name, label, query: compile(`${earlier} NOT ${title}`) };
    }
    earlier += ` ( ${title} )`;
    yield { title, query: compile(earlier), field };
  }
}

function describeField(
  { noun, name, label }: NonNullable<Step["field"]>,
  lines: readonly Labels[],
): string {
  const counts = new Map<string, number>();
  for (const labels of lines) {
    const value = labelValue(labels, label);
    if (value !== "") counts.set(value, (counts.get(value) ?? 0) + 1);
  }
  if (counts.size === 0) {
    if (noun === "label") return `none has a label ${name}`;
    const similar = nearest(
      label,
      [...new Set(lines.flat().map(([other]) => other))].filter((other) => other !== label),
    );
    // An array yields no label, so the field may still exist.
    return `none has a field ${name} with a single value${similar === undefined ? "" : `; did you mean ${similar}?`}`;
  }
  const values = [...counts].sort(([, a], [, b]) => b - a).slice(0, MAX_VALUES);
  return `${lines.length === 1 ? "its" : "their"} ${name} is ${values.map(([value]) => JSON.stringify(value)).join(", ")}`;
}
