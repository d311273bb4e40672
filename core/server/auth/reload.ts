/**
 * Polls the files with certificates, keys, hashes and tokens, so that they can change without a
 * restart. Contents are compared, not modification times, because a mounted secret changes by a
 * symlink swap. An invalid change keeps the previous state and is retried at the next change, since
 * a certificate and its key rarely change at once.
 */

import { sha256Hex } from "../../lib/bytes/digest.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";

export type ReadText = (path: string) => Promise<string>;

/** Reads its files through `read` and applies them. Throws if they are invalid. */
export type LoadFiles = (read: ReadText) => Promise<void>;

export interface ReloadDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly meter: Meter;
  readonly read: ReadText;
}

/** File contents by path. The value is undefined for an unreadable file. */
type FileContents = Map<string, string | undefined>;
type Digests = Map<string, string | undefined>;

function hashContents(texts: FileContents): Digests {
  return new Map(
    [...texts].map(([path, text]) => [path, text === undefined ? undefined : sha256Hex(text)]),
  );
}

/** Reloads a group of files that must be applied together, such as a certificate and its key. */
export class FileReloader {
  readonly #name: string;
  readonly #load: LoadFiles;
  readonly #deps: ReloadDeps;
  /**
   * The digest of every requested file at the last attempt, or undefined if it was unreadable. The
   * contents are secrets and are not retained.
   */
  #lastDigests: Digests = new Map();

  /** `name` appears in logs and metrics. */
  constructor(name: string, load: LoadFiles, deps: ReloadDeps) {
    this.#name = name;
    this.#load = load;
    this.#deps = deps;
  }

  /** Does the initial load, and throws if it fails. */
  async open(): Promise<void> {
    const contents: FileContents = new Map();
    await this.#loadFrom(contents);
    if (contents.size > 0) this.#recordResult(true);
    this.#lastDigests = hashContents(contents);
  }

  /** Reloads if any file has changed since the last attempt. Never throws. */
  async poll(): Promise<void> {
    const contents = await this.#readAll();
    const digests = hashContents(contents);
    if ([...digests].every(([path, digest]) => this.#lastDigests.get(path) === digest)) return;
    const { logger } = this.#deps;
    const fields = { files: this.#name };
    try {
      await this.#loadFrom(contents);
      this.#recordResult(true);
      logger.log("info", "files reloaded", fields);
    } catch (error) {
      this.#recordResult(false);
      logger.log("warn", "files not reloaded, keeping the previous version", {
        ...fields,
        err: error,
      });
    }
    // The digests include the files that a failed load did not read, which would otherwise look
    // changed at every poll.
    this.#lastDigests = hashContents(contents);
  }

  /** Reads every file that has been requested so far. */
  async #readAll(): Promise<FileContents> {
    const { read } = this.#deps;
    const paths = [...this.#lastDigests.keys()];
    const texts = await Promise.all(paths.map((path) => read(path).catch(() => undefined)));
    return new Map(paths.map((path, index) => [path, texts[index]]));
  }

  /** Applies the files, and adds those that had not been read yet to `contents`. */
  #loadFrom(contents: FileContents): Promise<void> {
    return this.#load(async (path) => {
      const alreadyRead = contents.get(path);
      if (alreadyRead !== undefined) return alreadyRead;
      // Register the path before reading, so that it is polled later even if the read fails.
      contents.set(path, undefined);
      const text = await this.#deps.read(path);
      contents.set(path, text);
      return text;
    });
  }

  #recordResult(succeeded: boolean): void {
    const { clock, meter } = this.#deps;
    const labels = { files: this.#name };
    meter.gauge("lokits_files_last_reload_successful", succeeded ? 1 : 0, labels);
    if (!succeeded) return;
    const seconds = clock.nowMs() / 1000;
    meter.gauge("lokits_files_last_reload_success_timestamp_seconds", seconds, labels);
  }
}

/** Polls until the signal aborts. A period of 0 disables polling. */
export async function reloadEvery(
  reloaders: readonly FileReloader[],
  { periodMs, clock, signal }: { periodMs: number; clock: Clock; signal: AbortSignal },
): Promise<void> {
  if (periodMs <= 0) return;
  for (;;) {
    await clock.sleep(periodMs, signal);
    if (signal.aborted) return;
    for (const reloader of reloaders) await reloader.poll();
  }
}
