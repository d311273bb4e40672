/** The commands that the operator of the storage simulation runs on the bucket. */

import { crc32c } from "../../../core/lib/bytes/crc32c.ts";
import { fingerprint } from "../../../core/lib/labels/fingerprint.ts";
import { createLabels } from "../../../core/lib/labels/labels.ts";
import { blockOf } from "../../../core/logql/stages/testing/blocks.ts";
import { literalTenant } from "../../../core/model/tenant.ts";
import { msToNs } from "../../../core/model/time.ts";
import { ENCODINGS } from "../../../core/ports/codecs.ts";
import { listIndexLocations } from "../../../core/server/roles/compactor.ts";
import { MemoryObjectStore } from "../../../core/sim/store.ts";
import { encodeChunk } from "../../../core/storage/chunk/builder.ts";
import { encodeObject } from "../../../core/storage/chunk/object.ts";
import { backUp } from "../../../core/storage/compactor/backup.ts";
import { selectMarkedChunks } from "../../../core/storage/compactor/marked-chunks.ts";
import { migrateBucket } from "../../../core/storage/compactor/migrate.ts";
import { adoptTables, findUnreadTables } from "../../../core/storage/compactor/unread-tables.ts";
import { appliedRequests } from "../../../core/storage/deletes/bucket-request-store.ts";
import { filtersByTenant } from "../../../core/storage/deletes/filter.ts";
import { rebuildIndex } from "../../../core/storage/repair/rebuild.ts";
import { verifyBucket } from "../../../core/storage/repair/verify.ts";
import type { CommandContext } from "./deployment.ts";
import { INDEX_PREFIX } from "./environment.ts";

/** Has only the chunks of `storeHistory`. */
export const HISTORY_TENANT = literalTenant("history");

/** Runs `compact backup`, and returns the objects of the copy. */
export async function runBackup(context: CommandContext): Promise<Map<string, Uint8Array>> {
  const target = new MemoryObjectStore();
  await backUp({ ...withIndex(context), sourceName: "bucket", target, onFinding: () => {} });
  const objects = new Map<string, Uint8Array>();
  for await (const { key } of target.list("")) objects.set(key, (await target.get(key))!);
  return objects;
}

export async function runMigrate(source: CommandContext, target: CommandContext): Promise<void> {
  await migrateBucket({
    ...withIndex(source),
    target: { ...withIndex(target), indexPrefix: INDEX_PREFIX },
    listDeletes: () => source.requests.list(),
    from: 0n,
    to: 2n ** 62n,
    onFinding: () => {},
  });
}

export async function runRebuild(
  context: CommandContext,
  { replace }: { replace: boolean },
): Promise<void> {
  const options = withIndex(context);
  const filters = filtersByTenant(await appliedRequests(context.requests));
  const unread = await findUnreadTables({ ...context, locations: options.indexes });
  await rebuildIndex({
    ...context,
    store: context.objects,
    indexPrefix: INDEX_PREFIX,
    tablePrefix: "index_",
    owns: options.indexes[0]!.ownsTable!,
    replace,
    marked: selectMarkedChunks({ kinds: ["obsolete"] }, options),
    deletes: { filters, chunks: options.chunks },
    onFinding: () => {},
  });
  await adoptTables(unread);
}

export async function hasMissingChunks(context: CommandContext): Promise<boolean> {
  let isMissing = false;
  await verifyBucket({
    ...context,
    store: context.objects,
    indexPrefix: INDEX_PREFIX,
    graceMs: Infinity,
    sample: { share: 1, seed: 0 },
    onFinding: ({ kind }) => void (isMissing ||= kind === "missing"),
  });
  return isMissing;
}

/** Stores two small chunks for each of some streams. Returns a function that indexes them. */
export async function storeHistory(
  { buckets, codecs }: CommandContext,
  timeMs: number,
): Promise<() => Promise<void>> {
  const bucket = buckets.all[0]!;
  for (let number = 0; number < 60; number++) {
    const labels = createLabels({ app: `old${number >> 1}` });
    const stream = { tenant: HISTORY_TENANT, labels, fingerprint: fingerprint(labels) };
    const bounds = { fromMs: timeMs + number, throughMs: timeMs + number };
    const block = blockOf([{ time: msToNs(bounds.fromMs), line: "x".repeat(1500) }]);
    const chunk = await encodeChunk([block], { format: 4, encoding: ENCODINGS.gzip, codecs });
    const object = encodeObject({ ...stream, ...bounds, chunk });
    await bucket.put({
      ...stream,
      object,
      ref: { ...bounds, checksum: crc32c(object), kb: 1, entries: 1 },
    });
  }
  return () => bucket.uploadIndex();
}

function withIndex(context: CommandContext) {
  const { buckets } = context;
  return {
    ...context,
    chunks: buckets.all[0]!.chunks,
    indexes: listIndexLocations(buckets),
  };
}
