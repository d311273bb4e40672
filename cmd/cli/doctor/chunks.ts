/**
 * Checks for `lokits doctor` whether stored data is readable. For each schema period it picks one
 * chunk from the newest index table, then downloads and decodes it.
 */

import { labelValue } from "../../../core/lib/labels/labels.ts";
import { isBolt, periodAt, type SchemaPeriod } from "../../../core/model/schema.ts";
import { literalTenant } from "../../../core/model/tenant.ts";
import { chunkKey } from "../../../core/storage/chunk/keys.ts";
import { checkChunkObject } from "../../../core/storage/repair/check-chunk.ts";
import type { Bucket } from "../../../core/storage/store/bucket.ts";
import type { ChunkLocation } from "../../../core/storage/store/sink.ts";
import { isBoltKey, TENANT_LABEL, tableNamed } from "../../../core/storage/tsdb/table.ts";
import { runtime } from "../../platform/runtime.ts";
import { failure, ok, type Probe, type ProbeResult } from "./probe.ts";

const VERIFY_ADVICE = "run `lokits compact verify` to list what is damaged or missing";
const SCHEMA_ADVICE = "copy schema_config from the installation that wrote the bucket";

export function chunkProbe(bucket: Bucket, period: SchemaPeriod): Probe {
  const day = new Date(period.fromMs).toISOString().slice(0, 10);
  return {
    check: "chunk",
    subject: `period ${day} (${period.store}, ${period.schema})`,
    fix: `check that objects can be read, also through any proxy; then ${VERIFY_ADVICE}`,
    run: async (signal) => {
      for (const table of await bucket.files.tables()) {
        if (tableNamed(bucket.schema ?? [], table)?.period !== period) continue;
        const result = await checkTable(bucket, period, table, signal);
        if (result !== undefined) return [result];
      }
      return [ok("has no chunks to read")];
    },
  };
}

/**
 * Checks one chunk of the table. Returns undefined if the table references no chunk that starts in
 * the period.
 */
async function checkTable(
  bucket: Bucket,
  period: SchemaPeriod,
  table: string,
  signal: AbortSignal,
): Promise<ProbeResult | undefined> {
  // Index files are either directly in the table or in one folder per tenant. One tenant is enough
  // for this check.
  const { folders, keys } = await bucket.files.folder(table);
  const tenantFolder = folders[0] ?? "";
  const tenantKeys =
    tenantFolder === "" ? [] : (await bucket.files.folder(`${table}/${tenantFolder}`)).keys;
  const allKeys = [...keys, ...tenantKeys];
  // Keep the files of the period's index type, BoltDB or TSDB.
  const files = allKeys.filter((key) => isBoltKey(key) === isBolt(period));
  if (files.length === 0 && allKeys.length > 0)
    return failure(`${allKeys[0]} is not a ${period.store} index`, SCHEMA_ADVICE);
  for (const key of files) {
    signal.throwIfAborted();
    const file = await bucket.files.open(key);
    for (const { labels, fingerprint, chunks } of file?.reader.wholeSeries() ?? []) {
      const ref = chunks.findLast(({ fromMs }) => periodAt(bucket.schema ?? [], fromMs) === period);
      const tenant = literalTenant(
        file?.isMultiTenant ? labelValue(labels, TENANT_LABEL) : tenantFolder,
      );
      if (ref !== undefined)
        return await checkChunk(bucket, period, { tenant, fingerprint, ref }, signal);
    }
  }
  return undefined;
}

async function checkChunk(
  { chunks }: Bucket,
  period: SchemaPeriod,
  location: ChunkLocation,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { tenant, fingerprint, ref } = location;
  const key = chunks.formatKey(location);
  const detectedSchema = await chunks.detectSchema(location);
  // No schema is detected if the chunk is missing. An undefined range reads the whole object.
  const bytes = detectedSchema && (await chunks.readRange(location, undefined, signal));
  if (detectedSchema === undefined || bytes === undefined) {
    return failure(
      `the index references ${key}, which is missing`,
      `compare chunk_delimiter and the order of bucketnames with Loki's, and look for a lifecycle rule; then ${VERIFY_ADVICE}`,
    );
  }
  if (chunkKey(detectedSchema, tenant, fingerprint, ref) !== key)
    return failure(
      `chunks are named as in schema ${detectedSchema}, not ${period.schema}`,
      SCHEMA_ADVICE,
    );
  const chunkObject = { object: key, key, name: { tenant, fingerprint, ...ref } };
  // Passing undefined skips the comparison with the size recorded in the index.
  const { findings, lines } = await checkChunkObject(chunkObject, bytes, undefined, runtime.codecs);
  return findings.length === 0
    ? ok(`read ${key}; lines: ${lines}`)
    : failure(`${key} is damaged: ${findings[0]!.what}`, VERIFY_ADVICE);
}
