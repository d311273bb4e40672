/**
 * The keys and encoding of delete requests in a bucket. A request is split by time into parts, and
 * each part gets a receipt that counts what it removed. Objects are written whole, so concurrent
 * writers and crashes leave no partial state. Under `<prefix><tenant>/<id>/`:
 *
 * - `request.json`: the query, its author if known, and the time range of each part.
 * - `rewritten-<part>.json`: the receipt of a part whose old chunks still await deletion.
 * - `done-<part>.json`: the receipt of a processed part.
 * - `cancelled.json`: cancels all unprocessed parts.
 *
 * Each has an `at` field: its write time in Unix nanoseconds, as a decimal string.
 */
import {
  decodeVersionedJson,
  encodeVersionedJson,
  readIntegerField,
} from "../../lib/bytes/versioned-json.ts";
import type { DeleteReceipt, DeleteRequest } from "../../model/delete-request.ts";
import { Corrupt } from "../../model/errors.ts";
import { storedTenant, type Tenant } from "../../model/tenant.ts";

/** Loki ignores this prefix. */
export const DELETES_PREFIX = "lokits/deletes/";

export type ObjectName =
  | { readonly kind: "request" }
  | { readonly kind: "cancelled" }
  | { readonly kind: "rewritten" | "done"; readonly part: number };

export interface RequestKey {
  readonly tenant: Tenant;
  readonly id: string;
  readonly name: ObjectName;
}

export function formatRequestKey({ tenant, id, name }: RequestKey): string {
  const file = "part" in name ? `${name.kind}-${name.part}` : name.kind;
  return `${DELETES_PREFIX}${tenant}/${id}/${file}.json`;
}

/** Returns undefined if the key is not that of a request object. */
export function parseRequestKey(key: string): RequestKey | undefined {
  const pathSegments = key.slice(DELETES_PREFIX.length).split("/");
  const file = /^(request|cancelled|(rewritten|done)-(\d{1,9}))\.json$/.exec(pathSegments[2] ?? "");
  if (pathSegments.length !== 3 || file === null) return undefined;
  const name: ObjectName =
    file[2] === undefined
      ? { kind: file[1] as "request" | "cancelled" }
      : { kind: file[2] as "rewritten" | "done", part: Number(file[3]) };
  const tenant = storedTenant(pathSegments[0]!);
  return tenant && { tenant, id: pathSegments[1]!, name };
}

export interface StoredRequest {
  readonly writtenNs: bigint;
  readonly parts: readonly DeleteRequest[];
}

export interface StoredReceipt {
  readonly writtenNs: bigint;
  readonly receipt: DeleteReceipt;
}

export function encodeRequest(parts: readonly DeleteRequest[], writtenNs: bigint): Uint8Array {
  const { query, createdMs, author } = parts[0]!;
  const bounds = parts.map(({ part, startMs, endMs }) => [part, startMs, endMs]);
  return encodeVersionedJson({
    at: `${writtenNs}`,
    query,
    createdMs,
    ...(author && { author }),
    parts: bounds,
  });
}

/** Throws Corrupt. */
export function decodeRequest({ tenant, id }: RequestKey, bytes: Uint8Array): StoredRequest {
  const { at, query, createdMs, author, parts } = decodeVersionedJson(bytes);
  if (typeof query !== "string" || !isInteger(createdMs) || !Array.isArray(parts)) {
    throw new Corrupt("no delete request: query, createdMs or parts is missing");
  }
  return {
    writtenNs: parseTimestamp(at),
    parts: (parts as unknown[]).map((bounds): DeleteRequest => {
      if (!Array.isArray(bounds) || bounds.length !== 3 || !bounds.every(isInteger)) {
        throw new Corrupt(`a part of a delete request is ${JSON.stringify(bounds)}`);
      }
      const [part, startMs, endMs] = bounds as [number, number, number];
      const request = { tenant, id, part, query, startMs, endMs, createdMs };
      return { ...request, status: "received", ...(typeof author === "string" && { author }) };
    }),
  };
}

export function encodeReceipt(receipt: DeleteReceipt, writtenNs: bigint): Uint8Array {
  return encodeVersionedJson({ at: `${writtenNs}`, ...receipt });
}

/** Throws Corrupt. */
export function decodeReceipt(bytes: Uint8Array): StoredReceipt {
  const fields = decodeVersionedJson(bytes);
  const number = (name: keyof DeleteReceipt) => readIntegerField(fields, name);
  const receipt = {
    processedMs: number("processedMs"),
    linesMatched: number("linesMatched"),
    linesRemoved: number("linesRemoved"),
    chunksRemoved: number("chunksRemoved"),
    chunksRewritten: number("chunksRewritten"),
  };
  return { writtenNs: parseTimestamp(fields["at"]), receipt };
}

export function encodeTimestamp(writtenNs: bigint): Uint8Array {
  return encodeVersionedJson({ at: `${writtenNs}` });
}

/** Throws Corrupt. */
export function decodeTimestamp(bytes: Uint8Array): bigint {
  return parseTimestamp(decodeVersionedJson(bytes)["at"]);
}

function parseTimestamp(value: unknown): bigint {
  if (typeof value === "string" && /^\d{1,19}$/.test(value)) return BigInt(value);
  throw new Corrupt(`at is ${JSON.stringify(value)}, want decimal nanoseconds`);
}

function isInteger(value: unknown): value is number {
  return Number.isSafeInteger(value);
}
