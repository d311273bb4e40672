/** What `compact verify`, `rebuild`, `migrate` … share: flags, opening the bucket, reports, stopping by Ctrl-C. */
import type { ArgsDef } from "citty";
import { toHex } from "../../core/bytes/text.ts";
import { type Journal, SILENT } from "../../core/ports/journal.ts";
import type { Bucket } from "../../core/store/bucket.ts";
import { Buckets } from "../../core/store/objects/buckets.ts";
import { type Flags, type FlagsOptions, parseFlags, UsageError } from "../common/flags.ts";
import { Output, print } from "../common/output.ts";
import type { Progress } from "../common/progress.ts";
import { INTERRUPTED, onStop } from "../common/stop-signals.ts";
import { openBucket, openNamedBuckets } from "../wire/storage/bucket.ts";

export const REPORT_ARGS: ArgsDef = {
  output: {
    type: "enum",
    alias: "o",
    options: ["default", "jsonl"],
    default: "default",
    description: "Output format",
  },
};

export const BUCKET_ARGS: ArgsDef = {
  store: { type: "string", description: "The bucket", valueHint: "BUCKET" },
  "config.file": {
    type: "string",
    description: "Loki's configuration, instead of --store or for its schema",
    valueHint: "FILE",
  },
  ...REPORT_ARGS,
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

/** The arguments of a tool: what comes after the word that chose it. */
export function toolArgs(rawArgs: readonly string[]): string[] {
  return rawArgs.slice(1);
}

/** The flags of a tool that takes no words: one too many may be a mistyped option, or another tool's name. */
export function toolFlags(rawArgs: readonly string[], options: FlagsOptions): Flags {
  const flags = parseFlags(rawArgs, options);
  const [word] = flags.positionals;
  if (word !== undefined) throw new UsageError(`"${word}" is one word too many`);
  return flags;
}

/** Writes a tool's findings as text or JSON lines, each at once, past the progress. */
export function reportWriter(
  flags: Flags,
  progress: Progress,
): (value: object, text: string) => Promise<void> {
  const json = flags.text("output") === "jsonl";
  const output = new Output();
  return async (value, text) => {
    progress.done();
    await output.line(json ? JSON.stringify(value) : text);
    await output.flush();
  };
}

/** Throws when the index has a tenant not: a mistyped one would be a job well done on nothing. */
export async function assertTenants(
  buckets: readonly Bucket[],
  tenants: readonly string[],
): Promise<void> {
  if (tenants.length === 0) return;
  const known = await new Buckets(buckets).tenants();
  const missing = tenants.filter((tenant) => !known.includes(tenant));
  if (missing.length === 0) return;
  const some = known.slice(0, 5).join(", ") + (known.length > 5 ? ", …" : "");
  throw new Error(`--tenant: the bucket has no ${missing.join(", ")}, its tenants are ${some}`);
}

export async function bucketOf(flags: Flags, journal: Journal): Promise<Bucket> {
  const [store, config] = [flags.text("store"), flags.text("config.file")];
  if (store === undefined && config === undefined)
    throw new UsageError("--store or --config.file is wanted");
  return await openBucket({ store, config, journal, mustExist: true });
}

/**
 * Work on every store of a schema, one after the other; the worst exit code counts. Stores that are one,
 * with the index in different folders, are told apart by nothing but a configuration for each.
 */
export async function eachBucket(
  flags: Flags,
  work: (bucket: Bucket) => Promise<number>,
  { tenants = [] }: { tenants?: readonly string[] } = {},
): Promise<number> {
  const place = { store: flags.text("store"), config: flags.text("config.file") };
  const named = await openNamedBuckets({ ...place, journal: SILENT, mustExist: true });
  await assertTenants(
    named.map(({ bucket }) => bucket),
    tenants,
  );
  if (named.length === 1) return await work(named[0]!.bucket);
  const names = named.map(({ name }) => name).join(", ");
  if (new Set(named.map(({ bucket }) => bucket.objects)).size < named.length)
    throw new UsageError(`the configuration has indexes of one store in several folders: ${names}`);
  if (flags.text("resume") !== undefined)
    throw new UsageError(`--resume is about one store, not ${names}: say which with --store`);
  let worst = 0;
  for (const { name, bucket } of named) {
    const isJson = flags.text("output") === "jsonl";
    await print([isJson ? JSON.stringify({ kind: "store", name }) : `store ${name}`]);
    worst = Math.max(worst, await work(bucket));
    if (worst === INTERRUPTED) break;
  }
  return worst;
}

/** How long work may take to end in order; a store that hangs does not hold us up for longer. */
const END_MS_MAX = 5_000;

/** Work with a signal that Ctrl-C or SIGTERM sets, so that it ends where it can be taken up again. */
export async function untilInterrupted(
  work: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const controller = new AbortController();
  const free = onStop(["SIGINT", "SIGTERM"], () => {
    controller.abort();
    setTimeout(() => {
      console.error("lokits compact: interrupted, while the store did not answer");
      process.exit(INTERRUPTED);
    }, END_MS_MAX).unref();
  });
  try {
    return await work(controller.signal);
  } catch (error) {
    if (!controller.signal.aborted) throw error;
    console.error("lokits compact: interrupted");
    return INTERRUPTED;
  } finally {
    free();
  }
}

export function hex64(value: bigint): string {
  return value.toString(16).padStart(16, "0");
}

export function hex32(value: number): string {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value);
  return toHex(bytes);
}

/** `1.5 MB` */
export function bytesText(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  let at = 0;
  let value = bytes;
  while (value >= 1000 && at < units.length - 1) {
    value /= 1000;
    at++;
  }
  return at === 0 ? `${value} B` : `${value.toFixed(1)} ${units[at]}`;
}
