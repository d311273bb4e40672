/**
 * Moves the buffer that quiet chunks share to the local disk, one generation at a time, and says when
 * its rows should become parts of their chunks.
 *
 * Spilling a chunk costs objects and encoding, which a line or two do not repay. Writing a generation
 * costs neither, so the buffer can be small however many streams there are.
 */

import { Pacer } from "../../lib/concurrency/pacer.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Clock } from "../../ports/clock.ts";
import { RowBuffer, type RowGeneration } from "../../storage/chunk/row-generation.ts";
import type { LocalFile, SpillFiles } from "./spill-files.ts";

/** A generation takes at most this fraction of the memory for chunks. */
const MEMORY_FRACTION = 1 / 16;
/** If so many generations wait for the disk, new rows go to their chunks. */
const MAX_UNWRITTEN = 2;
/** A checkpoint encodes up to this many generations anew, which costs less than keeping tiny parts. */
const MAX_CHECKPOINTED = 2;
/** A file outlives its last chunk by this long, because a running query may still read it. */
const GRACE_PERIOD_MS = 2 * 60_000;

interface RowFilesDeps {
  readonly spillFiles: SpillFiles;
  /** The memory for chunks. */
  readonly maxBytes: number;
  readonly clock: Clock;
  readonly onFailure: (error: unknown) => void;
}

export class RowFiles {
  readonly #buffer = new RowBuffer();
  readonly #deps: RowFilesDeps;
  readonly #files = new Map<RowGeneration, LocalFile[]>();
  #writing: Promise<void> | undefined;
  /** The rows of the generations before this one are due to become parts. */
  #firstKept = 0;

  constructor(deps: RowFilesDeps) {
    this.#deps = deps;
  }

  get memoryBytes(): number {
    const { generations, open } = this.#buffer;
    if (generations.length === 1 && open.size === 0) return 0;
    return generations.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
  }

  /** Resolves when no generation is being written. */
  get idle(): Promise<void> {
    return this.#writing ?? Promise.resolve();
  }

  /** Returns the buffer, if an ingester with so many streams should use it now. */
  getBuffer(streams: number): RowBuffer | undefined {
    const { isEnabled, thresholds } = FAST_PATHS.sharedRows;
    if (!isEnabled || streams < thresholds.minStreams) return undefined;
    const isBehind = this.#buffer.generations.at(-1 - MAX_UNWRITTEN)?.isInMemory;
    return this.#deps.spillFiles.isWritable && !isBehind ? this.#buffer : undefined;
  }

  /** Starts a new generation if the open one is full, and writes those that are still in memory. */
  update(): void {
    const { maxBytes, spillFiles, onFailure } = this.#deps;
    const { generationBytes } = FAST_PATHS.sharedRows.thresholds;
    if (this.#buffer.open.size >= Math.min(generationBytes, MEMORY_FRACTION * maxBytes))
      this.#buffer.seal();
    if (this.#writing !== undefined || !this.#buffer.generations.at(-2)?.isInMemory) return;
    if (!spillFiles.isWritable) return;
    this.#writing = this.#writeSealed()
      .catch(onFailure)
      .finally(() => {
        this.#writing = undefined;
      });
  }

  /** Makes all present rows due, so that their files are removed. */
  purge(): void {
    this.#buffer.seal();
    this.#firstKept = this.#buffer.open.number;
  }

  /** Like `purge`, unless the rows are few. Returns whether they are due. */
  expireFiles(): boolean {
    const areMany = this.#buffer.generations.length > MAX_CHECKPOINTED;
    if (areMany) this.purge();
    return areMany;
  }

  /**
   * Returns the first generation whose rows may stay shared, given the oldest that a chunk refers to.
   * Half of them become due at once, so that their files are read in one pass.
   */
  findFirstKept(oldest: number): number {
    const { maxGenerations } = FAST_PATHS.sharedRows.thresholds;
    const { number } = this.#buffer.open;
    const isTooOld = number - oldest >= maxGenerations;
    return Math.max(this.#firstKept, isTooOld ? number - Math.floor(maxGenerations / 2) : 0);
  }

  /** Frees the generations before the oldest that a chunk refers to, which is Infinity for none. */
  dropBefore(oldest: number): void {
    for (const generation of this.#buffer.dropBefore(oldest)) {
      this.#retire(this.#files.get(generation) ?? [], GRACE_PERIOD_MS);
      this.#files.delete(generation);
    }
  }

  async #writeSealed(): Promise<void> {
    const { spillFiles, clock } = this.#deps;
    const pacer = new Pacer(clock, undefined, "flush");
    for (;;) {
      const generation = this.#buffer.generations.find(({ isInMemory }) => isInMemory)!;
      if (generation === this.#buffer.open) return;
      const files: LocalFile[] = [];
      const write = async (bytes: Uint8Array) => {
        files.push(await spillFiles.write(bytes));
        return files.at(-1)!;
      };
      try {
        await generation.moveToFiles(write, () => pacer.step());
      } catch (error) {
        this.#retire(files, 0);
        throw error;
      }
      FAST_PATHS.sharedRows.uses++;
      // It may have become unused during the write.
      if (this.#buffer.generations.includes(generation)) this.#files.set(generation, files);
      else this.#retire(files, GRACE_PERIOD_MS);
    }
  }

  #retire(files: readonly LocalFile[], graceMs: number): void {
    for (const file of files) this.#deps.spillFiles.retire(file, graceMs);
  }
}
