/**
 * Helpers shared by the `lokits compact` subcommands (verify, rebuild, migrate and so on), which
 * work directly on a bucket of stored logs: common flags, opening the bucket, printing results as
 * text or JSON, and stopping cleanly on Ctrl-C.
 */

import type { ArgsDef, CommandDef } from "citty";
import { type Logger, NOOP_LOGGER } from "../../../core/ports/logger.ts";
import type { Finding } from "../../../core/storage/repair/finding.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import { Buckets } from "../../../core/storage/store/objects/buckets.ts";
import { INTERRUPTED, onStop } from "../../platform/stop-signals.ts";
import { isInsideBucket } from "../../stores/nested-buckets.ts";
import { openBucket, openNamedBuckets, resolveStores } from "../../stores/open-buckets.ts";
import type { ServerFlags } from "../../stores/store-config.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { print, REPORT_OUTPUT_ARG } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { defineFlagCommand, type FlagCommand } from "../define-command.ts";

export const DATA_DIR_ARGS: ArgsDef = {
  "data-dir": {
    type: "string",
    description: "The server's data directory, as for serve",
    valueHint: "DIR",
  },
};

export const BUCKET_ARGS: ArgsDef = {
  store: { type: "string", description: "The bucket", valueHint: "BUCKET" },
  ...DATA_DIR_ARGS,
  "config.file": {
    type: "string",
    description: "Loki's configuration, instead of --store or for its schema",
    valueHint: "FILE",
  },
  output: REPORT_OUTPUT_ARG,
};

export const QUIET_ARGS: ArgsDef = {
  quiet: { type: "boolean", alias: "q", description: "No progress on stderr" },
};

export const RESUME_ARGS: ArgsDef = {
  resume: {
    type: "string",
    description: "Save progress in this file and resume from it",
    valueHint: "FILE",
  },
};

/** Reads the flags that say where the logs are. */
export function readLocation(flags: Flags): ServerFlags & { readonly store: string | undefined } {
  return {
    store: flags.text("store"),
    config: flags.text("config.file"),
    dataDir: flags.text("data-dir"),
  };
}

/** Defines a subcommand that Ctrl-C stops through its signal. */
export function defineBucketTool({
  run,
  ...command
}: FlagCommand<(flags: Flags, signal: AbortSignal) => Promise<number>>): CommandDef {
  return defineFlagCommand({
    ...command,
    run: (flags) => runInterruptible((signal) => run(flags, signal)),
  });
}

export interface Reporter {
  readonly progress: Progress;
  /** Clears the progress line, and immediately prints a record as text or JSON. */
  printRecord(value: object, text: string): Promise<void>;
  printFinding(finding: Finding): Promise<void>;
}

/** `title` and `unit` are those of the progress line. */
export function createReporter(flags: Flags, title: string, unit: string): Reporter {
  const json = flags.text("output") === "jsonl";
  const progress = new Progress(title, { quiet: flags.isEnabled("quiet"), unit });
  const printRecord: Reporter["printRecord"] = (value, text) => {
    progress.done();
    return print([json ? JSON.stringify(value) : text]);
  };
  const printFinding = (finding: Finding) =>
    printRecord(finding, `${finding.kind}  ${finding.key}  ${finding.what}`);
  return { progress, printRecord, printFinding };
}

/**
 * Throws if a tenant is not in the index, because a typo would otherwise succeed without doing
 * anything.
 */
export async function assertTenantsExist(
  buckets: readonly Bucket[],
  tenants: readonly string[],
): Promise<void> {
  if (tenants.length === 0) return;
  const existingTenants = await new Buckets(buckets).tenants();
  const missing = tenants.filter((tenant) => !existingTenants.includes(tenant));
  if (missing.length === 0) return;
  const examples =
    existingTenants.slice(0, 5).join(", ") + (existingTenants.length > 5 ? ", …" : "");
  throw new Error(`--tenant: the bucket has no ${missing.join(", ")}, its tenants are ${examples}`);
}

/** Throws if the target of a copy is inside its source, where it would duplicate every line. */
export async function assertTargetOutsideSource(flags: Flags, address: string): Promise<void> {
  const [target] = (await resolveStores({ store: address, config: undefined })).stores;
  for (const source of (await resolveStores(readLocation(flags))).stores) {
    if (!(await isInsideBucket(target!, source))) continue;
    throw new UsageError(
      `--to ${target!.name} is the bucket ${source.name} itself, or is inside it`,
    );
  }
}

export async function openBucketFromFlags(flags: Flags, logger: Logger): Promise<Bucket> {
  return await openBucket({ ...readLocation(flags), logger, mustExist: true });
}

/**
 * Runs `work` on each configured bucket in turn and returns the highest exit code. Throws
 * UsageError if several schema periods keep their indexes in different folders of the same store,
 * unless that is allowed.
 */
export async function forEachBucket(
  flags: Flags,
  work: (bucket: Bucket, all: readonly Bucket[]) => Promise<number>,
  {
    tenants = [],
    allowsSharedStore = false,
  }: { tenants?: readonly string[]; allowsSharedStore?: boolean } = {},
): Promise<number> {
  const namedBuckets = await openNamedBuckets({
    ...readLocation(flags),
    logger: NOOP_LOGGER,
    mustExist: true,
  });
  const all = namedBuckets.map(({ bucket }) => bucket);
  await assertTenantsExist(all, tenants);
  if (all.length === 1) return await work(all[0]!, all);
  const names = namedBuckets.map(({ name }) => name).join(", ");
  if (
    !allowsSharedStore &&
    new Set(namedBuckets.map(({ bucket }) => bucket.objects)).size < namedBuckets.length
  )
    throw new UsageError(`the configuration has indexes of one store in several folders: ${names}`);
  if (flags.text("resume") !== undefined)
    throw new UsageError(`--resume supports one store, not ${names}: select one with --store`);
  let highestExitCode = 0;
  for (const { name, bucket } of namedBuckets) {
    const isJson = flags.text("output") === "jsonl";
    await print([isJson ? JSON.stringify({ kind: "store", name }) : `store ${name}`]);
    highestExitCode = Math.max(highestExitCode, await work(bucket, all));
    if (highestExitCode === INTERRUPTED) break;
  }
  return highestExitCode;
}

/** How long a graceful stop may take before the process exits anyway, in case the store hangs. */
const STOP_TIMEOUT_MS = 5_000;

/**
 * Runs `work` with a signal that Ctrl-C or SIGTERM aborts, so that it can stop at a resumable
 * point.
 */
export async function runInterruptible(
  work: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const controller = new AbortController();
  const removeHandlers = onStop(["SIGINT", "SIGTERM"], () => {
    controller.abort();
    setTimeout(() => {
      console.error("lokits compact: interrupted while waiting for the store");
      process.exit(INTERRUPTED);
    }, STOP_TIMEOUT_MS).unref();
  });
  try {
    return await work(controller.signal);
  } catch (error) {
    if (!controller.signal.aborted) throw error;
    console.error("lokits compact: interrupted");
    return INTERRUPTED;
  } finally {
    removeHandlers();
  }
}

export function formatHex64(value: bigint): string {
  return value.toString(16).padStart(16, "0");
}

export function formatHex32(value: number): string {
  return (value >>> 0).toString(16).padStart(8, "0");
}

/** Formats a size with decimal units, such as `1.5 MB`. */
export function formatByteCount(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  let unit = 0;
  let value = bytes;
  while (value >= 1000 && unit < units.length - 1) {
    value /= 1000;
    unit++;
  }
  return unit === 0 ? `${value} B` : `${value.toFixed(1)} ${units[unit]}`;
}
