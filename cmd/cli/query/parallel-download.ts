/**
 * `lokits query --parallel-max-workers`: downloads a long time range from a server by splitting it
 * into parts, which are fetched concurrently into files. A part file gets its final name only when
 * it is complete, so an interrupted run can resume.
 */
import { createReadStream, existsSync, rmSync } from "node:fs";
import { mkdtemp, open, rename, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ArgsDef } from "citty";
import { mapConcurrent } from "../../../core/lib/concurrency/map-concurrent.ts";
import { formatTime } from "../../../core/lib/go/time-layout.ts";
import { STRICT_HEADER } from "../../../core/model/warnings.ts";
import { parseClientOptions } from "../../client/client-flags.ts";
import type { BoundedQuery } from "../../query/server/pagination.ts";
import { requireComplete, type UserQuery } from "../../query/user-query.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { reportOmissions } from "../../terminal/omissions.ts";
import { getWriter, Output } from "../../terminal/output.ts";
import { logToStderr } from "../../terminal/stderr-log.ts";
import { parseDuration } from "../../terminal/time-flags.ts";
import { Printer } from "./print.ts";
import { buildLineOptions, readsBucket } from "./query-flags.ts";

export const PARTS_ARGS: ArgsDef = {
  "parallel-duration": {
    type: "string",
    description: "Time range of each downloaded part",
    default: "1h",
    valueHint: "DURATION",
  },
  "parallel-max-workers": {
    type: "string",
    valueHint: "N",
    description: "Number of concurrent downloads; more than one disables --limit",
    default: "1",
  },
  "part-path-prefix": {
    type: "string",
    description: "Save the parts as files with this prefix",
    valueHint: "PATH",
  },
  "overwrite-completed-parts": { type: "boolean", description: "Download existing parts again" },
  "merge-parts": {
    type: "boolean",
    description: "Print the parts in order and remove their files",
  },
  "keep-parts": { type: "boolean", description: "With --merge-parts: keep the part files" },
};

export interface PartsPlan {
  readonly partDurationNs: bigint;
  readonly workers: number;
  readonly pathPrefix: string | undefined;
  readonly overwriteCompleted: boolean;
  readonly printMerged: boolean;
  readonly keepFiles: boolean;
}

/**
 * Reads and validates the parallel download flags. Returns undefined if the query should not be
 * split.
 */
export function planParts(flags: Flags, userQuery: UserQuery): PartsPlan | undefined {
  const { instantTime, explain, around } = userQuery;
  // Any integer is accepted, because a value below 1 only causes a warning.
  const workers = flags.integer("parallel-max-workers", Number.NEGATIVE_INFINITY) ?? 1;
  if (workers < 1) logToStderr("parallel-max-workers must be greater than 0, defaulting to 1.");
  if (workers <= 1) return undefined;
  if (readsBucket(flags) || flags.isEnabled("stdin") || flags.positionals.length > 1)
    throw new UsageError("--parallel-max-workers applies only to servers, not to buckets or files");
  if (instantTime !== undefined || explain !== undefined || around !== undefined)
    throw new UsageError("--parallel-max-workers cannot be combined with --now, --explain or -C");
  const partDurationNs = parseDuration("parallel-duration", flags.text("parallel-duration")!);
  // Part files are named by whole seconds, so shorter parts would overwrite each other.
  if (partDurationNs < 1_000_000_000n)
    throw new UsageError("--parallel-duration must be at least 1s");
  return {
    partDurationNs,
    workers,
    pathPrefix: flags.text("part-path-prefix"),
    overwriteCompleted: flags.isEnabled("overwrite-completed-parts"),
    printMerged: flags.isEnabled("merge-parts"),
    keepFiles: flags.isEnabled("keep-parts"),
  };
}

interface Part {
  readonly userQuery: BoundedQuery;
  readonly file: string;
}

/**
 * Downloads all parts and returns the exit code. They are printed too, unless --part-path-prefix is
 * given without --merge-parts.
 */
export async function downloadParts(
  flags: Flags,
  userQuery: UserQuery,
  plan: PartsPlan,
): Promise<number> {
  const tempFolder =
    plan.pathPrefix === undefined ? await mkdtemp(join(tmpdir(), "lokits-parts-")) : undefined;
  const pathPrefix = plan.pathPrefix ?? join(tempFolder!, "part");
  // Ctrl-C removes temporary parts. Parts under --part-path-prefix stay, for resuming.
  const onStop = () => {
    if (tempFolder !== undefined) rmSync(tempFolder, { recursive: true, force: true });
    process.exit(130);
  };
  process.once("SIGINT", onStop);
  // The network code is imported lazily, because local file searches also load this module for its
  // flag definitions.
  const { Client } = await import("../../client/client.ts");
  const { fetchLines, withDefaultTimeRange } = await import("../../query/server/server.ts");
  // A saved part counts as downloaded, so an incomplete one must fail instead of being printed.
  const isStrict = flags.isEnabled("strict");
  const server = parseClientOptions(flags);
  const headers = { ...server.headers, [STRICT_HEADER]: `${isStrict}` };
  const client = new Client({ ...server, headers }, "Query failed");
  const quiet = flags.isEnabled("quiet");
  reportOmissions(flags, { hasDefaultRange: true });
  const parts = splitIntoParts(
    { ...withDefaultTimeRange(userQuery), limit: Number.POSITIVE_INFINITY },
    plan,
    pathPrefix,
  );
  const options = {
    ...buildLineOptions(flags),
    batch: userQuery.batch,
    quiet: true,
    table: false,
  };

  async function download({ userQuery, file }: Part): Promise<void> {
    if (existsSync(file) && !plan.overwriteCompleted) {
      const range = [userQuery.start, userQuery.end]
        .map((time) => formatTime(time, LOG_TIME_LAYOUT))
        .join(" - ");
      if (!quiet) logToStderr(`Skip range: ${range}: already downloaded`);
      return;
    }
    await writePart(file, async (output) => {
      const response = await fetchLines(client, userQuery, { quiet });
      await new Printer(output, options).print(isStrict ? requireComplete(response) : response);
    });
  }

  // Print the parts in order, each as soon as it and all earlier parts have been downloaded.
  const completions = parts.map(() => Promise.withResolvers<void>());
  // The loop below stops at the first failure, so mark the other rejections as handled.
  for (const completion of completions) completion.promise.catch(() => {});
  const downloads = mapConcurrent([...parts.entries()], plan.workers, async ([index, part]) => {
    await download(part);
    completions[index]!.resolve();
  }).catch((error) => {
    for (const completion of completions) completion.reject(error);
  });
  try {
    for (const [index, { file }] of parts.entries()) {
      await completions[index]!.promise;
      if (tempFolder === undefined && !plan.printMerged) continue;
      await printFile(file, getWriter(options.mode));
      if (tempFolder !== undefined || !plan.keepFiles) await rm(file);
    }
  } finally {
    await downloads;
    process.off("SIGINT", onStop);
    if (tempFolder !== undefined) await rm(tempFolder, { recursive: true, force: true });
  }
  return 0;
}

const FILE_NAME_TIME_LAYOUT = "20060102T150405";
const LOG_TIME_LAYOUT = "2006-01-02 15:04:05";

/**
 * Splits the range at multiples of the part length from its start, ordered by the query's
 * direction.
 */
function splitIntoParts(
  userQuery: BoundedQuery,
  { partDurationNs }: PartsPlan,
  pathPrefix: string,
): Part[] {
  const parts: Part[] = [];
  for (let start = userQuery.start; start < userQuery.end; start += partDurationNs) {
    const limit = start + partDurationNs;
    const end = limit < userQuery.end ? limit : userQuery.end;
    const file = `${pathPrefix}_${formatTime(start, FILE_NAME_TIME_LAYOUT)}_${formatTime(end, FILE_NAME_TIME_LAYOUT)}.part`;
    parts.push({ userQuery: { ...userQuery, start, end }, file });
  }
  return userQuery.direction === "forward" ? parts : parts.reverse();
}

/** Writes to a temporary file and renames it when complete. Errors name the file. */
async function writePart(file: string, fill: (output: Output) => Promise<void>): Promise<void> {
  const writeError = (error: unknown) => {
    // Strip the system call and path that Node appends, such as `, open 'x.tmp'`.
    const reason = error instanceof Error ? error.message.replace(/, \w+( '.*')?$/, "") : error;
    return new Error(`part ${file} cannot be written: ${reason}`, { cause: error });
  };
  const handle = await open(`${file}.tmp`, "w").catch((error) => {
    throw writeError(error);
  });
  try {
    const write = async (text: string) => {
      await handle.writeFile(text).catch((error) => {
        throw writeError(error);
      });
    };
    await fill(new Output(write));
  } finally {
    await handle.close();
  }
  await rename(`${file}.tmp`, file);
}

async function printFile(file: string, write: (text: string) => Promise<void>): Promise<void> {
  const decoder = new TextDecoder();
  for await (const bytes of createReadStream(file)) {
    await write(decoder.decode(bytes as Uint8Array, { stream: true }));
  }
}
