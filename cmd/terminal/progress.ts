/**
 * The progress bar of long commands, such as `ingest [####----] 5000 lines, 12.0 MB/s, 3s left`. It
 * is drawn on stderr, and only if that is a terminal.
 */

import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { isStderrTerminal } from "../platform/standard-streams.ts";

const REDRAW_MS = 200;
/** The remaining time is not estimated before this much has elapsed. */
const ESTIMATE_AFTER_MS = 2000;

export interface ProgressOptions {
  readonly quiet: boolean;
  /** What the items are called; "lines" by default. */
  readonly unit?: string;
  /** Whether to show throughput in MB/s. The default is true. */
  readonly showsRate?: boolean;
}

export class Progress {
  readonly #title: string;
  readonly #unit: string;
  readonly #isVisible: boolean;
  readonly #showsRate: boolean;
  readonly #startMs = systemClock.ticksMs();
  #lastDrawMs = 0;
  #bytes = 0;
  #items = 0;
  #totalBytes = 0;

  constructor(title: string, { quiet, unit = "lines", showsRate = true }: ProgressOptions) {
    this.#showsRate = showsRate;
    this.#title = title;
    this.#unit = unit;
    this.#isVisible = !quiet && isStderrTerminal();
  }

  /**
   * Records the bytes and the items (lines, chunks, …) just completed, and redraws the line.
   * `totalBytes` is the size of the whole job, or 0 if unknown.
   */
  add({ bytes, items, totalBytes }: { bytes: number; items: number; totalBytes: number }): void {
    this.#bytes += bytes;
    this.#items += items;
    if (totalBytes > 0) this.#totalBytes = totalBytes;
    const now = systemClock.ticksMs();
    if (!this.#isVisible || now - this.#lastDrawMs < REDRAW_MS) return;
    this.#lastDrawMs = now;
    // The prefix returns to the start of the line and erases it.
    process.stderr.write(`\r\x1b[K${this.text(now - this.#startMs)}`);
  }

  /** Returns a separate bar for a phase that comes before this one's work. */
  startPhase(title: string): Progress {
    return new Progress(title, { quiet: !this.#isVisible });
  }

  /** Formats the progress line. */
  text(elapsedMs: number): string {
    const rate = this.#bytes / Math.max(elapsedMs / 1000, 0.001);
    const bar = this.#totalBytes > 0 ? ` ${drawBar(this.#bytes / this.#totalBytes)}` : "";
    const remainingTime =
      elapsedMs < ESTIMATE_AFTER_MS || this.#totalBytes <= this.#bytes || rate === 0
        ? ""
        : `, ${formatDuration((this.#totalBytes - this.#bytes) / rate)} left`;
    const speed = this.#showsRate ? `, ${(rate / 1e6).toFixed(1)} MB/s` : "";
    const count = `${this.#items} ${this.#unit}${speed}`;
    return `${this.#title}${bar} ${count}${remainingTime}`;
  }

  /** Erases the progress line, so that other output can follow. */
  done(): void {
    if (this.#isVisible) process.stderr.write("\r\x1b[K");
  }
}

const BAR_WIDTH = 24;

function drawBar(fraction: number): string {
  const full = Math.round(Math.min(1, fraction) * BAR_WIDTH);
  return `[${"#".repeat(full)}${"-".repeat(BAR_WIDTH - full)}]`;
}

/** Formats a duration compactly, such as `1h02m`, `3m04s` or `5s`. */
function formatDuration(seconds: number): string {
  const whole = Math.ceil(seconds);
  const pad = (number: number) => String(number).padStart(2, "0");
  if (whole >= 3600) return `${Math.floor(whole / 3600)}h${pad(Math.floor(whole / 60) % 60)}m`;
  return whole >= 60 ? `${Math.floor(whole / 60)}m${pad(whole % 60)}s` : `${whole}s`;
}
