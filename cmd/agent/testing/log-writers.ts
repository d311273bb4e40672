/**
 * Simulates programs that write numbered lines. Half of the logs are rotated by rename while
 * writing continues, and half by copy-truncate.
 */
import {
  closeSync,
  copyFileSync,
  existsSync,
  openSync,
  renameSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import type { Random } from "../../../core/sim/random.ts";

export interface WritersOptions {
  readonly folder: string;
  readonly files: number;
  readonly linesPerSecond: number;
  readonly random: Random;
  /** Mean seconds from one rotation of a file to the next. */
  readonly rotateSeconds: number;
}

const TICK_MS = 20;
const ROTATIONS_KEPT = 500;

/** Returns a line that is unique to its file and number. The padding varies its length. */
export function formatLine(logIndex: number, lineNumber: number): string {
  return `w${logIndex} ${lineNumber} ${"x".repeat((lineNumber * 37) % 100)}.`;
}

interface OpenLog {
  readonly path: string;
  /** -1 once the file is closed. */
  descriptor: number;
  lines: number;
  /** Whether the log was renamed and its writer still writes to the old file. */
  needsReopen: boolean;
}

export class LogWriters {
  readonly #options: WritersOptions;
  readonly #logs: OpenLog[];
  #timer: ReturnType<typeof setInterval> | undefined;
  rotations = 0;

  constructor(options: WritersOptions) {
    this.#options = options;
    this.#logs = Array.from({ length: options.files }, (_, index) => {
      const path = join(options.folder, `w${index}.log`);
      const descriptor = openSync(path, "a");
      writeSync(descriptor, `${formatLine(index, 0)}\n`);
      return { path, descriptor, lines: 1, needsReopen: false };
    });
  }

  start(): void {
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  /** The number of lines written to each log. */
  get lines(): readonly number[] {
    return this.#logs.map(({ lines }) => lines);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const log of this.#logs) {
      if (log.descriptor >= 0) closeSync(log.descriptor);
      log.descriptor = -1;
    }
  }

  #tick(): void {
    const { random, linesPerSecond, files, rotateSeconds } = this.#options;
    // Twice the mean per file and tick, because each count is drawn uniformly from 0 to this.
    const maxLines = Math.ceil((2 * linesPerSecond * TICK_MS) / 1000 / files);
    for (const [index, log] of this.#logs.entries()) {
      let text = "";
      for (let left = random.int(0, maxLines + 1); left > 0; left--) {
        text += `${formatLine(index, log.lines++)}\n`;
      }
      // Two writes let the agent see a partial line.
      const cut = random.int(0, text.length + 1);
      writeSync(log.descriptor, text.slice(0, cut));
      writeSync(log.descriptor, text.slice(cut));
      if (log.needsReopen) {
        if (random.chance(0.3)) this.#reopen(log);
      } else if (random.chance(TICK_MS / 1000 / rotateSeconds))
        this.#rotate(log, { isCopyTruncate: index % 2 === 1 });
    }
  }

  #rotate(log: OpenLog, { isCopyTruncate }: { isCopyTruncate: boolean }): void {
    for (let index = ROTATIONS_KEPT; index > 0; index--) {
      if (existsSync(`${log.path}.${index}`))
        renameSync(`${log.path}.${index}`, `${log.path}.${index + 1}`);
    }
    (isCopyTruncate ? copyFileSync : renameSync)(log.path, `${log.path}.1`);
    if (isCopyTruncate) truncateSync(log.path);
    log.needsReopen = !isCopyTruncate;
    this.rotations++;
  }

  #reopen(log: OpenLog): void {
    closeSync(log.descriptor);
    log.descriptor = openSync(log.path, "a");
    log.needsReopen = false;
  }
}
