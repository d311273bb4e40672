/**
 * `lokits compact inspect`: prints the structure and contents of chunks and index files, read from
 * a bucket or from local files.
 */

import { readFile } from "node:fs/promises";
import type { ArgsDef } from "citty";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { candidateNames } from "../../../core/storage/repair/chunk-name.ts";
import { inspectChunk } from "../../../core/storage/repair/inspect-chunk.ts";
import { inspectIndex } from "../../../core/storage/repair/inspect-index.ts";
import { runtime } from "../../platform/runtime.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { Output, print } from "../../terminal/output.ts";
import { defineFlagCommand } from "../define-command.ts";
import { BUCKET_ARGS, openBucketFromFlags, readLocation } from "./bucket-tools.ts";
import {
  chunkToJson,
  formatBlockLines,
  formatChunk,
  formatIndex,
  formatSeries,
  indexToJson,
} from "./inspect-format.ts";

const args: ArgsDef = {
  keys: {
    type: "positional",
    description: "Keys of objects; paths of files when there is no --store",
    required: false,
  },
  key: { type: "string", description: "A key, may be repeated", valueHint: "KEY" },
  ...BUCKET_ARGS,
  lines: { type: "boolean", description: "Print the lines of chunks too" },
  series: { type: "boolean", description: "List the series of index files too" },
};

export const command = defineFlagCommand({
  description: `Show chunks and index files: blocks, sizes, encodings, times, labels, checksums

Examples:
  lokits compact inspect --store file:///srv/loki index/index_19658/fake/1795418191-compactor-….tsdb.gz
  lokits compact inspect --store s3://logs fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:bfe03d54 --lines
  lokits compact inspect /tmp/copied.tsdb.gz --series`,
  args,
  run: inspect,
});

async function inspect(flags: Flags): Promise<number> {
  const keys = [...flags.list("key"), ...flags.positionals];
  if (keys.length === 0) throw new UsageError("a key or a file is required");
  const read = await createReader(flags);
  let failed = false;
  for (const key of keys) {
    const bytes = await read(key);
    if (bytes === undefined) {
      console.error(`lokits compact inspect: ${key}: no such object`);
      failed = true;
    } else if (await (isIndex(key, bytes) ? printIndex : printChunk)(key, bytes, flags)) {
      failed = true;
    }
  }
  return failed ? 1 : 0;
}

type ReadObject = (key: string) => Promise<Uint8Array | undefined>;

async function createReader(flags: Flags): Promise<ReadObject> {
  if (Object.values(readLocation(flags)).every((value) => value === undefined)) {
    return async (path) => new Uint8Array(await readFile(path));
  }
  const { objects } = await openBucketFromFlags(flags, NOOP_LOGGER);
  return async (key) => {
    // A chunk's object name depends on the schema and the kind of store, so try each form.
    for (const name of [key, ...candidateNames(key)]) {
      const bytes = await objects.get(name);
      if (bytes !== undefined) return bytes;
    }
    return undefined;
  };
}

/** Prints the report on a chunk, and returns whether it is damaged. */
async function printChunk(name: string, bytes: Uint8Array, flags: Flags): Promise<boolean> {
  const isJson = flags.text("output") === "jsonl";
  const report = await inspectChunk(name, bytes, runtime.codecs);
  await print(isJson ? [JSON.stringify(chunkToJson(report))] : formatChunk(report));
  // Decode a second time, so that the lines follow the report without being buffered.
  if (flags.isEnabled("lines"))
    await inspectChunk(name, bytes, runtime.codecs, (block) =>
      print(formatBlockLines(block, isJson)),
    );
  return report.problems.length > 0;
}

/** Prints the report on an index file, and returns whether it is damaged. */
async function printIndex(name: string, bytes: Uint8Array, flags: Flags): Promise<boolean> {
  const isJson = flags.text("output") === "jsonl";
  const report = await inspectIndex(name, bytes, runtime.codecs);
  await print(isJson ? [JSON.stringify(indexToJson(report))] : formatIndex(report));
  if (flags.isEnabled("series")) {
    const output = new Output();
    await inspectIndex(name, bytes, runtime.codecs, async (series) => {
      for (const line of formatSeries(series, isJson)) await output.line(line);
    });
    await output.flush();
  }
  return report.problems.length > 0;
}

const GZIP_MAGIC = [0x1f, 0x8b];
const INDEX_MAGIC = [0xba, 0xaa, 0xd7, 0x00];

/**
 * Detects an index file by name or magic bytes. A chunk cannot match, since it begins with a length
 * below 2^24.
 */
function isIndex(name: string, bytes: Uint8Array): boolean {
  const startsWith = (magic: readonly number[]) =>
    magic.every((byte, index) => bytes[index] === byte);
  return /\.tsdb(\.gz)?$/.test(name) || startsWith(GZIP_MAGIC) || startsWith(INDEX_MAGIC);
}
