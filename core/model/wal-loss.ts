/** Describes the acknowledged lines that a damaged write-ahead log (WAL) may have lost. */
import { Unavailable } from "./errors.ts";
import { addWarning, type ScanStats } from "./stats.ts";
import { msToNs } from "./time.ts";
import { withAffectedRange } from "./warnings.ts";

export interface WalLoss {
  /** Inclusive bounds of the lines' timestamps. A start of 0 means that it is unknown. */
  readonly fromMs: number;
  readonly throughMs: number;
  /** Empty if any tenant may be affected. */
  readonly tenants: readonly string[];
  /** Set while other ingesters are expected to have the lines, and have not yet stored them. */
  readonly hasCopies: boolean;
}

export const ACCEPT_LOSS_COMMAND = "lokits compact accept-loss --addr URL";

interface Read {
  readonly tenant: string;
  readonly from: bigint;
  readonly through: bigint;
  readonly stats?: ScanStats;
}

export function isAffectedBy(loss: WalLoss, { tenant, from, through }: Read): boolean {
  if (loss.tenants.length > 0 && !loss.tenants.includes(tenant)) return false;
  return from <= msToNs(loss.throughMs) && (loss.fromMs === 0 || through > msToNs(loss.fromMs));
}

/** `owner` names the server or the ingester that has the WAL. */
export function warnOfLoss({ stats }: Read, { fromMs, throughMs }: WalLoss, owner: string): void {
  const text = withAffectedRange(
    `lines may be lost, because the WAL of ${owner} was damaged: accept the loss with \`${ACCEPT_LOSS_COMMAND}\` and the address of ${owner}`,
    { fromMs: fromMs === 0 ? -Infinity : fromMs, throughMs },
  );
  if (stats === undefined) throw new Unavailable(text);
  addWarning(stats, text);
}
