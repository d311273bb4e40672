/** Makes the reads of the local ingester warn if its damaged WAL may have lost some of their lines. */

import { isAffectedBy, type WalLoss, warnOfLoss } from "../../model/wal-loss.ts";
import type { LogSource, Select } from "../../ports/log-source.ts";

export function withLossCheck(source: LogSource, getLoss: () => WalLoss | undefined): LogSource {
  const check = async <T>(select: Select, read: Promise<T>): Promise<T> => {
    // The read waits for the replay, which finds the damage.
    const result = await read;
    const loss = getLoss();
    if (loss !== undefined && isAffectedBy(loss, select)) warnOfLoss(select, loss, "this server");
    return result;
  };
  return {
    streams: (select, hints) => check(select, source.streams(select, hints)),
    labelNames: (select) => check(select, source.labelNames(select)),
    labelValues: (select, name) => check(select, source.labelValues(select, name)),
    series: (select) => check(select, source.series(select)),
    volume: (select) => check(select, source.volume(select)),
  };
}
