/** A query as the command line gives it, and its response, the same for servers, buckets and files. */
import { jsonStats } from "../../core/http/stats-json.ts";
import type { Expr } from "../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import type { QueryResult } from "../../core/model/result.ts";
import type { Around, Explanation, QueryStats } from "../../core/ports/query-service.ts";
import type { OutputEntry } from "../common/output.ts";
import type { WireStats } from "./statistics.ts";

export interface UserQuery {
  readonly text: string;
  /** Cancels the query. */
  readonly signal?: AbortSignal;
  /** Unix nanoseconds; undefined where the user set no bound. */
  readonly start: bigint | undefined;
  readonly end: bigint | undefined;
  /** The moment of an instant query. */
  readonly at: bigint | undefined;
  /** Nobody named that moment: of files it is the last that they have. */
  readonly isAtEnd?: boolean;
  /** Nanoseconds. */
  readonly step: bigint | undefined;
  /** Only entries this far apart of each stream; nanoseconds. */
  readonly interval: bigint;
  /** Most lines; infinite for all. */
  readonly limit: number;
  /** Lines that a server is asked for at once. */
  readonly batch: number;
  readonly direction: "forward" | "backward";
  /** Of files: the last of a limited number of lines are wanted, in the direction all the same. */
  readonly isLast?: boolean;
  /** A server is asked to tell structured metadata from stream labels. */
  readonly categorize?: boolean;
  /** Neighbours wanted of each line. */
  readonly around: Around | undefined;
  /** Show how the query is run, not its result. */
  readonly explain: "plan" | "analyze" | undefined;
}

/** Lines in order as they are found, the numbers of a metric query, or how either would be found. */
export type QueryResponse =
  | {
      readonly kind: "lines";
      readonly lines: AsyncIterable<readonly OutputEntry[]>;
      /** Lines come in pages, and those of a page are printed together. */
      readonly paged?: true;
      readonly diagnostics: Diagnostics;
    }
  | {
      readonly kind: "metric";
      readonly result: Exclude<QueryResult, { kind: "streams" }>;
      readonly diagnostics: Diagnostics;
    }
  | {
      readonly kind: "explanation";
      readonly explanation: Explanation;
      readonly diagnostics: Diagnostics;
    };

/** Warnings and statistics, which go to stderr; complete once the lines have been read. */
export interface Diagnostics {
  readonly warnings: readonly string[];
  /** Of each request that was made, those of Loki's API; complete once the lines have been read. */
  stats(): readonly WireStats[];
}

/** Points of a metric query without a step: Loki's rule. Nanoseconds. */
export function defaultStep(start: bigint, end: bigint): bigint {
  const seconds = (end - start) / 250n / 1_000_000_000n;
  return (seconds < 1n ? 1n : seconds) * 1_000_000_000n;
}

/** Wider than any bucket, narrower than 64 bits with room to subtract. */
export const EVER = { start: -(2n ** 62n), end: 2n ** 62n };

/** In the form that a server's answer has them. */
export function diagnosticsOf(warnings: readonly string[], stats: () => QueryStats): Diagnostics {
  return { warnings, stats: () => [JSON.parse(jsonStats(stats(), 0)) as WireStats] };
}

export function isMetric(text: string): boolean {
  const expr = parsed(text);
  return expr !== undefined && expr.kind !== "log";
}

/** What our parser does not know, the server is left to judge: it is asked as for lines, and may give numbers. */
export function parsed(text: string): Expr | undefined {
  try {
    return parseQuery(text);
  } catch {
    return undefined;
  }
}
