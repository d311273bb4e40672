/** Makes the reads of the local ingester warn if its damaged WAL may have lost some of their lines. */

import { isAffectedBy, type WalLoss, warnOfLoss } from "../../model/wal-loss.ts";
import { type LogSource, wrapSource } from "../../ports/log-source.ts";

export function withLossCheck(source: LogSource, getLoss: () => WalLoss | undefined): LogSource {
  return wrapSource(async (read, select) => {
    // The read waits for the replay, which finds the damage.
    const result = await read(source);
    const loss = getLoss();
    if (loss !== undefined && isAffectedBy(loss, select)) warnOfLoss(select, loss, "this server");
    return result;
  });
}
