/** Opens what `backup` and `migrate` copy: a store, with what its server keeps outside it. */
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { Finding } from "../../../core/storage/repair/finding.ts";
import { openServerLogs, type ServerLogs } from "../../stores/server-logs.ts";
import type { Flags } from "../../terminal/flags.ts";
import { readLocation } from "./bucket-tools.ts";

export const NOT_ALL_LINES =
  "every flushed line is copied; for those that a server still holds, pass its --data-dir or flush it first";

export async function openCopySource(
  flags: Flags,
): Promise<ServerLogs & { readonly findings: readonly Finding[] }> {
  const logs = await openServerLogs({ ...readLocation(flags), logger: NOOP_LOGGER });
  const findings = logs.damage.map(
    ({ segment, what }): Finding => ({ kind: "damaged", key: `wal/${segment}`, what }),
  );
  return { ...logs, findings };
}
