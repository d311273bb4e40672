/** Builds a part from runs that are added in the order of their tenants and keys. */

import { toMsCeil } from "../../lib/bytes/timestamp-lanes.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { type Declaration, writeDeclaration } from "../wal/rows-record.ts";
import { type RunCursor, RunWriter } from "../wal/runs.ts";
import { createFrames, type Directory, type TenantRows, writeDirectory } from "./directory.ts";
import { writeSection } from "./section.ts";

/**
 * A frame ends with the row that reaches this size. Reading one row decodes its whole frame, and
 * smaller frames compress worse.
 */
export const FRAME_BYTES = 30 << 10;

const MAX_OVERSIZE = 1.25;

export interface BuiltPart {
  readonly bytes: Uint8Array;
  readonly directory: Directory;
}

interface TenantSections extends Pick<TenantRows, "firstFrame" | "endFrame"> {
  readonly tenant: string;
  readonly shares: Uint8Array;
  readonly declarations: Uint8Array;
}

export class PartWriter {
  readonly #file: ByteWriter;
  readonly #frames = createFrames();
  readonly #frame = new ByteWriter(2 * FRAME_BYTES);
  readonly #run = new RunWriter(this.#frame, new ByteWriter(2 * FRAME_BYTES));
  readonly #tenants: TenantSections[] = [];
  readonly #shares = new ByteWriter();
  readonly #declarations = new ByteWriter();
  #rowBytes = 0;
  #previousKey = 0;
  /** The current chunk's share, with its bounds as in `RunWriter`. */
  #key = -1;
  #rows = 0;
  #bytes = 0;
  readonly #bounds = new Uint32Array(4);

  constructor(expectedBytes: number) {
    this.#file = new ByteWriter(expectedBytes);
  }

  /** The rows of one key must be added in time order. */
  add(run: RunCursor): void {
    if (run.key !== this.#key) {
      this.#endChunk();
      this.#key = run.key;
    }
    const writer = this.#run;
    let start = run.rowsStart;
    let roomEnd = start + FRAME_BYTES - this.#frame.size - writer.size;
    for (let row = 0; row < run.rows; row++) {
      this.#bytes += run.skipRow();
      writer.count(run);
      if (run.offset < roomEnd) continue;
      writer.copy(run, start, run.offset);
      this.#endRun();
      this.#endFrame();
      start = run.offset;
      roomEnd = start + FRAME_BYTES;
    }
    writer.copy(run, start, run.end);
  }

  declare(declaration: Declaration): void {
    writeDeclaration(this.#declarations, declaration);
  }

  /** Assigns the runs and declarations since the previous call to a tenant. */
  endTenant(tenant: string): void {
    this.#endChunk();
    this.#endFrame();
    const firstFrame = this.#tenants.at(-1)?.endFrame ?? 0;
    const endFrame = this.#frames.firstKeys.length;
    const sections = { shares: this.#shares.take(), declarations: this.#declarations.take() };
    if (endFrame > firstFrame) this.#tenants.push({ tenant, firstFrame, endFrame, ...sections });
    this.#shares.reset();
    this.#declarations.reset();
    this.#previousKey = 0;
  }

  /** Returns undefined if no row was added. */
  finish(): BuiltPart | undefined {
    if (this.#tenants.length === 0) return undefined;
    const file = this.#file;
    const tenants = new Map<string, TenantRows>();
    for (const { tenant, firstFrame, endFrame, ...plain } of this.#tenants) {
      const shares = writeSection(file, plain.shares);
      const declarations = writeSection(file, plain.declarations);
      tenants.set(tenant, { firstFrame, endFrame, shares, declarations });
    }
    const directory = { frames: this.#frames, tenants, rowBytes: this.#rowBytes };
    writeDirectory(file, directory);
    // A part may stay in memory for hours, so it must not keep a much larger buffer.
    const bytes = file.capacity > MAX_OVERSIZE * file.size ? file.take() : file.view();
    return { bytes, directory };
  }

  #endRun(): void {
    const { rows, bounds } = this.#run;
    if (rows === 0) return;
    const firstMs = toMsCeil(bounds[0]!, bounds[1]! | 0);
    const lastMs = toMsCeil(bounds[2]!, bounds[3]! | 0);
    const frames = this.#frames;
    const frame = frames.offsets.length - 1;
    if (this.#frame.size === 0) frames.firstKeys[frame] = this.#key;
    frames.lastKeys[frame] = this.#key;
    frames.firstMs[frame] = Math.min(firstMs, frames.firstMs[frame] ?? firstMs);
    frames.lastMs[frame] = Math.max(lastMs, frames.lastMs[frame] ?? lastMs);
    for (let half = this.#rows === 0 ? 0 : 2; half < 4; half++) this.#bounds[half] = bounds[half]!;
    this.#rows += rows;
    this.#run.finish(this.#key);
  }

  #endFrame(): void {
    if (this.#frame.size === 0) return;
    this.#frames.offsets.push(writeSection(this.#file, this.#frame.view()).end);
    this.#frame.reset();
  }

  #endChunk(): void {
    this.#endRun();
    if (this.#rows === 0) return;
    const out = this.#shares;
    const bounds = this.#bounds;
    out.uvarint(this.#key - this.#previousKey);
    out.uvarint(this.#rows);
    out.uvarint(this.#bytes);
    out.u32(bounds[1]!);
    out.u32(bounds[0]!);
    out.u32(bounds[3]!);
    out.u32(bounds[2]!);
    this.#rowBytes += this.#bytes;
    this.#previousKey = this.#key;
    this.#key = -1;
    this.#rows = this.#bytes = 0;
    if (this.#frame.size >= FRAME_BYTES) this.#endFrame();
  }
}
