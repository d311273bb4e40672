/** Writes a batch to the WAL: a series record for new streams, then an entries record. */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Tenant } from "../../model/tenant.ts";
import { encodeEntries, encodeSeries } from "../../storage/wal/record.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { AppendedBatch } from "./push-appender.ts";

/** The number of record buffers pooled between pushes. */
const POOLED_WRITERS_MAX = 8;

export class PushLog {
  readonly #writers: ByteWriter[] = [];

  /** Resolves when the WAL has it. */
  async write(
    wal: WalWriter | undefined,
    tenant: Tenant,
    { newSeries, groups }: AppendedBatch,
  ): Promise<void> {
    if (wal === undefined || (newSeries.size === 0 && groups.length === 0)) return;
    const series = Array.from(newSeries, ({ fingerprint, labels }) => ({
      ref: fingerprint,
      labels,
    }));
    const out = this.#writers.pop() ?? new ByteWriter(1 << 16);
    const records: Uint8Array[] = [];
    if (series.length > 0) encodeSeries(out, { tenant, series });
    const seriesEnd = out.size;
    if (groups.length > 0) encodeEntries(out, tenant, groups);
    if (seriesEnd > 0) records.push(out.view().subarray(0, seriesEnd));
    if (out.size > seriesEnd) records.push(out.view(seriesEnd));
    try {
      await wal.log(records);
    } finally {
      out.reset();
      if (this.#writers.length < POOLED_WRITERS_MAX) this.#writers.push(out);
    }
  }
}
