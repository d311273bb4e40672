/**
 * Exact counts over all lines of a log query. Metric queries do the work where they can. Lines are scanned instead when
 * no metric query expresses the count, or when it exceeds `max_query_series`.
 */

import { compareText } from "../bytes/text.ts";
import { quote } from "../golang/quote.ts";
import { labelValue } from "../labels/labels.ts";
import { parseLogQuery } from "../logql/syntax/parse.ts";
import { printExpr } from "../logql/syntax/print.ts";
import { RESERVED } from "../logql/syntax/tokens.ts";
import { BadRequest } from "../model/errors.ts";
import type { Labels } from "../model/labels.ts";
import { DETECTED_LEVEL } from "../model/levels.ts";
import {
  DETECT_LEVEL_STAGE,
  LEVEL_LABELS,
  lineLevel,
  normalizeLevel,
} from "../model/line-level.ts";
import type { QueryResult, VectorResult } from "../model/result.ts";
import type { Tenant } from "../model/tenant.ts";
import { NS_PER_MS } from "../model/time.ts";
import type { LineEntry, QueryRequest, QueryService, Warn } from "../ports/query-service.ts";

/** Lines with `start <= time < end`, in Unix nanoseconds. */
export interface CountRequest {
  readonly query: string;
  readonly start: bigint;
  readonly end: bigint;
}

export interface CountContext {
  readonly service: QueryService;
  readonly tenants: readonly Tenant[];
  readonly warn: Warn;
  readonly signal: AbortSignal;
}

export interface TopValues {
  /** Lines that have the field. */
  readonly lines: number;
  readonly distinct: number;
  readonly values: readonly { readonly value: string; readonly lines: number }[];
}

export interface FieldCount {
  readonly name: string;
  readonly sources: readonly FieldSource[];
  readonly lines: number;
}

type FieldSource = "stream" | "metadata" | "parsed";

export interface CountSeries {
  readonly value: string;
  readonly level: string;
  /** The start of a step in Unix milliseconds, and its lines. */
  readonly counts: readonly (readonly [number, number])[];
}

export const FIELDS_MAX = 1000;
const TALLY_BYTES_MAX = 128 << 20;
const TALLY_ENTRY_BYTES = 64;
/** Stages whose result depends on the order of lines. */
const ORDERED_STAGES = ["distinct", "sort", "first", "last"];
const TOTAL_LABEL = "__total__";

export class LineCounter {
  readonly #request: CountRequest;
  readonly #context: CountContext;
  /** The query as the argument of `count_over_time`; undefined when it cannot be one. */
  readonly #pipeline: string | undefined;

  constructor(request: CountRequest, context: CountContext) {
    this.#request = request;
    this.#context = context;
    const { query, start, end } = request;
    const expr = parseLogQuery(query);
    // A range has whole milliseconds.
    const isExpressible =
      start < end &&
      start % NS_PER_MS === 0n &&
      end % NS_PER_MS === 0n &&
      !expr.stages.some(({ kind }) => ORDERED_STAGES.includes(kind));
    // A log query returns the lines that a parser fails on; a metric query would fail with them.
    const mayFail = expr.stages.some(({ kind }) => kind !== "line-filter");
    // Printing rounds sizes, so it is used only to remove parentheses. The newline ends a comment.
    const text = query.trimStart().startsWith("{") ? `${query}\n` : printExpr(expr);
    const suffix = mayFail ? " | drop __error__, __error_details__" : "";
    this.#pipeline = isExpressible ? text + suffix : undefined;
  }

  /** The most frequent values of a label or field. */
  async topValues(name: string, limit: number): Promise<TopValues> {
    const ranked = (values: TopValues["values"]) =>
      values.toSorted((a, b) => b.lines - a.lines || compareText(a.value, b.value)).slice(0, limit);
    const aggregated = await this.#aggregate(name, async (pipeline) => {
      const { start, end } = this.#request;
      const counts = countQuery(`${pipeline} | ${name}!=""`, [name], end - start);
      const totals = ["sum", "count"].map(
        (op) => `label_replace(${op}(${counts}), "${TOTAL_LABEL}", ${quote(op)}, "", "")`,
      );
      const samples = await this.#instant(
        [`topk(${limit}, ${counts})`, ...totals].join(" or "),
        end,
      );
      const tagged = (tag: string) =>
        samples.filter(({ labels }) => labelValue(labels, TOTAL_LABEL) === tag);
      return {
        lines: tagged("sum")[0]?.value ?? 0,
        distinct: tagged("count")[0]?.value ?? 0,
        values: ranked(
          tagged("").map(({ labels, value }) => ({
            value: labelValue(labels, name),
            lines: value,
          })),
        ),
      };
    });
    if (aggregated !== undefined) return aggregated;
    const tally = new Tally();
    await this.#scan(({ labels }) => tally.add(labelValue(labels.labels, name), 1));
    tally.counts.delete("");
    const values = Array.from(tally.counts, ([value, lines]) => ({ value, lines }));
    return {
      lines: values.reduce((sum, { lines }) => sum + lines, 0),
      distinct: values.length,
      values: ranked(values),
    };
  }

  /** Every label and field name with the number of lines that have it, the most frequent first. */
  async fields(): Promise<{ lines: number; truncated: boolean; fields: FieldCount[] }> {
    const fields = new Map<string, { name: string; sources: FieldSource[]; lines: number }>();
    const sources = new Map<string, FieldSource>();
    let lines = 0;
    let truncated = false;
    await this.#scan(({ labels: { labels, metadata, parsed } }) => {
      lines++;
      sources.clear();
      for (const [name] of metadata) sources.set(name, "metadata");
      for (const [name] of parsed) sources.set(name, "parsed");
      for (const [name, value] of labels) {
        if (value === "" || name.startsWith("__")) continue;
        const source = sources.get(name) ?? "stream";
        const field = fields.get(name);
        if (field !== undefined) {
          field.lines++;
          if (!field.sources.includes(source)) field.sources.push(source);
        } else if (fields.size < FIELDS_MAX)
          fields.set(name, { name, sources: [source], lines: 1 });
        else truncated = true;
      }
    });
    const sorted = [...fields.values()].sort(
      (a, b) => b.lines - a.lines || compareText(a.name, b.name),
    );
    return { lines, truncated, fields: sorted };
  }

  /** Lines by step, by level, and by the value of a label unless `by` is "". */
  async overTime(
    by: string,
    stepMs: number,
  ): Promise<{ storedLevels: boolean; series: CountSeries[] }> {
    const step = BigInt(stepMs) * NS_PER_MS;
    let storedLevels = true;
    const key = (time: bigint, level: string, value: string) =>
      `${Number(time / step) * stepMs} ${level} ${value}`;
    const aggregated = await this.#aggregate(by, async (pipeline) => {
      const tally = new Tally();
      const names = [...new Set([DETECTED_LEVEL, by || DETECTED_LEVEL])];
      for await (const { time, labels, lines } of this.#steps(pipeline, names, step)) {
        const level = labelValue(labels, DETECTED_LEVEL);
        if (level === "") storedLevels = false;
        else tally.add(key(time, normalizeLevel(level), labelValue(labels, by)), lines);
      }
      if (storedLevels) return tally;
      // Only lines without a stored level need their text read.
      const detecting = `${pipeline} | ${DETECTED_LEVEL}="" ${DETECT_LEVEL_STAGE}`;
      for await (const { time, labels, lines } of this.#steps(detecting, names, step)) {
        const value = by === DETECTED_LEVEL ? "" : labelValue(labels, by);
        tally.add(key(time, labelValue(labels, DETECTED_LEVEL), value), lines);
      }
      return tally;
    });
    const tally = aggregated ?? new Tally();
    if (aggregated === undefined) {
      await this.#scan(({ time, line, labels: { labels } }) => {
        if (labelValue(labels, DETECTED_LEVEL) === "") storedLevels = false;
        const level = lineLevel(
          line,
          LEVEL_LABELS.map((name) => labelValue(labels, name)),
        );
        tally.add(key(time, level, labelValue(labels, by)), 1);
      });
    }
    return { storedLevels, series: toSeries(tally) };
  }

  /** Undefined when the lines have to be scanned. */
  async #aggregate<T>(name: string, run: (pipeline: string) => Promise<T>): Promise<T | undefined> {
    const isSpecial = RESERVED.has(name.toLowerCase()) || name.startsWith("__");
    if (this.#pipeline === undefined || isSpecial) return undefined;
    try {
      return await run(this.#pipeline);
    } catch (error) {
      // Through a query frontend only the message of the error survives.
      if (error instanceof BadRequest && /^maximum (number )?of series/.test(error.message))
        return undefined;
      throw error;
    }
  }

  /** One range query for the whole steps, and an instant query for the partial step at either end. */
  async *#steps(
    pipeline: string,
    names: readonly string[],
    step: bigint,
  ): AsyncGenerator<{ time: bigint; labels: Labels; lines: number }> {
    const { start, end } = this.#request;
    const first = ((start + step - 1n) / step) * step;
    const last = (end / step) * step;
    const partial: [bigint, bigint][] =
      first > last
        ? [[start, end]]
        : [
            [start, first],
            [last, end],
          ];
    for (const [from, to] of partial) {
      if (from === to) continue;
      for (const { labels, value } of await this.#instant(
        countQuery(pipeline, names, to - from),
        to,
      ))
        yield { time: from, labels, lines: value };
    }
    if (first >= last) return;
    const result = await this.#run({
      kind: "range",
      query: countQuery(pipeline, names, step),
      start: first + step,
      end: last,
      stepMs: Number(step / NS_PER_MS),
      interval: 0n,
      limit: 1,
      direction: "backward",
    });
    for (const { labels, times, values } of result.kind === "matrix" ? result.series : []) {
      for (const [index, ms] of times.entries())
        yield { time: BigInt(ms) * NS_PER_MS - step, labels, lines: values[index]! };
    }
  }

  async #instant(query: string, time: bigint): Promise<VectorResult["samples"]> {
    const result = await this.#run({
      kind: "instant",
      query,
      time,
      limit: 1,
      direction: "backward",
    });
    return result.kind === "vector" ? result.samples : [];
  }

  async #run(request: QueryRequest): Promise<QueryResult> {
    const { service, tenants, warn, signal } = this.#context;
    const { result, warnings } = await service.prepare(tenants, request).run(signal);
    for (const text of warnings) warn(text);
    return result;
  }

  async #scan(visit: (entry: LineEntry) => void): Promise<void> {
    const { service, tenants, warn, signal } = this.#context;
    const { query, start, end } = this.#request;
    const stepMs = Math.max(1, Number((end - start) / NS_PER_MS));
    const answer = service.lines(
      tenants,
      {
        kind: "range",
        query,
        start,
        end,
        stepMs,
        interval: 0n,
        limit: Infinity,
        direction: "backward",
      },
      signal,
    );
    for await (const batch of answer.batches) for (const entry of batch) visit(entry);
    for (const text of answer.scan.warnings) warn(text);
  }
}

/** A range includes its end and a log query its start; the offset makes both cover the same lines. */
function countQuery(pipeline: string, names: readonly string[], range: bigint): string {
  return `sum by (${names.join(", ")}) (count_over_time(${pipeline} [${range / NS_PER_MS}ms] offset 1ns))`;
}

/** Counts by key, in bounded memory. */
class Tally {
  readonly counts = new Map<string, number>();
  #bytes = 0;

  add(key: string, lines: number): void {
    const known = this.counts.get(key);
    if (known === undefined) this.#bytes += TALLY_ENTRY_BYTES + key.length;
    if (this.#bytes > TALLY_BYTES_MAX) {
      throw new BadRequest(
        `the counts need more than ${TALLY_BYTES_MAX >> 20} MiB: narrow the query or the time range`,
      );
    }
    this.counts.set(key, (known ?? 0) + lines);
  }
}

/** Keys are `TIME LEVEL VALUE`. */
function toSeries({ counts }: Tally): CountSeries[] {
  const groups = new Map<string, [number, number][]>();
  for (const [key, lines] of counts) {
    const group = key.slice(key.indexOf(" ") + 1);
    const points = groups.get(group) ?? [];
    points.push([Number.parseInt(key, 10), lines]);
    groups.set(group, points);
  }
  return Array.from(groups, ([group, points]) => ({
    value: group.slice(group.indexOf(" ") + 1),
    level: group.slice(0, group.indexOf(" ")),
    counts: points.sort(([a], [b]) => a - b),
  })).sort((a, b) => compareText(a.value, b.value) || compareText(a.level, b.level));
}
