/** Writes a portion of a push ahead: a record of the streams that the WAL does not know yet, and one of all entries. */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Tenant } from "../../model/tenant.ts";
import { encodeEntries, encodeSeries } from "../../storage/wal/record.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import type { TakenPortion } from "./taken-push.ts";

/** Buffers for records that are kept between pushes. */
const WRITERS_KEPT = 8;

export class PushLog {
  readonly #writers: ByteWriter[] = [];

  /** Resolves when the WAL has it. */
  async write(
    wal: WalWriter | undefined,
    tenant: Tenant,
    { introduced, groups }: TakenPortion,
  ): Promise<void> {
    if (wal === undefined || (introduced.size === 0 && groups.length === 0)) return;
    const series = Array.from(introduced, ({ fingerprint, labels }) => ({
      ref: fingerprint,
      labels,
    }));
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
