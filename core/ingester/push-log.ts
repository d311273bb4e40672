/** Writes a push ahead: a record of the streams that the WAL does not know yet, and one of all entries. */
import { ByteWriter } from "../bytes/writer.ts";
import type { Tenant } from "../model/tenant.ts";
import { type EntriesToLog, encodeEntries, encodeSeries } from "../wal/record.ts";
import type { WalWriter } from "../wal/writer.ts";
import type { Stream } from "./stream.ts";

/** Buffers for records that are kept between pushes. */
const WRITERS_KEPT = 8;

interface TakenPush {
  readonly tenant: Tenant;
  readonly introduced: readonly Stream[];
  readonly groups: readonly EntriesToLog[];
}

export class PushLog {
  readonly #writers: ByteWriter[] = [];

  /** Resolves when the WAL has it. */
  async write(
    wal: WalWriter | undefined,
    { tenant, introduced, groups }: TakenPush,
  ): Promise<void> {
    if (wal === undefined || (introduced.length === 0 && groups.length === 0)) return;
    const series = introduced.map(({ fingerprint, labels }) => ({ ref: fingerprint, labels }));
    const out = this.#writers.pop() ?? new ByteWriter(1 << 16);
    const records: Uint8Array[] = [];
    if (series.length > 0) encodeSeries(out, { tenant, series });
    const cut = out.size;
    if (groups.length > 0) encodeEntries(out, tenant, groups);
    if (cut > 0) records.push(out.view().subarray(0, cut));
    if (out.size > cut) records.push(out.view(cut));
    try {
      await wal.log(records);
    } finally {
      out.reset();
      if (this.#writers.length < WRITERS_KEPT) this.#writers.push(out);
    }
  }
}
