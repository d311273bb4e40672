/**
 * Describes the contents of a part: an immutable file of an ingester's unflushed rows, sorted by
 * tenant and by the key of their chunk. The rows are in frames, each of which is compressed by itself.
 * ../wal/FORMAT.md describes the layout.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { PARTS_FOLDER } from "../wal/layout.ts";
import type { PartId } from "../wal/manifest.ts";
import { type Extent, type ReadRange, readLastSection, writeLastSection } from "./section.ts";

/** "LKP" and the version of the format. */
const MAGIC = 0x4c4b5001;

/** The frames of a part, as columns. */
export interface Frames {
  /** Where each frame begins, and after them where the last one ends. */
  readonly offsets: number[];
  readonly firstKeys: number[];
  readonly lastKeys: number[];
  /** The bounds of the timestamps, in milliseconds that are rounded up. */
  readonly firstMs: number[];
  readonly lastMs: number[];
}

/** One tenant's share of a part. Tenants never share a frame. */
export interface TenantRows {
  readonly firstFrame: number;
  readonly endFrame: number;
  /** The section with a `ChunkShare` for each chunk, and that with the declarations. */
  readonly shares: Extent;
  readonly declarations: Extent;
}

export interface Directory {
  readonly frames: Frames;
  readonly tenants: ReadonlyMap<string, TenantRows>;
  /** The size of the rows, as their chunks count it. */
  readonly rowBytes: number;
}

/** What a part has of one chunk. */
export interface ChunkShare {
  readonly key: number;
  readonly rows: number;
  readonly bytes: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

export function partPath({ number, generation }: PartId): string {
  return `${PARTS_FOLDER}/${String(number).padStart(8, "0")}.${generation}`;
}

export function parsePartName(name: string): PartId | undefined {
  const match = /^(\d{8,15})\.(\d{1,9})$/.exec(name);
  return match === null ? undefined : { number: Number(match[1]), generation: Number(match[2]) };
}

export function createFrames(): Frames {
  return { offsets: [0], firstKeys: [], lastKeys: [], firstMs: [], lastMs: [] };
}

/** Ends the file. */
export function writeDirectory(file: ByteWriter, { frames, tenants, rowBytes }: Directory): void {
  const out = new ByteWriter();
  out.uvarint(rowBytes);
  out.uvarint(frames.firstKeys.length);
  for (let frame = 0; frame < frames.firstKeys.length; frame++) {
    out.uvarint(frames.offsets[frame + 1]!);
    out.uvarint(frames.firstKeys[frame]!);
    out.uvarint(frames.lastKeys[frame]!);
    out.varint64(BigInt(frames.firstMs[frame]!));
    out.varint64(BigInt(frames.lastMs[frame]!));
  }
  for (const [tenant, { endFrame, shares, declarations }] of tenants) {
    out.string(tenant);
    for (const value of [endFrame, shares.start, shares.end, declarations.end]) out.uvarint(value);
  }
  writeLastSection(file, out.view(), MAGIC);
}

/** Throws Corrupt. */
export async function readDirectory(read: ReadRange, size: number): Promise<Directory> {
  const cursor = new ByteCursor(await readLastSection(read, size, MAGIC));
  const rowBytes = cursor.uvarint();
  const frames = createFrames();
  for (let left = cursor.uvarint(); left > 0; left--) {
    frames.offsets.push(cursor.uvarint());
    frames.firstKeys.push(cursor.uvarint());
    frames.lastKeys.push(cursor.uvarint());
    frames.firstMs.push(Number(cursor.varint64()));
    frames.lastMs.push(Number(cursor.varint64()));
  }
  const tenants = new Map<string, TenantRows>();
  for (let firstFrame = 0; cursor.remaining > 0;) {
    const tenant = cursor.string();
    const endFrame = cursor.uvarint();
    const shares = { start: cursor.uvarint(), end: cursor.uvarint() };
    const declarations = { start: shares.end, end: cursor.uvarint() };
    tenants.set(tenant, { firstFrame, endFrame, shares, declarations });
    firstFrame = endFrame;
  }
  return { frames, tenants, rowBytes };
}

export function* readShares(plain: Uint8Array): Generator<ChunkShare> {
  const cursor = new ByteCursor(plain);
  for (let key = 0; cursor.remaining > 0;) {
    key += cursor.uvarint();
    const rows = cursor.uvarint();
    yield { key, rows, bytes: cursor.uvarint(), minTime: cursor.i64(), maxTime: cursor.i64() };
  }
}
