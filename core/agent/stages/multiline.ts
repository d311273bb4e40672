/**
 * The `multiline` stage: merges lines into one entry, starting at each line that matches
 * `firstline`.
 */

import { parseGoDuration } from "../../lib/go/duration.ts";
import { GoError } from "../../lib/go/go-error.ts";
import type { Regex } from "../../lib/regex/regex.ts";
import type { Entry } from "../entry.ts";
import type { BufferingStage, Next, StageDeps } from "../stage.ts";
import { decodeStage, type YamlValue } from "../stage-config.ts";
import { compileStageRegex } from "./source.ts";

export const MULTILINE_SHAPE = {
  firstline: "string",
  max_lines: "int",
  max_wait_time: "string",
} as const;

const LINES_MAX = 128;
const WAIT_MS = 3000;

interface OpenBlock {
  /** The first line's entry, which supplies the block's labels and timestamp. */
  readonly entry: Entry;
  readonly lines: string[];
  lastMs: number;
}

export class MultilineStage implements BufferingStage {
  readonly #deps: StageDeps;
  readonly #firstLine: Regex;
  readonly #linesMax: number;
  readonly #waitMs: number;
  /**
   * Open blocks by stream. Undefined marks a block that reached `max_lines`, so any next line
   * starts a new one.
   */
  readonly #open = new Map<string, OpenBlock | undefined>();

  constructor(config: YamlValue, deps: StageDeps) {
    const settings = decodeStage(config, MULTILINE_SHAPE);
    const { firstline = "", max_lines: linesMax, max_wait_time: wait } = settings;
    if (firstline === "") {
      throw new GoError("multiline stage config must contain at least a `firstline` regex");
    }
    const errorPrefix = "multiline stage first line regex compilation error";
    this.#firstLine = compileStageRegex(firstline, errorPrefix);
    this.#linesMax = linesMax === undefined || linesMax <= 0 ? LINES_MAX : linesMax;
    this.#waitMs = wait === undefined ? WAIT_MS : parseWaitMs(wait);
    this.#deps = deps;
  }

  run(entry: Entry, next: Next): void {
    const key = entry.labels.text;
    const open = this.#open.get(key);
    const isFirst = this.#firstLine.test(entry.line);
    if (isFirst && open !== undefined) this.#close(key, open, next);
    if (!isFirst && !this.#open.has(key)) {
      next(entry);
      return;
    }
    const lastMs = this.#deps.clock.ticksMs();
    if (isFirst || open === undefined) {
      this.#open.set(key, { entry, lines: [entry.line], lastMs });
    } else {
      open.lines.push(entry.line);
      open.lastMs = lastMs;
    }
    const block = this.#open.get(key)!;
    if (block.lines.length >= this.#linesMax) {
      this.#close(key, block, next);
      this.#open.set(key, undefined);
    }
  }

  tick(next: Next): void {
    const now = this.#deps.clock.ticksMs();
    for (const [key, open] of this.#open) {
      if (open === undefined || open.entry.origin?.reader.hasMore) continue;
      if (now - open.lastMs >= this.#waitMs) this.#close(key, open, next);
    }
  }

  end(next: Next): void {
    for (const [key, open] of this.#open) if (open !== undefined) this.#close(key, open, next);
  }

  *held(): Iterable<Entry> {
    for (const open of this.#open.values()) if (open !== undefined) yield open.entry;
  }

  #close(key: string, { entry, lines }: OpenBlock, next: Next): void {
    this.#open.delete(key);
    entry.line = lines.join("\n");
    next(entry);
  }
}

function parseWaitMs(text: string): number {
  try {
    return Number(parseGoDuration(text) / 1_000_000n);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new GoError(`multiline stage \`max_wait_time\` parse error: ${reason}`);
  }
}
