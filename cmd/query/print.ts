/** Prints the response of `query`: data to stdout, everything else to stderr. */
import { printLabels } from "../../core/labels/labels.ts";
import { LineFormat } from "../common/line-format.ts";
import { type MetricResult, printMetricJson, printMetricLines } from "../common/metric-format.ts";
import { printMetricTable, tableWidth } from "../common/metric-table.ts";
import { Output, type OutputEntry, writerOf } from "../common/output.ts";
import { logToStderr } from "../common/stderr-log.ts";
import { labelFilterNotes, type PrinterOptions } from "./query-flags.ts";
import { printStats } from "./statistics.ts";
import type { Diagnostics, QueryResponse } from "./user-query.ts";

/** Where an answer goes: to a pager, or to stdout. */
export function outputOf({ mode, pager }: Pick<PrinterOptions, "mode" | "pager">): Output {
  return new Output(pager === undefined ? writerOf(mode) : (text) => pager.write(text));
}

export class Printer {
  readonly #output: Output;
  readonly #options: PrinterOptions;
  readonly #format: LineFormat;
  #diagnostics: Diagnostics | undefined;
  #group: number | undefined;
  #told = false;
  #common = "";

  constructor(output: Output, options: PrinterOptions) {
    this.#output = output;
    this.#options = options;
    this.#format = new LineFormat(options);
  }

  /** Gives the number of lines or samples that were found. */
  async print(response: QueryResponse): Promise<number> {
    this.#diagnostics = response.diagnostics;
    const found = await this.#print(response).finally(() => this.#output.flush());
    await this.#options.pager?.close();
    // A warning means that lines may be missing: that is said even to those who asked for quiet, and
    // once though several pages were asked for.
    for (const warning of new Set(response.diagnostics.warnings))
      console.error(`warning: ${warning}`);
    return found;
  }

  async #print(response: QueryResponse): Promise<number> {
    const { mode, table } = this.#options;
    switch (response.kind) {
      case "lines":
        return await this.#printLines(response);
      case "explanation": {
        const { text, json } = response.explanation;
        await this.#output.line(mode === "jsonl" ? JSON.stringify(json) : text);
        return 0;
      }
      case "metric": {
        const { result } = response;
        if (mode === "jsonl") await this.#each(printMetricLines(result));
        else if (table)
          await this.#each(
            printMetricTable(result, { zone: this.#options.zone, width: tableWidth() }),
          );
        else await this.#output.text(printMetricJson(result));
        return samplesIn(result);
      }
    }
  }

  /**
   * Lines are gathered to find what labels they share; those for programs are written as they come. Where none comes
   * for a while nobody waits for more.
   */
  async #printLines({ lines, paged }: Extract<QueryResponse, { kind: "lines" }>): Promise<number> {
    const size = this.#options.mode === "default" && !paged ? this.#options.batch : 1;
    let found = 0;
    let held: OutputEntry[] = [];
    const release = async () => {
      await this.#printBatch(held);
      held = [];
    };
    try {
      for await (const entries of whenIdle(lines, async () => {
        await release();
        await this.#output.flush();
        await this.#options.pager?.release();
      })) {
        for (const { match, isPrinted } of entries) if (match !== false && !isPrinted) found++;
        held = held.length === 0 ? [...entries] : held.concat(entries);
        if (held.length >= size) await release();
      }
    } finally {
      // Also before the error that ends the lines: what was found is not thrown away.
      await release();
    }
    return found;
  }

  async #printBatch(entries: readonly OutputEntry[]): Promise<void> {
    const common = this.#format.common(entries);
    this.#tellCommon(printLabels(common));
    this.#tellChoice(entries);
    const texts = this.#format.print(entries, common);
    for (let index = 0; index < entries.length; index++) {
      const { group, isPrinted } = entries[index]!;
      if (isPrinted) continue;
      if (group !== undefined) await this.#separate(group);
      await this.#output.text(`${texts[index]!}\n`);
    }
  }

  /** Not again for a batch that shares what the one before it did. */
  #tellCommon(common: string): void {
    if (common === this.#common) return;
    this.#common = common;
    if (common !== "{}" && !this.#options.quiet) logToStderr(`Common labels: ${common}`);
  }

  /** Once: which labels are left out because somebody said so. */
  #tellChoice(entries: readonly OutputEntry[]): void {
    if (this.#options.quiet || this.#told || entries.length === 0) return;
    this.#told = true;
    for (const text of labelFilterNotes(this.#options)) logToStderr(text);
  }

  /** Lines that do not follow each other are set apart as grep does. */
  async #separate(group: number): Promise<void> {
    const { mode } = this.#options;
    if (mode === "jsonl" || mode === "github") return;
    if (this.#group !== undefined && this.#group !== group) await this.#output.line("--");
    this.#group = group;
  }

  async #each(lines: Iterable<string>): Promise<void> {
    for (const line of lines) await this.#output.line(line);
  }

  /** Whether something was left out of what was printed. */
  get warned(): boolean {
    return (this.#diagnostics?.warnings.length ?? 0) > 0;
  }

  printStats(): void {
    for (const stats of this.#diagnostics?.stats() ?? []) {
      for (const line of printStats(stats)) console.error(line);
    }
  }
}

/** So long after the last lines it is clear that others will take their time. */
const IDLE_MS = 100;

/** The same items; `rest` is called when one takes long. */
async function* whenIdle<T>(items: AsyncIterable<T>, rest: () => Promise<void>): AsyncGenerator<T> {
  const iterator = items[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = iterator.next();
      let timer: ReturnType<typeof setTimeout> | undefined;
      const idle = new Promise<"idle">((resolve) => {
        timer = setTimeout(() => resolve("idle"), IDLE_MS);
      });
      const first = await Promise.race([next, idle]).finally(() => clearTimeout(timer));
      if (first === "idle") await rest();
      const { value, done } = await next;
      if (done === true) return;
      yield value;
    }
  } finally {
    await iterator.return?.();
  }
}

function samplesIn(result: MetricResult): number {
  switch (result.kind) {
    case "scalar":
      return 1;
    case "vector":
      return result.samples.length;
    case "matrix":
      return result.series.reduce((sum, { values }) => sum + values.length, 0);
  }
}
