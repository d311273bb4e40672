/**
 * Keeps the parts on the disk in step with the chunks: it writes new parts, lists them for a
 * checkpoint, rewrites those with many stored rows, and removes those that nothing needs.
 *
 * A file is removed only when the last checkpoint does not list it and no view has it.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { Corrupt } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { PartWriter } from "../../storage/part/part-writer.ts";
import { createScratchAllocator, decodeSection } from "../../storage/part/section.ts";
import { PARTS_FOLDER } from "../../storage/wal/layout.ts";
import type { Manifest } from "../../storage/wal/manifest.ts";
import { readDeclarations } from "../../storage/wal/rows-record.ts";
import { RunCursor } from "../../storage/wal/runs.ts";
import { writeSyncedFile } from "../../storage/wal/small-files.ts";
import { Part } from "./part.ts";
import type { PlannedChunk } from "./planned-chunk.ts";
import type { RecentLines, RecentLinesDeps } from "./recent-lines.ts";

/** Parts are rewritten once they are this many times as large as the rows that are still needed. */
const MAX_WASTE_FACTOR = 3;
export const INDEX_SUFFIX = ".index";

export interface PartList extends Omit<Manifest, "kind"> {
  readonly parts: readonly Part[];
}

interface TidyOptions {
  /** Removes files without waiting for queries to end. */
  readonly needsSpace?: boolean;
  readonly signal?: AbortSignal;
  /** Awaited after each rewrite. */
  readonly onRewritten?: () => Promise<unknown>;
}

export class PartKeeper {
  /** Undefined while nothing may be written. */
  disk: WalDisk | undefined;
  readonly #lines: RecentLines;
  readonly #deps: RecentLinesDeps;
  /** The parts that have left the list, with the first epoch that lacks them. */
  readonly #retired = new Map<Part, number>();
  /** Stored chunks that may have deleted text, and that queries still read from the parts. */
  #purgedChunks: PlannedChunk[] = [];

  constructor(lines: RecentLines, deps: RecentLinesDeps) {
    this.#lines = lines;
    this.#deps = deps;
  }

  /** The size of the files. */
  get fileBytes(): number {
    let bytes = 0;
    for (const part of [...this.#lines.parts, ...this.#retired.keys()])
      bytes += (part.isInMemory ? 0 : part.size) + (part.index?.fileBytes ?? 0);
    return bytes;
  }

  /** Whether a checkpoint would let files be removed. */
  get hasRetiredListedParts(): boolean {
    return [...this.#retired.keys()].some(({ isListed }) => isListed);
  }

  /** Writes the parts that have rows which the store lacks, and returns the manifest of them. */
  writeParts(): Promise<PartList> {
    const lines = this.#lines;
    return lines.lock.run(async () => {
      const unstored = [...lines.chunks.values()].filter(({ indexed }) => !indexed);
      const parts = findPartsOf(unstored, lines.parts);
      try {
        for (const part of parts) await this.#write(part);
      } finally {
        lines.setParts(lines.parts);
      }
      // A failed checkpoint may still have reached the disk.
      for (const part of parts) part.isListed = true;
      return { parts, keys: Float64Array.from(unstored, ({ key }) => key).sort() };
    });
  }

  /** Call it when a checkpoint has replaced the earlier ones, or with no parts when all are removed. */
  noteCheckpoint(parts: readonly Part[]): void {
    const listed = new Set(parts);
    for (const part of [...this.#lines.parts, ...this.#retired.keys()])
      part.isListed = listed.has(part);
    for (const part of parts) {
      // A rewritten part shares the list.
      for (const chunk of part.declared.splice(0)) chunk.declarations++;
    }
  }

  /** Has the tenant's rows that are stored by now removed from the parts. */
  purge(tenant: Tenant): void {
    const { parts, chunks } = this.#lines;
    for (const part of parts) part.hasDeletedText ||= part.directory.tenants.has(tenant);
    for (const chunk of chunks.values())
      if (chunk.indexed && chunk.stream.tenant === tenant) this.#purgedChunks.push(chunk);
  }

  /** Takes the parts out of the list that have no row of a registered chunk. */
  dropUnneeded(): Promise<void> {
    const lines = this.#lines;
    return lines.lock.run(async () => {
      const needed = findPartsOf(lines.chunks.values(), lines.parts);
      if (needed.length < lines.parts.length) this.#setParts(needed);
    });
  }

  /** Rewrites and removes parts. */
  async tidy({ needsSpace = false, signal, onRewritten }: TidyOptions = {}): Promise<void> {
    const lines = this.#lines;
    await this.removeRetired(needsSpace);
    this.#purgedChunks = this.#purgedChunks.filter(({ key }) => lines.chunks.has(key));
    const isWasteful = this.#isWasteful(needsSpace);
    for (const part of lines.parts) {
      if (signal?.aborted) return;
      const isPurged = part.hasDeletedText && this.#purgedChunks.length === 0;
      if (!isWasteful && !isPurged && part.lostFrames.size === 0) continue;
      await lines.lock.run(() => this.#rewriteIfWorthwhile(part, isPurged));
      if (!lines.parts.includes(part)) await onRewritten?.();
    }
    await this.removeRetired(needsSpace);
  }

  /** Removes the parts that no checkpoint lists, and unused indexes. Call it only while no query runs. */
  async removeUnlistedFiles(): Promise<void> {
    const { disk } = this;
    const listed = [...this.#lines.parts, ...this.#retired.keys()].filter((part) => part.isListed);
    const paths = new Set(listed.map(({ path }) => path));
    for (const { path, index } of listed) if (index !== undefined) paths.add(path + INDEX_SUFFIX);
    for (const name of (await disk?.list(PARTS_FOLDER)) ?? [])
      if (!paths.has(`${PARTS_FOLDER}/${name}`)) await disk!.remove(`${PARTS_FOLDER}/${name}`);
  }

  #isWasteful(needsSpace: boolean): boolean {
    const { parts, chunks, maxBufferBytes } = this.#lines;
    let neededBytes = 0;
    for (const { bytes } of chunks.values()) neededBytes += bytes;
    const bytes = parts.reduce((sum, { directory }) => sum + directory.rowBytes, 0);
    const isTight = needsSpace || parts.some(({ isInMemory }) => isInMemory);
    const slackBytes = isTight ? 0 : FAST_PATHS.parts.thresholds.wastedBuffers * maxBufferBytes;
    return bytes > MAX_WASTE_FACTOR * neededBytes + slackBytes;
  }

  async #rewriteIfWorthwhile(part: Part, isPurged: boolean): Promise<void> {
    if (!this.#lines.parts.includes(part)) return;
    const { rowBytes } = part.directory;
    const { neededBytes, hasStoredRows } = await this.#measure(part);
    const mustRewrite = part.lostFrames.size > 0 || (isPurged && hasStoredRows);
    if (isPurged && !mustRewrite) part.hasDeletedText = false;
    if (!mustRewrite && MAX_WASTE_FACTOR * neededBytes >= rowBytes) return;
    const rewritten = await this.#rewrite(part);
    if (rewritten !== undefined) {
      // On a full disk, the new part must not take memory while the old one is still there.
      if (!part.isInMemory) await this.#write(rewritten);
      // A purge may have begun meanwhile. The next pass clears the flag if nothing is left.
      rewritten.hasDeletedText = part.hasDeletedText;
      rewritten.declared = part.declared;
      part.declared = [];
    }
    this.#setParts(
      this.#lines.parts.flatMap((other) => (other === part ? (rewritten ?? []) : other)),
    );
  }

  async #measure(part: Part): Promise<{ neededBytes: number; hasStoredRows: boolean }> {
    const measured = { neededBytes: 0, hasStoredRows: false };
    try {
      for (const { key, bytes } of await part.readShares()) {
        if (this.#lines.chunks.has(key)) measured.neededBytes += bytes;
        else measured.hasStoredRows = true;
      }
      return measured;
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // A rewrite repairs the section.
      return { neededBytes: 0, hasStoredRows: true };
    }
  }

  /** Returns a part with the intact rows that are still needed, or undefined if there are none. */
  async #rewrite(part: Part): Promise<Part | undefined> {
    const lines = this.#lines;
    const pacer = new Pacer(this.#deps.clock, undefined, "flush");
    const { frames, tenants } = part.directory;
    const writer = new PartWriter(part.size >> 2);
    const allocate = createScratchAllocator();
    for (const [tenant, { firstFrame, endFrame, declarations }] of tenants) {
      const declaredKeys = await part.read(declarations).then(readKeys).catch(ignoreDamage);
      let lastKey = -1;
      for (let frame = firstFrame; frame < endFrame; frame++) {
        if (part.lostFrames.has(frame)) continue;
        const extent = { start: frames.offsets[frame]!, end: frames.offsets[frame + 1]! };
        const plain = await part
          .read(extent)
          .then((stored) => decodeSection(stored, allocate))
          .catch((error) => ignoreDamage(error) ?? lines.noteDamage(part, frame, error));
        for (const run = new RunCursor(plain ?? new Uint8Array(0)); run.next();) {
          const chunk = lines.chunks.get(run.key);
          if (chunk === undefined) continue;
          // Without the old declarations, any chunk may depend on this part for its stream.
          if (declaredKeys === undefined && run.key !== lastKey) writer.declare(chunk);
          lastKey = run.key;
          writer.add(run);
        }
        await pacer.step();
      }
      for (const key of declaredKeys ?? []) {
        const chunk = lines.chunks.get(key);
        if (chunk !== undefined) writer.declare(chunk);
      }
      writer.endTenant(tenant);
    }
    const built = writer.finish();
    if (built === undefined) return undefined;
    const id = { number: part.number, generation: part.generation + 1 };
    return new Part(id, built.directory, built.bytes.length, built.bytes);
  }

  #setParts(parts: readonly Part[]): void {
    const lines = this.#lines;
    const kept = new Set(parts);
    const retired = lines.parts.filter((part) => !kept.has(part) && !part.isInMemory);
    lines.setParts(parts);
    for (const part of retired) this.#retired.set(part, lines.epoch);
  }

  async #write(part: Part): Promise<void> {
    const { disk } = this;
    const { content } = part;
    if (disk === undefined || !(content instanceof Uint8Array)) return;
    try {
      // An earlier attempt, or an earlier process, may have left files behind. A later start would
      // take such an index for that of this part.
      await disk.remove(part.path + INDEX_SUFFIX);
      await disk.remove(part.path);
      await writeSyncedFile(disk, part.path, content);
    } catch (error) {
      await disk.remove(part.path).catch(() => {});
      throw error;
    }
    part.content = disk;
  }

  async removeRetired(ignoresQueries = false): Promise<void> {
    for (const [part, epoch] of this.#retired) {
      if (part.isListed || this.#lines.findOldestEpoch({ ignoresQueries }) < epoch) continue;
      await this.disk?.remove(part.path + INDEX_SUFFIX);
      await this.disk?.remove(part.path);
      this.#retired.delete(part);
    }
  }
}

/** Returns the parts that may have rows of the chunks. */
function findPartsOf(chunks: Iterable<PlannedChunk>, parts: readonly Part[]): Part[] {
  const lastPartByFirst = new Map<number, number>();
  for (const { firstPart, lastPart } of chunks)
    if (!(lastPartByFirst.get(firstPart)! >= lastPart)) lastPartByFirst.set(firstPart, lastPart);
  const ranges = [...lastPartByFirst].sort(([a], [b]) => b - a);
  let reach = -1;
  return parts.filter(({ number }) => {
    while (ranges.length > 0 && ranges.at(-1)![0] <= number)
      reach = Math.max(reach, ranges.pop()![1]);
    return number <= reach;
  });
}

function readKeys(stored: Uint8Array): number[] {
  return readDeclarations(new ByteCursor(decodeSection(stored))).map(({ key }) => key);
}

function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof Corrupt)) throw error;
}
