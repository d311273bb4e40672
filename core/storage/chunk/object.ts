/**
 * The stored chunk object: a chunk wrapped with its tenant, labels and time range. See FORMAT.md.
 */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyFrame, snappyUnframe } from "../../lib/compress/snappy-frame.ts";
import { quoteChunkJson } from "../../lib/go/json-text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { Corrupt } from "../../model/errors.ts";
import { type Label, type Labels, METRIC_NAME } from "../../model/labels.ts";
import { MAGIC } from "./layout.ts";

export interface ChunkObject {
  readonly tenant: string;
  readonly fingerprint: bigint;
  /** First entry, Unix milliseconds, rounded down. */
  readonly fromMs: number;
  /** Last entry, Unix milliseconds, rounded up. */
  readonly throughMs: number;
  /** The stream's labels, without `__name__`. */
  readonly labels: Labels;
  readonly chunk: Uint8Array;
}

export interface DecodedObject extends ChunkObject {
  /** CRC-32C of the whole object. */
  readonly checksum: number;
}

/** The value of the `__name__` label in every stored object. */
const METRIC_NAME_VALUE = "logs";

/** Loki's value of the `encoding` metadata field for log chunks. */
const LOG_CHUNK_ENCODING = 129;
/** A legacy encoding number for the same format. */
const LEGACY_LOG_CHUNK_ENCODING = 128;

const UINT32_SIZE = 4;
/** The decompression limit for the metadata, which normally holds at most a few dozen labels. */
const MAX_METADATA_SIZE = 1 << 20;

/** Encodes an object. The checksum in its key is the CRC-32C of the returned bytes. */
export function encodeObject(object: ChunkObject): Uint8Array {
  const metadata = snappyFrame(utf8(`${formatMetadataJson(object)}\n`));
  const out = new ByteWriter(2 * UINT32_SIZE + metadata.length + object.chunk.length);
  out.u32(UINT32_SIZE + metadata.length);
  out.raw(metadata);
  out.u32(object.chunk.length);
  out.raw(object.chunk);
  return out.view();
}

/**
 * Decodes an object; the chunk is a view into it. Throws Corrupt on damage or a checksum mismatch.
 */
export function decodeObject(
  bytes: Uint8Array,
  options: { checksum?: number } = {},
): DecodedObject {
  const checksum = crc32c(bytes);
  if (options.checksum !== undefined && options.checksum !== checksum) {
    throw new Corrupt(`object checksum is ${checksum}, not ${options.checksum}`);
  }
  return { ...openObject(bytes), checksum };
}

/**
 * Like `decodeObject`, without the whole-object checksum. Blocks, the block table and the metadata
 * have their own checksums, so a corrupt block loses only that block.
 */
export function openObject(bytes: Uint8Array): ChunkObject {
  const [metadata, chunk] = splitObject(bytes);
  const text = fromUtf8(snappyUnframe(metadata, MAX_METADATA_SIZE));
  return { ...parseMetadata(text), chunk };
}

/** A view of the chunk, for a caller that does not need the metadata parsed. */
export function chunkInObject(bytes: Uint8Array): Uint8Array {
  return splitObject(bytes)[1];
}

/**
 * Locates the chunk, given only the first bytes of its object. Like `splitObject`, it tries both
 * meanings of the metadata length. Returns undefined if `objectPrefix` is too short, and throws Corrupt if
 * neither leads to a chunk.
 */
export function locateChunk(
  objectPrefix: Uint8Array,
): { offset: number; size: number } | undefined {
  const size = new ByteCursor(objectPrefix).u32();
  for (const end of [size, size + UINT32_SIZE]) {
    if (end + 2 * UINT32_SIZE > objectPrefix.length) return undefined;
    const cursor = new ByteCursor(objectPrefix, end);
    const chunkSize = cursor.u32();
    if (cursor.u32() === MAGIC) return { offset: end + UINT32_SIZE, size: chunkSize };
  }
  throw new Corrupt("the object has no chunk at the declared offset");
}

/**
 * Splits an object into metadata and chunk. The metadata length normally includes its own four
 * bytes, but old writers excluded them, so both are tried.
 */
function splitObject(bytes: Uint8Array): [metadata: Uint8Array, chunk: Uint8Array] {
  const size = new ByteCursor(bytes).u32();
  for (const end of [size, size + UINT32_SIZE]) {
    const start = end + UINT32_SIZE;
    if (end < UINT32_SIZE || start > bytes.length) continue;
    if (new ByteCursor(bytes, end).u32() === bytes.length - start) {
      return [bytes.subarray(UINT32_SIZE, end), bytes.subarray(start)];
    }
  }
  throw new Corrupt(`object of ${bytes.length} bytes does not end with its chunk`);
}

function formatMetadataJson({
  tenant,
  fingerprint,
  fromMs,
  throughMs,
  labels,
}: ChunkObject): string {
  const metric = createLabels([...labels, [METRIC_NAME, METRIC_NAME_VALUE]])
    .map(([name, value]) => `${quoteChunkJson(name)}:${quoteChunkJson(value)}`)
    .join(",");
  return `{"fingerprint":${fingerprint},"userID":${quoteChunkJson(tenant)},"from":${formatSeconds(fromMs)},"through":${formatSeconds(throughMs)},"metric":{${metric}},"encoding":${LOG_CHUNK_ENCODING}}`;
}

/** Formats milliseconds as seconds: 1500 becomes "1.500", and 2000 becomes "2". */
function formatSeconds(ms: number): string {
  const magnitude = Math.abs(ms);
  const fraction = magnitude % 1000;
  const whole = `${ms < 0 ? "-" : ""}${Math.floor(magnitude / 1000)}`;
  return fraction === 0 ? whole : `${whole}.${String(fraction).padStart(3, "0")}`;
}

function parseMetadata(text: string): Omit<ChunkObject, "chunk"> {
  const json = parseJson(text);
  const { userID, from, through, metric, encoding } = json;
  if (encoding !== LOG_CHUNK_ENCODING && encoding !== LEGACY_LOG_CHUNK_ENCODING) {
    throw new Corrupt(`object encoding is ${encoding}`);
  }
  if (typeof userID !== "string") throw new Corrupt(`object userID is ${userID}`);
  if (typeof metric !== "object" || metric === null)
    throw new Corrupt(`object metric is ${metric}`);
  return {
    tenant: userID,
    fingerprint: parseFingerprint(text),
    fromMs: toMilliformatSeconds(from),
    throughMs: toMilliformatSeconds(through),
    labels: createLabels(Object.entries(metric).filter(isStreamLabel)),
  };
}

function parseJson(text: string): Record<string, unknown> {
  try {
    const json: unknown = JSON.parse(text);
    if (typeof json === "object" && json !== null) return json as Record<string, unknown>;
  } catch (error) {
    throw new Corrupt(`object metadata is not JSON: ${text.slice(0, 100)}`, { cause: error });
  }
  throw new Corrupt(`object metadata is not a JSON object: ${text.slice(0, 100)}`);
}

/** Reads the digits directly, because JSON.parse keeps only 53 of the 64 bits. */
function parseFingerprint(text: string): bigint {
  // A label named "fingerprint" cannot match: its value is quoted, and quotes inside strings are
  // escaped.
  const digits = /[{,]\s*"fingerprint"\s*:\s*(\d{1,20})\s*[,}]/.exec(text)?.[1];
  if (digits === undefined || BigInt(digits) >= 2n ** 64n) {
    throw new Corrupt(`object fingerprint is ${digits}`);
  }
  return BigInt(digits);
}

function toMilliformatSeconds(seconds: unknown): number {
  if (typeof seconds !== "number") throw new Corrupt(`object time is ${seconds}`);
  return Math.round(seconds * 1000);
}

function isStreamLabel(pair: [string, unknown]): pair is [string, string] & Label {
  if (typeof pair[1] !== "string") throw new Corrupt(`label ${pair[0]} is ${pair[1]}`);
  return pair[0] !== METRIC_NAME;
}
