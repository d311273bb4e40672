/**
 * The `multiline` stage: merges lines into one entry, starting at each line that matches
 * `firstline`.
 */

import { parseGoDuration } from "../../lib/go/duration.ts";
import { GoError } from "../../lib/go/go-error.ts";
import type { Regex } from "../../lib/regex/regex.ts";
import type { Entry } from "../entry.ts";
import type { BufferingStage, Next, StageDeps } from "../stage.ts";
import { decodeStage, rewordError, type YamlValue } from "../stage-config.ts";
import { compileStageRegex } from "./source.ts";

export const MULTILINE_SCHEMA = {
  firstline: "string",
  max_lines: "int",
  max_wait_time: "string",
} as const;

const DEFAULT_MAX_LINES = 128;
const DEFAULT_WAIT_MS = 3000;

interface OpenBlock {
  /** The first line's entry, which supplies the block's labels and timestamp. */
  readonly entry: Entry;
  readonly lines: string[];
  lastLineMs: number;
}

export class MultilineStage implements BufferingStage {
  readonly #deps: StageDeps;
  readonly #firstLine: Regex;
  readonly #maxLines: number;
  readonly #waitMs: number;
  /**
   * The block being collected for each stream. One without lines means that the last block reached
   * `max_lines`, so the next line starts a new block even if it does not match `firstline`.
   */
  readonly #openBlocks = new Map<string, OpenBlock>();

  constructor(config: YamlValue, deps: StageDeps) {
    const settings = decodeStage(config, MULTILINE_SCHEMA);
    const { firstline = "", max_lines: maxLines, max_wait_time: wait } = settings;
    if (firstline === "") {
      throw new GoError("multiline stage config must contain at least a `firstline` regex");
    }
    const errorPrefix = "multiline stage first line regex compilation error";
    this.#firstLine = compileStageRegex(firstline, errorPrefix);
    this.#maxLines = maxLines === undefined || maxLines <= 0 ? DEFAULT_MAX_LINES : maxLines;
    this.#waitMs = wait === undefined ? DEFAULT_WAIT_MS : parseWaitMs(wait);
    this.#deps = deps;
  }

  run(entry: Entry, next: Next): void {
    const key = entry.labels.text;
    const openBlock = this.#openBlocks.get(key);
    const isFirst = this.#firstLine.test(entry.line);
    if (isFirst && openBlock !== undefined) this.#close(key, openBlock, next);
    if (!isFirst && !this.#openBlocks.has(key)) {
      next(entry);
      return;
    }
    const lastLineMs = this.#deps.clock.ticksMs();
    if (isFirst || openBlock === undefined || openBlock.lines.length === 0) {
      this.#openBlocks.set(key, { entry, lines: [entry.line], lastLineMs });
    } else {
      openBlock.lines.push(entry.line);
      openBlock.lastLineMs = lastLineMs;
    }
    const block = this.#openBlocks.get(key)!;
    if (block.lines.length >= this.#maxLines) {
      this.#close(key, block, next);
      this.#openBlocks.set(key, { entry, lines: [], lastLineMs });
    }
  }

  tick(next: Next): void {
    const now = this.#deps.clock.ticksMs();
    for (const [key, openBlock] of this.#openBlocks) {
      if (openBlock.entry.origin?.reader.hasMore) continue;
      if (now - openBlock.lastLineMs >= this.#waitMs) this.#close(key, openBlock, next);
    }
  }

  end(next: Next): void {
    for (const [key, openBlock] of this.#openBlocks) this.#close(key, openBlock, next);
  }

  *bufferedEntries(): Iterable<Entry> {
    for (const openBlock of this.#openBlocks.values())
      if (openBlock.lines.length > 0) yield openBlock.entry;
  }

  #close(key: string, { entry, lines }: OpenBlock, next: Next): void {
    this.#openBlocks.delete(key);
    if (lines.length === 0) return;
    entry.line = lines.join("\n");
    next(entry);
  }
}

function parseWaitMs(text: string): number {
  const reword = (reason: string) => `multiline stage \`max_wait_time\` parse error: ${reason}`;
  return Number(rewordError(() => parseGoDuration(text), reword) / 1_000_000n);
}
