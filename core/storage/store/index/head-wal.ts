/**
 * Reads the WAL of a Loki ingester's index head, which lists flushed chunks that are in no index
 * file yet. lokits reads it when taking over from Loki and never writes it.
 */
import { ByteCursor } from "../../../lib/bytes/cursor.ts";
import { fingerprint } from "../../../lib/labels/fingerprint.ts";
import { BadRequest, Corrupt } from "../../../model/errors.ts";
import { type Label, type Labels, METRIC_NAME } from "../../../model/labels.ts";
import { literalTenant } from "../../../model/tenant.ts";
import type { ObjectStore } from "../../../ports/object-store.ts";
import { readSegment } from "../../wal/segment-reader.ts";
import { chunkId } from "../segments/keys.ts";
import type { IndexEntry } from "../sink.ts";

/** Record types, stored in the first byte of a record. */
const SERIES = 0;
const CHUNKS = 1;
const SERIES_WITH_FINGERPRINT = 2;
/** The type of the Prometheus series record nested in Loki's. */
const PROMETHEUS_SERIES = 1;

/**
 * The records read so far. A chunk record refers to its series by a numeric ID, so `series` is
 * keyed by tenant and that ID.
 */
interface HeadLog {
  readonly series: Map<string, Omit<IndexEntry, "ref">>;
  readonly chunks: Map<string, IndexEntry>;
}

/**
 * Returns the distinct chunks recorded in the segment files of one WAL. Damaged records are
 * reported and skipped.
 */
export async function readIndexHeadWal(
  folder: ObjectStore,
  segments: readonly string[],
  warn: (message: string) => void,
): Promise<IndexEntry[]> {
  const log: HeadLog = { series: new Map(), chunks: new Map() };
  for (const key of segments) {
    await readSegment((await folder.get(key)) ?? new Uint8Array(), {
      record: ({ bytes, offset }) => {
        try {
          readRecord(new ByteCursor(bytes), log);
        } catch (error) {
          if (!(error instanceof Corrupt) && !(error instanceof BadRequest)) throw error;
          warn(`${key} at ${offset}: ${error.message}`);
        }
      },
      damage: ({ offset, what }) => warn(`${key} at ${offset}: ${what}`),
    });
  }
  return [...log.chunks.values()];
}

function readRecord(cursor: ByteCursor, log: HeadLog): void {
  const type = cursor.u8();
  const tenant = literalTenant(cursor.string());
  if (type === CHUNKS) {
    const series = log.series.get(`${tenant} ${cursor.u64()}`);
    if (series === undefined) throw new Corrupt("chunks of a series without a series record");
    for (let chunksLeft = cursor.uvarint(); chunksLeft > 0; chunksLeft--) {
      const fromMs = Number(cursor.i64());
      const throughMs = Number(cursor.i64());
      const checksum = cursor.u32();
      const kb = cursor.u32();
      const entries = cursor.u32();
      const chunk = { ...series, ref: { fromMs, throughMs, checksum, kb, entries } };
      log.chunks.set(`${tenant} ${chunkId(chunk)}`, chunk);
    }
  } else if (type === SERIES || type === SERIES_WITH_FINGERPRINT) {
    const storedFingerprint = type === SERIES_WITH_FINGERPRINT ? cursor.u64() : undefined;
    const inner = cursor.u8();
    if (inner !== PROMETHEUS_SERIES) throw new Corrupt(`series record holds type ${inner}`);
    while (cursor.remaining > 0) {
      const key = `${tenant} ${cursor.u64()}`;
      const labels = readLabels(cursor);
      log.series.set(key, {
        tenant,
        labels,
        fingerprint: storedFingerprint ?? fingerprint(labels),
      });
    }
  } else {
    throw new Corrupt(`unknown record type: ${type}`);
  }
}

/** Drops `__name__`, as index files do. */
function readLabels(cursor: ByteCursor): Labels {
  const labels: Label[] = [];
  const count = cursor.uvarint();
  for (let index = 0; index < count; index++) {
    const label: Label = [cursor.string(), cursor.string()];
    if (label[0] !== METRIC_NAME) labels.push(label);
  }
  return labels;
}
