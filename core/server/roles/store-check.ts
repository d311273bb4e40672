/** Makes the reads of a store warn while it is not the one that the data directory has recorded. */

import type { StoreBinding } from "../../ingest/ingester/store-binding.ts";
import { Unavailable } from "../../model/errors.ts";
import { addWarning } from "../../model/stats.ts";
import type { LogSource, Select } from "../../ports/log-source.ts";

export function withStoreCheck(
  source: LogSource,
  binding: Pick<StoreBinding, "checkIfCheap" | "mismatch">,
): LogSource {
  const check = async <T>({ stats }: Select, read: () => Promise<T>): Promise<T> => {
    await binding.checkIfCheap();
    const before = binding.mismatch;
    const result = await read();
    const mismatch = before ?? binding.mismatch;
    if (mismatch === undefined) return result;
    if (stats === undefined) throw new Unavailable(mismatch);
    addWarning(stats, mismatch);
    return result;
  };
  return {
    streams: (select, hints) => check(select, () => source.streams(select, hints)),
    labelNames: (select) => check(select, () => source.labelNames(select)),
    labelValues: (select, name) => check(select, () => source.labelValues(select, name)),
    series: (select) => check(select, () => source.series(select)),
    volume: (select) => check(select, () => source.volume(select)),
  };
}
