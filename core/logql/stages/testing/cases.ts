/**
 * Parses the table-driven tests of pipeline stages in fixtures/logql/stages, which cases.test.ts
 * runs. A case is a query followed by input lines, each with its expected outcome:
 *
 *     eval | logfmt | level="error"
 *     in level=info
 *     dropped
 */
import { createLabels } from "../../../lib/labels/labels.ts";
import type { Label, Labels } from "../../../model/labels.ts";

export type Outcome =
  | { readonly kind: "dropped" }
  | { readonly kind: "fails"; readonly message: string }
  | { readonly kind: "value"; readonly value: number; readonly labels: Labels }
  /** `keeps` lists the labels added to the stream's; `labels` lists all of them. */
  | {
      readonly kind: "keeps" | "labels";
      readonly labels: Labels;
      readonly line: string | undefined;
    };

export interface CaseLine {
  /** The source location, such as `json.test:12`. */
  readonly location: string;
  readonly line: string;
  readonly metadata: Labels;
  readonly outcome: Outcome;
}

export interface Case {
  readonly location: string;
  /** The description from the comment line above the case. */
  readonly description: string;
  /** `eval` runs the stages of a log query. `samples` extracts the samples of a metric query. */
  readonly kind: "eval" | "samples";
  readonly stream: Labels;
  /** Stages of a log query, or a metric query. */
  readonly text: string;
  readonly lines: readonly CaseLine[];
  /** The expected error if the query cannot be compiled. */
  readonly compileError: string | undefined;
}

interface Draft extends Omit<Case, "lines" | "compileError"> {
  readonly lines: CaseLine[];
  compileError: string | undefined;
}

export function parseCases(file: string, text: string): Case[] {
  const cases: Draft[] = [];
  let stream: Labels = [];
  let metadata: Labels = [];
  let description: string = "";
  let input: string | undefined;
  for (const [index, row] of text.split("\n").entries()) {
    const location = `${file}:${index + 1}`;
    // Split the row into its first word and the remainder.
    const [, keyword = "", rest = ""] = /^(\S+) ?(.*)$/.exec(row) ?? [];
    const current = cases.at(-1);
    if (keyword === "") continue;
    else if (keyword === "#") description = rest;
    else if (keyword === "stream") stream = readLabels(rest);
    else if (keyword === "metadata") metadata = readLabels(rest);
    else if (keyword === "in") input = rest.startsWith('"') ? JSON.parse(rest) : rest;
    else if (keyword === "eval" || keyword === "samples") {
      cases.push({
        location,
        description,
        kind: keyword,
        stream,
        text: rest,
        lines: [],
        compileError: undefined,
      });
      description = "";
      input = undefined;
    } else if (current !== undefined && input === undefined && keyword === "fails")
      current.compileError = rest;
    else if (current !== undefined && input !== undefined) {
      current.lines.push({
        location,
        line: input,
        metadata,
        outcome: readOutcome(keyword, rest, location),
      });
      input = undefined;
      metadata = [];
    } else throw new Error(`${location}: ${keyword} is out of place`);
  }
  return cases;
}

function readOutcome(keyword: string, rest: string, location: string): Outcome {
  switch (keyword) {
    case "dropped":
      return { kind: "dropped" };
    case "fails":
      return { kind: "fails", message: rest };
    case "value": {
      const space = rest.indexOf(" ");
      const labels = readLabels(rest.slice(space + 1));
      return { kind: "value", value: Number(rest.slice(0, space)), labels };
    }
    case "keeps":
    case "labels": {
      // The labels may be followed by `as "…"`, which is the expected rewritten line.
      const [labels = "", line] = rest.split("} as ");
      const expectedLine = line === undefined ? undefined : (JSON.parse(line) as string);
      return { kind: keyword, labels: readLabels(labels), line: expectedLine };
    }
    default:
      throw new Error(`${location}: ${keyword} is not an outcome`);
  }
}

/** Parses printed labels, keeping empty values. */
function readLabels(text: string): Labels {
  const pairs = [...text.matchAll(/(\w+)=("(?:[^"\\]|\\.)*")/g)].map(
    ([, name, value]): Label => [name!, JSON.parse(value!) as string],
  );
  return pairs.every(([, value]) => value !== "") ? createLabels(pairs) : sorted(pairs);
}

function sorted(pairs: Label[]): Labels {
  return pairs.sort(([a], [b]) => (a < b ? -1 : 1));
}
