/** Opens what `backup` and `migrate` copy: a store, with what its server keeps outside it. */
import { join } from "node:path";
import { DiskObjectStore } from "../../../adapters/disk/object-store.ts";
import { diskRuleFiles } from "../../../adapters/disk/rule-files.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { NOOP_METER } from "../../../core/ports/meter.ts";
import type { RuleStorage } from "../../../core/ports/rules.ts";
import { BucketRuleStore } from "../../../core/ruler/store/bucket.ts";
import { DEFAULTS_KEY } from "../../../core/storage/compactor/keys.ts";
import { requireConfirmation } from "../../../core/storage/compactor/retention-policy.ts";
import type { Finding } from "../../../core/storage/repair/finding.ts";
import { MARKER_FILE } from "../../server/directory-marker.ts";
import { openRuleStore } from "../../server/ruler/move-rules.ts";
import { ruleStorageOpener } from "../../server/ruler/rule-storage.ts";
import { isCompactedByLokits, isWrittenByLokits } from "../../stores/bucket-origin.ts";
import { openServerLogs, type ServerLogs } from "../../stores/server-logs.ts";
import type { Flags } from "../../terminal/flags.ts";
import { readLocation } from "./bucket-tools.ts";

export const NOT_ALL_LINES =
  "every flushed line is copied; if a server writes to the source, pass its --data-dir or flush it first";

export async function openCopySource(
  flags: Flags,
): Promise<ServerLogs & { readonly findings: readonly Finding[] }> {
  const logs = await openServerLogs({ ...readLocation(flags), logger: NOOP_LOGGER });
  const { damage, dataDir, extra } = logs;
  const findings = damage.map(
    ({ segment, what }): Finding => ({ kind: "damaged", key: `wal/${segment}`, what }),
  );
  for (const storage of await listRuleStorage(logs)) {
    const { groups, errors } = await openRuleStore(storage).read();
    for (const group of groups) await new BucketRuleStore(extra).set(group);
    for (const { tenant, namespace = "", text } of errors)
      findings.push({ kind: "damaged", key: `rules/${tenant}/${namespace}`, what: text });
  }
  const marker = dataDir && (await new DiskObjectStore(dataDir).get(MARKER_FILE));
  if (marker) await extra.put(DEFAULTS_KEY, marker);
  // Without a compactor's record, a server would take the copy for another program's bucket.
  const { objects, indexObjects: store, indexPrefix: prefix } = logs.buckets.all.at(-1)!;
  if (
    dataDir !== undefined &&
    !(await isCompactedByLokits(objects)) &&
    (await isWrittenByLokits({ objects, store, prefix }))
  )
    await requireConfirmation(extra);
  return { ...logs, findings };
}

/** Lists the places outside the store where the server may have rules. */
async function listRuleStorage({ dataDir, config }: ServerLogs): Promise<RuleStorage[]> {
  const places: RuleStorage[] = [];
  // In a file of Loki's, a folder of this name may be the ruler's scratch space.
  if (dataDir !== undefined && (config?.hasDefaultRuleStorage ?? true))
    places.push({ files: diskRuleFiles(join(dataDir, "rules")), isWritable: false });
  const open = config && ruleStorageOpener(config);
  if (open && !open.isInStore) places.push(await open({ logger: NOOP_LOGGER, meter: NOOP_METER }));
  return places;
}
