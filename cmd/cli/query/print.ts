/** Prints the response of `query`: data to stdout, everything else to stderr. */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { waitAtMost } from "../../../core/lib/concurrency/timeout.ts";
import { printLabels } from "../../../core/lib/labels/labels.ts";
import { resultSeries } from "../../../core/model/result.ts";
import { withoutNotes } from "../../../core/model/warnings.ts";
import type { Diagnostics, Page, QueryResponse } from "../../query/user-query.ts";
import { LineFormat } from "../../terminal/line-format.ts";
import {
  formatMetricCsv,
  formatMetricJson,
  formatMetricJsonLines,
} from "../../terminal/metric-format.ts";
import { formatMetricTable, tableWidth } from "../../terminal/metric-table.ts";
import { getWriter, Output, type OutputEntry } from "../../terminal/output.ts";
import { logToStderr } from "../../terminal/stderr-log.ts";
import { labelFilterNotes, type PrinterOptions } from "./query-flags.ts";
import { formatStats } from "./statistics.ts";

export interface CountResponse {
  readonly kind: "count";
  readonly count: number;
  readonly diagnostics: Diagnostics;
}

/** Writes to the pager if there is one, else to stdout. */
export function createOutput({ mode, pager }: Pick<PrinterOptions, "mode" | "pager">): Output {
  return new Output(pager === undefined ? getWriter(mode) : (text) => pager.write(text));
}

/** Prints one query response (log lines, metrics or a query plan) in the chosen output format. */
export class Printer {
  readonly #output: Output;
  readonly #options: PrinterOptions;
  readonly #format: LineFormat;
  #diagnostics: Diagnostics | undefined;
  #lastGroup: number | undefined;
  #hasLoggedFilters = false;
  #lastCommonLabels = "";

  constructor(output: Output, options: PrinterOptions) {
    this.#output = output;
    this.#options = options;
    this.#format = new LineFormat(options);
  }

  /** Prints the result and its warnings. Returns the number of matching lines or samples. */
  async print(response: QueryResponse | CountResponse): Promise<number> {
    this.#diagnostics = response.diagnostics;
    const found = await this.#print(response).finally(() => this.#output.flush());
    await this.#options.pager?.close();
    // Warnings mean that lines may be missing, so they are printed even with --quiet. Pages may
    // repeat them.
    for (const warning of new Set(response.diagnostics.warnings))
      console.error(`warning: ${warning}`);
    return found;
  }

  async #print(response: QueryResponse | CountResponse): Promise<number> {
    const { mode, table } = this.#options;
    switch (response.kind) {
      case "lines":
        await this.#writeLines(this.#format.header());
        if (response.pages !== undefined) return await this.#printPages(response.pages);
        return await this.#printLines(response.lines);
      case "count":
        await this.#output.line(`${response.count}`);
        return response.count;
      case "explanation": {
        const { text, json } = response.explanation;
        await this.#output.line(mode === "jsonl" ? JSON.stringify(json) : text);
        return 0;
      }
      case "metric": {
        const { result } = response;
        if (mode === "jsonl") await this.#writeLines(formatMetricJsonLines(result));
        else if (mode === "csv") await this.#writeLines(formatMetricCsv(result));
        else if (table)
          await this.#writeLines(
            formatMetricTable(result, { zone: this.#options.zone, width: tableWidth() }),
          );
        else await this.#output.text(formatMetricJson(result));
        return resultSeries(result).reduce((sum, { values }) => sum + values.length, 0);
      }
    }
  }

  /** Each page is already a batch, so it is printed at once. */
  async #printPages(pages: AsyncIterable<Page>): Promise<number> {
    let found = 0;
    for await (const page of withIdleCallback(pages, () => this.#showOutput())) {
      found += page.newEntries.length;
      await this.#printBatch(page.newEntries, page.repeatedEntries);
    }
    return found;
  }

  /**
   * The modes that omit common labels buffer lines to find them; the others write immediately. The
   * buffer is flushed when the source is idle.
   */
  async #printLines(lines: AsyncIterable<readonly OutputEntry[]>): Promise<number> {
    const { mode, batch } = this.#options;
    const size = mode === "default" || mode === "pretty" ? batch : 1;
    let found = 0;
    let buffered: OutputEntry[] = [];
    const flushBuffer = async () => {
      await this.#printBatch(buffered);
      buffered = [];
    };
    const onIdle = async () => {
      await flushBuffer();
      await this.#showOutput();
    };
    try {
      for await (const entries of withIdleCallback(lines, onIdle)) {
        for (const { match } of entries) if (match !== false) found++;
        buffered = buffered.length === 0 ? [...entries] : buffered.concat(entries);
        if (buffered.length >= size) await flushBuffer();
      }
    } finally {
      // Print the buffered lines even if the source fails.
      await flushBuffer();
    }
    return found;
  }

  /** Makes everything that has been printed so far visible. */
  async #showOutput(): Promise<void> {
    await this.#output.flush();
    await this.#options.pager?.release();
  }

  /**
   * Repeated entries are not printed again. As in logcli, they still count towards the common
   * labels and the label width.
   */
  async #printBatch(
    newEntries: readonly OutputEntry[],
    repeatedEntries: readonly OutputEntry[] = [],
  ): Promise<void> {
    const entries = repeatedEntries.concat(this.#format.join(newEntries));
    const common = this.#format.findCommonLabels(entries);
    this.#logCommonLabels(printLabels(common));
    this.#logLabelFilters(entries);
    const texts = this.#format.formatEntries(entries, common);
    for (let index = repeatedEntries.length; index < entries.length; index++) {
      const { group } = entries[index]!;
      if (group !== undefined) await this.#printGroupSeparator(group);
      await this.#output.text(`${texts[index]!}\n`);
    }
  }

  /** Logs the common labels only when they change. */
  #logCommonLabels(common: string): void {
    if (common === this.#lastCommonLabels) return;
    this.#lastCommonLabels = common;
    if (common !== "{}" && !this.#options.quiet) logToStderr(`Common labels: ${common}`);
  }

  /** Logs the user's label filters once. */
  #logLabelFilters(entries: readonly OutputEntry[]): void {
    if (this.#options.quiet || this.#hasLoggedFilters || entries.length === 0) return;
    this.#hasLoggedFilters = true;
    for (const text of labelFilterNotes(this.#options)) logToStderr(text);
  }

  /** Separates context groups with `--`, as grep does. */
  async #printGroupSeparator(group: number): Promise<void> {
    const { mode } = this.#options;
    if (mode === "jsonl" || mode === "github" || mode === "csv") return;
    if (this.#lastGroup !== undefined && this.#lastGroup !== group) await this.#output.line("--");
    this.#lastGroup = group;
  }

  async #writeLines(lines: Iterable<string>): Promise<void> {
    for (const line of lines) await this.#output.line(line);
  }

  /** Whether the response had warnings, so that the output may be incomplete. */
  get hasWarnings(): boolean {
    return withoutNotes(this.#diagnostics?.warnings ?? []).length > 0;
  }

  get hasFolded(): boolean {
    return this.#format.hasFolded;
  }

  printStats(): void {
    for (const stats of this.#diagnostics?.stats() ?? []) {
      for (const line of formatStats(stats)) console.error(line);
    }
  }
}

/** A source counts as idle after this long. */
const IDLE_MS = 100;

/**
 * Yields the items unchanged, and calls `onIdle` whenever the next one takes longer than IDLE_MS to
 * arrive.
 */
async function* withIdleCallback<T>(
  items: AsyncIterable<T>,
  onIdle: () => Promise<void>,
): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = iterator.next();
      const early = await waitAtMost({ clock: systemClock, ms: IDLE_MS }, next);
      if (early === undefined) await onIdle();
      const { value, done } = await next;
      if (done === true) return;
      yield value;
    }
  } finally {
    await iterator.return?.();
  }
}
