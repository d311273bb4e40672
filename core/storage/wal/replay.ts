/**
 * Replays a WAL: the latest checkpoint, then the segments after it. Readable records go to the
 * visitor in log order, and damage is reported with its location. Damage never ends a replay, but a
 * disk error does, unless the disk reports it as Corrupt.
 */
import { snappyDecodeBlock } from "../../lib/compress/snappy.ts";
import { Corrupt } from "../../model/errors.ts";
import type { WalDisk } from "../../ports/wal-disk.ts";
import { type Acknowledged, readAcknowledged } from "./acknowledged.ts";
import { latestCheckpoint } from "./checkpoint.ts";
import type { DiskIdentity } from "./identity-file.ts";
import {
  checkpointName,
  MAX_RECORD_SIZE,
  PAGE_SIZE,
  parseSegmentNames,
  SNAPPY_FLAG,
  segmentName,
  ZSTD_FLAG,
} from "./layout.ts";
import { decodeRecord, type WalRecord } from "./record.ts";
import type { Damage } from "./segment-reader.ts";
import { type RawRecord, readSegment } from "./segment-reader.ts";

/**
 * The path of a record's segment, such as "checkpoint.000002/00000000", and its byte offset there.
 */
export interface RecordLocation {
  readonly segment: string;
  readonly offset: number;
}

/**
 * Receives a record and may retain its bytes. A returned promise is awaited, and an error ends the
 * replay.
 */
export type RecordVisitor = (record: WalRecord, location: RecordLocation) => void | Promise<void>;

export interface ReplayOptions {
  /** What the WAL should hold. Nothing else shows that the end of it is missing. */
  readonly expected?: DiskIdentity | undefined;
  readonly onDamage?: (damage: Damage) => void;
  /** Called about once per megabyte with the bytes read and the total. */
  readonly onProgress?: (done: number, total: number) => void;
  readonly signal?: AbortSignal;
}

export interface ReplayReport {
  /** Name of the checkpoint that was read. */
  readonly checkpoint: string | undefined;
  /** The number of segments read, including those of the checkpoint. */
  readonly segments: number;
  readonly bytes: number;
  /** Records given to the visitor. */
  readonly records: number;
  /**
   * The number of corrupt records, of interrupted writes (`torn`), and of missing or shortened files
   * (`holes`). Only interrupted writes lose no acknowledged line.
   */
  readonly corrupt: number;
  readonly torn: number;
  readonly holes: number;
  /** The first 100 cases of damage. */
  readonly damage: readonly Damage[];
}

const MAX_REPORTED_DAMAGE = 100;

/**
 * Passes every readable record of the WAL on `disk` to `visit`, and returns the totals and the
 * damage found.
 */
export async function replay(
  disk: WalDisk,
  visit: RecordVisitor,
  options: ReplayOptions = {},
): Promise<ReplayReport> {
  const run = new Replay(disk, visit, options);
  const checkpoint = await latestCheckpoint(disk);
  const lastCoveredIndex = checkpoint?.index ?? -1;
  const inCheckpoint = checkpoint === undefined ? [] : await listSegments(disk, checkpoint.name);
  const segments = await listSegments(disk, "");
  const laterSegments = segments.filter(({ index }) => index > lastCoveredIndex);
  // These come before the sizes, because a running server may be adding to both.
  for (const segment of laterSegments)
    segment.acknowledged = await readAcknowledged(disk, segment.index);
  // A checkpoint is complete before it gets its name.
  for (const segment of inCheckpoint) segment.acknowledged = { bytes: Infinity, records: 0 };
  await run.addToTotal([...inCheckpoint, ...laterSegments]);

  run.reportHoles(inCheckpoint, 0, checkpoint === undefined ? "" : `${checkpoint.name}/`);
  for (const segment of inCheckpoint) await run.replaySegment(segment);
  const { lastSegment = -1, checkpoint: written = { index: -1, records: 0 } } =
    options.expected ?? {};
  const isEmptied = checkpoint !== undefined && inCheckpoint.length === 0;
  const isShort = written.index === lastCoveredIndex && run.records < written.records;
  if (isEmptied || (isShort && !run.hasLostRecords)) run.reportMissing(checkpoint!.name);
  else if (written.index > lastCoveredIndex) run.reportMissing(checkpointName(written.index));
  // Data lost from a damaged checkpoint may still be in the segments that it covers, so replay
  // those too. The visitor uses the entry counters to skip what the checkpoint already restored.
  if (run.damaged) {
    const coveredSegments = segments.filter(({ index }) => index <= lastCoveredIndex);
    await run.addToTotal(coveredSegments);
    for (const segment of coveredSegments) await run.replaySegment(segment);
  }
  run.reportHoles(laterSegments, lastCoveredIndex + 1, "");
  for (const segment of laterSegments) await run.replaySegment(segment);
  const isChecked = laterSegments.find(({ index }) => index === lastSegment)?.acknowledged?.records;
  if (
    lastSegment > lastCoveredIndex &&
    !isChecked &&
    (await disk.size(segmentName(lastSegment))) === 0
  )
    run.reportMissing(segmentName(lastSegment));
  return run.report(checkpoint?.name);
}

interface SegmentFile {
  readonly path: string;
  readonly index: number;
  acknowledged?: Acknowledged | undefined;
}

async function listSegments(disk: WalDisk, folder: string): Promise<SegmentFile[]> {
  const segments = parseSegmentNames(await disk.list(folder));
  const prefix = folder === "" ? "" : `${folder}/`;
  return segments.map(({ name, index }) => ({ path: prefix + name, index }));
}

/** The state and counters of one replay. */
class Replay {
  readonly #disk: WalDisk;
  readonly #visit: RecordVisitor;
  readonly #options: ReplayOptions;
  readonly #sizes = new Map<string, number>();
  #totalBytes = 0;
  #bytesRead = 0;
  #segments = 0;
  #records = 0;
  readonly #counts = { corrupt: 0, torn: 0, hole: 0 };
  readonly #damage: Damage[] = [];

  constructor(disk: WalDisk, visit: RecordVisitor, options: ReplayOptions) {
    this.#disk = disk;
    this.#visit = visit;
    this.#options = options;
  }

  get records(): number {
    return this.#records;
  }

  get hasLostRecords(): boolean {
    return this.#counts.corrupt + this.#counts.hole > 0;
  }

  get damaged(): boolean {
    return this.#damage.length > 0;
  }

  /** Adds the segments' sizes to the progress total. */
  async addToTotal(segments: readonly SegmentFile[]): Promise<void> {
    for (const { path } of segments) {
      const size = await this.#disk.size(path);
      this.#sizes.set(path, size);
      this.#totalBytes += size;
    }
  }

  /** Reports indexes missing before or between segments. */
  reportHoles(segments: readonly SegmentFile[], first: number, prefix: string): void {
    let expectedIndex = first;
    for (const { path, index } of segments) {
      if (index > expectedIndex) {
        const names =
          index === expectedIndex + 1
            ? segmentName(expectedIndex)
            : `${segmentName(expectedIndex)} to ${segmentName(index - 1)}`;
        this.#reportDamage({
          kind: "hole",
          segment: path,
          offset: 0,
          what: `${prefix}${names} missing before it`,
        });
      }
      expectedIndex = index + 1;
    }
  }

  reportMissing(segment: string): void {
    this.#reportDamage({ kind: "hole", segment, offset: 0, what: "it is missing or incomplete" });
  }

  async replaySegment({ path, acknowledged }: SegmentFile): Promise<void> {
    const recordsBefore = this.#records;
    const corruptBefore = this.#counts.corrupt;
    const size = this.#sizes.get(path) ?? 0;
    const { signal, onProgress } = this.#options;
    const visitor = {
      record: (raw: RawRecord): void | Promise<void> =>
        this.#visitRecord(raw, path, visitor.damage),
      damage: (damage: Omit<Damage, "segment">) => {
        let { kind } = damage;
        if (acknowledged) kind = damage.offset < acknowledged.bytes ? "corrupt" : "torn";
        this.#reportDamage({ ...damage, kind, segment: path });
      },
      progress: (done: number) => onProgress?.(this.#bytesRead + done, this.#totalBytes),
    };
    const read = (offset: number, count: number) =>
      readAroundDamage(this.#disk, path, { offset, count }, visitor.damage);
    await readSegment({ size, read }, visitor, signal);
    const isShort = this.#records - recordsBefore < (acknowledged?.records ?? 0);
    if (isShort && this.#counts.corrupt === corruptBefore) this.reportMissing(path);
    this.#bytesRead += size;
    this.#segments++;
  }

  report(checkpoint: string | undefined): ReplayReport {
    const { corrupt, torn, hole } = this.#counts;
    return {
      checkpoint,
      segments: this.#segments,
      bytes: this.#bytesRead,
      records: this.#records,
      corrupt,
      torn,
      holes: hole,
      damage: this.#damage,
    };
  }

  #visitRecord(
    raw: RawRecord,
    segment: string,
    report: (damage: Omit<Damage, "segment">) => void,
  ): void | Promise<void> {
    let record: WalRecord;
    try {
      record = decodeRecord(decompressRecord(raw));
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      // Zeros after a torn header have the checksum of an empty record.
      report({ kind: "corrupt", offset: raw.offset, what: error.message });
      return;
    }
    this.#records++;
    return this.#visit(record, { segment, offset: raw.offset });
  }

  #reportDamage(damage: Damage): void {
    this.#counts[damage.kind]++;
    if (this.#damage.length < MAX_REPORTED_DAMAGE) this.#damage.push(damage);
    this.#options.onDamage?.(damage);
  }
}

/** Reads whole pages. One that is on bad sectors is reported, and returned with invalid content. */
async function readAroundDamage(
  disk: WalDisk,
  path: string,
  { offset, count }: { offset: number; count: number },
  report: (damage: Omit<Damage, "segment">) => void,
): Promise<Uint8Array> {
  try {
    return await disk.read(path, offset, count);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    // Zeros would be taken for padding, and the fragments on both sides would be joined.
    const bytes = new Uint8Array(count).fill(0xff);
    if (count <= PAGE_SIZE) report({ kind: "corrupt", offset, what: error.message });
    else
      for (let start = 0; start < count; start += PAGE_SIZE) {
        const page = { offset: offset + start, count: Math.min(PAGE_SIZE, count - start) };
        bytes.set(await readAroundDamage(disk, path, page, report), start);
      }
    return bytes;
  }
}

function decompressRecord({ bytes, flags }: RawRecord): Uint8Array {
  if (flags === 0) return bytes;
  if (flags === SNAPPY_FLAG) return snappyDecodeBlock(bytes, MAX_RECORD_SIZE);
  if (flags === ZSTD_FLAG)
    throw new Corrupt(`zstd record of ${bytes.length} bytes is not supported`);
  throw new Corrupt(`record has compression flags ${flags}`);
}
