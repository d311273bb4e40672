/**
 * `lokits compact accept-loss`: says which lines are lost for good, and lets queries of their time
 * range succeed without them. It handles a bucket's chunks, and a running server's WAL.
 */

import type { ArgsDef } from "citty";
import { DAMAGED_PUSHES_PREFIX } from "../../../core/ingest/inbox/push-object.ts";
import { printLabels } from "../../../core/lib/labels/labels.ts";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { nsToMs } from "../../../core/model/time.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { acceptLostChunks, type LostChunk } from "../../../core/storage/compactor/lost-chunks.ts";
import type { PassOptions } from "../../../core/storage/compactor/pass.ts";
import { listKeys } from "../../../core/storage/store/objects/list-keys.ts";
import { Client, ResponseError } from "../../client/client.ts";
import { CLIENT_ARGS, GLOBAL_ARGS, parseClientOptions } from "../../client/client-flags.ts";
import { runtime } from "../../platform/runtime.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { TIME_RANGE_ARGS } from "../query/query-flags.ts";
import {
  BUCKET_ARGS,
  createReporter,
  defineBucketTool,
  forEachBucket,
  QUIET_ARGS,
  type Reporter,
} from "./bucket-tools.ts";
import { EXIT_LEASE_HELD, loadPassOptions, runWithLease } from "./pass.ts";

const args: ArgsDef = {
  ...BUCKET_ARGS,
  ...TIME_RANGE_ARGS,
  timezone: GLOBAL_ARGS["timezone"]!,
  "dry-run": { type: "boolean", description: "List the lost chunks and change nothing" },
  ...CLIENT_ARGS,
  ...QUIET_ARGS,
};

export const command = defineBucketTool({
  description: `List the lines that are lost for good, and let queries succeed without them

With a bucket, it reads the chunks of the time range, by default all. It keeps what is readable of a
damaged chunk, and removes the rest. With --addr, it accepts what that server's damaged WAL has lost.

Examples:
  lokits compact accept-loss --store file:///srv/loki --dry-run
  lokits compact accept-loss --store s3://logs --from 2026-03-01 --to 2026-03-02
  lokits compact accept-loss --addr http://127.0.0.1:3100`,
  args,
  run: acceptLoss,
});

async function acceptLoss(flags: Flags, signal: AbortSignal): Promise<number> {
  const hasBucket = ["store", "data-dir", "config.file"].some(flags.wasPassed);
  // LOKI_ADDR does not count, because the server must be chosen on purpose.
  const hasServer = flags.wasPassed("addr");
  if (!hasBucket && !hasServer)
    throw new UsageError(
      "specify --store, --data-dir or --config.file for chunks, or --addr for a WAL",
    );
  const unsupported = ["dry-run", "since", "from", "to"].find(flags.wasPassed);
  if (hasServer && unsupported !== undefined)
    throw new UsageError(
      `--${unsupported} does not apply to --addr: a WAL's loss is accepted whole`,
    );
  if (flags.wasPassed("org-id"))
    throw new UsageError("a loss is accepted for all tenants: omit --org-id");
  const reporter = createReporter(flags, "accept-loss", "chunks");
  if (hasServer) await acceptWalLoss(flags, reporter);
  return hasBucket ? await acceptBucketLoss(flags, reporter, signal) : 0;
}

interface WalLoss {
  readonly from: string;
  readonly through: string;
  /** Empty if any tenant may be affected. */
  readonly tenants: readonly string[];
}

async function acceptWalLoss(flags: Flags, { printRecord }: Reporter): Promise<void> {
  const client = new Client(parseClientOptions(flags));
  const response = await client.send("/ingester/accept_loss", { method: "POST" }).catch((cause) => {
    if (!(cause instanceof ResponseError && cause.status === 404)) throw cause;
    throw new Error(
      `${client.baseUrl} has no WAL: use the address of the ingester that the error names`,
      { cause },
    );
  });
  const { accepted } = (await response.json()) as { accepted: WalLoss[] };
  for (const loss of accepted) {
    const tenants = loss.tenants.length === 0 ? "any tenant" : loss.tenants.join(", ");
    const start = Date.parse(loss.from) > 0 ? `from ${loss.from} ` : "";
    await printRecord(
      { kind: "wal", ...loss },
      `wal      lines of ${tenants} ${start}up to ${loss.through} may be lost`,
    );
  }
  await printRecord(
    { kind: "report", server: client.baseUrl, losses: accepted.length },
    accepted.length === 0
      ? `the WAL of ${client.baseUrl} has lost nothing; for a lost chunk, use --store`
      : `accepted the loss in the WAL of ${client.baseUrl}`,
  );
}

async function acceptBucketLoss(
  flags: Flags,
  { printRecord, progress }: Reporter,
  signal: AbortSignal,
): Promise<number> {
  const { start, end } = parseTimeRangeFlags(flags, runtime.clock.now());
  const window = {
    fromMs: start === undefined ? -Infinity : nsToMs(start),
    throughMs: end === undefined ? Infinity : nsToMs(end),
  };
  const dryRun = flags.isEnabled("dry-run");
  // This only checks that the bucket exists, because a mistyped one would have lost nothing.
  await forEachBucket(flags, async () => 0, { allowsSharedStore: true });
  const options = { ...(await loadPassOptions(flags, NOOP_LOGGER)), signal };
  const totals = {
    read: 0,
    chunks: 0,
    lostLines: 0,
    keptLines: 0,
    pushes: 0,
    damagedIndexFiles: 0,
  };
  const work = async (leased: PassOptions) => {
    await acceptLostChunks({
      ...leased,
      window,
      dryRun,
      signal,
      onChunkRead(bytes) {
        totals.read++;
        progress.add({ bytes, items: 1, totalBytes: 0 });
      },
      onLost(chunk) {
        const record = toRecord(chunk);
        totals.chunks++;
        totals.lostLines += record.lostLines ?? 0;
        totals.keptLines += record.keptLines;
        return printRecord(record, formatChunk(chunk, record));
      },
      onDamagedIndex({ message }) {
        totals.damagedIndexFiles++;
        console.error(`error: ${message}; lokits compact rebuild --replace recreates it`);
      },
    });
    for (const objects of new Set(leased.locations.map((location) => location.objects))) {
      for (const key of await listKeys(objects, DAMAGED_PUSHES_PREFIX)) {
        totals.pushes++;
        await printRecord({ kind: "push", key }, `push     ${key}  all its lines lost`);
        if (!dryRun) await objects.delete(key);
      }
    }
    return true;
  };
  if (!(await (dryRun ? work(options) : runWithLease(options, work)))) return EXIT_LEASE_HELD;
  const { read, chunks, lostLines, pushes } = totals;
  const lost = `${pluralize(lostLines, "line")} in ${pluralize(chunks, "chunk")}${pushes > 0 ? `, and of pushes: ${pushes}` : ""}`;
  const outcome =
    chunks + pushes === 0
      ? "none is lost"
      : `${dryRun ? "would accept" : "accepted"} the loss of ${lost}`;
  await printRecord(
    { kind: "report", dryRun, ...totals },
    `${pluralize(read, "chunk")} checked; ${outcome}`,
  );
  return totals.damagedIndexFiles > 0 ? 1 : 0;
}

function toRecord({ cause, key, tenant, labels, ref, copy }: LostChunk) {
  const keptLines = copy?.entries ?? 0;
  return {
    kind: cause,
    key,
    tenant,
    labels: Object.fromEntries(labels),
    from: new Date(ref.fromMs).toISOString(),
    through: new Date(ref.throughMs).toISOString(),
    // Older indexes do not record the number of lines.
    lostLines: ref.entries === 0 ? undefined : ref.entries - keptLines,
    keptLines,
  };
}

function formatChunk({ labels }: LostChunk, record: ReturnType<typeof toRecord>): string {
  const { kind, key, from, through, lostLines, keptLines } = record;
  const lost =
    lostLines === undefined ? "an unknown number of lines" : pluralize(lostLines, "line");
  return `${kind}  ${key}  ${printLabels(labels)} from ${from} to ${through}: ${lost} lost, ${keptLines} kept`;
}
