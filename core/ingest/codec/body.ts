/**
 * Decompresses the HTTP body of a push and picks the decoder for its content type. It handles both
 * Loki's own push API and OTLP/HTTP. Decoding is returned as `Steps`, a generator that the caller
 * runs and may pause at each yield.
 */

import { takeBuffer } from "../../lib/bytes/buffer-pool.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { snappyDecodeBlock } from "../../lib/compress/snappy.ts";
import { readBlockSize } from "../../lib/compress/snappy-size.ts";
import type { Steps } from "../../lib/concurrency/steps.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest, Corrupt, LimitExceeded, TooLarge } from "../../model/errors.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../ports/codecs.ts";
import { decodeJsonInSteps } from "./decode-json.ts";
import { decodeProtoInSteps } from "./decode-proto.ts";
import { decodeOtlpJsonInSteps } from "./otlp-json.ts";
import { decodeOtlpProtoInSteps } from "./otlp-proto.ts";
import type { OtlpStreamsBuilder } from "./otlp-streams.ts";
import type { RawStream } from "./raw-stream.ts";

export interface PushBody {
  /**
   * The decoder takes ownership: it unescapes lines in place, and rows are views of these bytes.
   */
  readonly bytes: Uint8Array;
  readonly contentType: string;
  readonly contentEncoding: string;
  /** Reserves memory for the decompressed body. It throws if the reservation is rejected. */
  readonly hold?: (bytes: number) => void;
  /** Reserves memory for what is made from the body, and waits if it is short. */
  readonly reserveDecoded?: (bytes: number) => Promise<void>;
}

export interface ReceivedBytes {
  readonly message: Uint8Array;
  /** The message as a Snappy block. */
  readonly compressed: Uint8Array;
}

/** A body that is decompressed but not yet decoded. */
interface DecompressedBody<T> {
  readonly size: number;
  readonly steps: Steps<T>;
  /** Set for a protobuf push to Loki's API. */
  readonly protobuf?: ReceivedBytes;
}

/** Loki's own limit on a decompressed push. A larger push gets Loki's error text. */
const MAX_LOKI_SIZE = 2_147_483_647;

/** Snappy encodes at best 64 bytes in three, so a higher claimed ratio means corrupt input. */
const MAX_SNAPPY_RATIO = 22;

/**
 * Decompresses a body sent to Loki's push API, and returns the steps that decode it. This call and
 * the steps throw BadRequest for invalid input, and LimitExceeded (413) above `maxBytes` bytes.
 */
export async function openBody(
  body: PushBody,
  codecs: Codecs,
  maxBytes: number,
): Promise<DecompressedBody<RawStream[]>> {
  const type = parseMediaType(body.contentType);
  const bytes = await decodeContentEncoding(body, codecs, maxBytes);
  if (type === "application/json") return { size: bytes.length, steps: decodeJsonInSteps(bytes) };
  const message = decompressSnappy(bytes, maxBytes, body.hold);
  const protobuf = { message, compressed: bytes };
  return { size: message.length, steps: decodeProtoInSteps(message), protobuf };
}

async function decodeContentEncoding(
  body: PushBody,
  codecs: Codecs,
  maxBytes: number,
): Promise<Uint8Array> {
  const { bytes, contentEncoding } = body;
  switch (contentEncoding) {
    case "":
    case "snappy": // Snappy is part of the protobuf format and is decompressed with it.
      return bytes;
    case "gzip":
    case "deflate":
      if (bytes.length === 0) throw new BadRequest("EOF");
      return await decompressBody(body, codecs, maxBytes);
    default:
      throw new BadRequest(`Content-Encoding ${quote(contentEncoding)} not supported`);
  }
}

const BODY_ENCODINGS: Readonly<Record<string, Encoding>> = {
  gzip: ENCODINGS.gzip,
  deflate: ENCODINGS.flate,
  zstd: ENCODINGS.zstd,
  lz4: ENCODINGS.lz4,
};

/** Decompresses according to Content-Encoding. */
export async function decompressBody(
  { bytes, contentEncoding, hold }: PushBody,
  codecs: Codecs,
  maxBytes: number,
): Promise<Uint8Array> {
  try {
    const decompressed = codecs.decompress(BODY_ENCODINGS[contentEncoding]!, bytes, {
      maxBytes,
    });
    hold?.(decompressed.length);
    return decompressed;
  } catch (error) {
    if (error instanceof TooLarge) throw tooLarge(`over ${maxBytes}`, maxBytes);
    if (!(error instanceof Corrupt)) throw error;
    throw new BadRequest(describeError(contentEncoding, bytes, error), { cause: error });
  }
}

/** The size of a gzip header without its optional fields. */
const GZIP_HEADER_BYTES = 10;

/** Returns Go's error text if the cause is recognized, else the codec's. */
function describeError(encoding: string, bytes: Uint8Array, error: Corrupt): string {
  if (encoding !== "gzip" && encoding !== "deflate") return `${encoding} body: ${error.message}`;
  const isGzip = encoding === "gzip";
  if (isGzip && bytes.length < GZIP_HEADER_BYTES) return "unexpected EOF";
  // A gzip header starts with two magic bytes and the compression method, 8 for deflate.
  if (isGzip && !(bytes[0] === 0x1f && bytes[1] === 0x8b && bytes[2] === 8)) {
    return "gzip: invalid header";
  }
  return isTruncated(error.cause) ? "unexpected EOF" : `${encoding} body: ${error.message}`;
}

/** Recognizes truncated input by zlib's error code or Bun's message. */
function isTruncated(cause: unknown): boolean {
  if (!(cause instanceof Error)) return false;
  const code = "code" in cause ? cause.code : undefined;
  return code === "Z_BUF_ERROR" || /unexpected end of file/.test(cause.message);
}

function tooLarge(size: number | string, maxBytes: number): LimitExceeded {
  return new LimitExceeded(
    "max_decompressed_size",
    `request body too large: ${size} bytes decompressed, limit ${maxBytes} (distributor.max_decompressed_size)`,
    { status: 413 },
  );
}

function decompressSnappy(bytes: Uint8Array, maxBytes: number, hold: PushBody["hold"]): Uint8Array {
  try {
    const { size } = readBlockSize(bytes);
    if (size > MAX_LOKI_SIZE) {
      throw new BadRequest(`received message larger than max (${size} vs ${MAX_LOKI_SIZE})`);
    }
    if (size > bytes.length * MAX_SNAPPY_RATIO)
      throw new Corrupt("the declared size exceeds snappy's maximum compression ratio");
    if (size > maxBytes) throw tooLarge(size, maxBytes);
    hold?.(size);
    return snappyDecodeBlock(bytes, maxBytes, takeBuffer);
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    throw new BadRequest(`snappy: corrupt input${jsonHint(bytes)}`, { cause: error });
  }
}

/**
 * A body without a JSON content type, such as curl's, is decoded as protobuf. Returns a hint if it
 * looks like JSON.
 */
function jsonHint(bytes: Uint8Array): string {
  return /^\s*\{\s*"/.test(fromUtf8(bytes, 0, Math.min(bytes.length, 64)))
    ? ", the body is JSON: it needs the header Content-Type: application/json"
    : "";
}

// The functions below parse the Content-Type header as strictly as Go's `mime` package does.

const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]*/;
/** Matches one `; name=value`, where the value is a token or a quoted string. */
const PARAMETER =
  /^\s*;\s*[!#$%&'*+\-.^_`|~0-9A-Za-z]+=(?:[!#$%&'*+\-.^_`|~0-9A-Za-z]+|"(?:[^"\\]|\\.)*")/;

/** Returns the media type without parameters. Throws BadRequest with Go's error texts. */
export function parseMediaType(header: string): string {
  // Fast path: nearly all clients send one of these exactly.
  if (header === "application/x-protobuf" || header === "application/json") return header;
  const [before = ""] = header.split(";", 1);
  const type = before.trim().toLowerCase();
  validateMediaType(type);
  let rest = header.slice(before.length);
  for (let match = PARAMETER.exec(rest); match !== null; match = PARAMETER.exec(rest)) {
    rest = rest.slice(match[0].length);
  }
  // A trailing semicolon is allowed.
  if (!/^\s*;?\s*$/.test(rest)) throw new BadRequest("mime: invalid media parameter");
  return type;
}

function validateMediaType(type: string): void {
  const first = TOKEN.exec(type)![0];
  if (first === "") throw new BadRequest("mime: no media type");
  const rest = type.slice(first.length);
  if (rest === "") return;
  if (!rest.startsWith("/")) throw new BadRequest("mime: expected slash after first token");
  const subtype = TOKEN.exec(rest.slice(1))![0];
  if (subtype === "") throw new BadRequest("mime: expected token after slash");
  if (rest.length > subtype.length + 1) {
    throw new BadRequest("mime: unexpected content after media subtype");
  }
}

// The functions below handle OTLP/HTTP bodies.

/**
 * Returns the steps that decode the body. Throws BadRequest for invalid input, and LimitExceeded
 * (413) above `maxBytes` bytes.
 */
export async function openOtlpBody(
  body: PushBody,
  builder: OtlpStreamsBuilder,
  codecs: Codecs,
  maxBytes: number,
): Promise<DecompressedBody<void>> {
  const decode = selectOtlpDecoder(body.contentType);
  const bytes = await decodeOtlpContentEncoding(body, codecs, maxBytes);
  return { size: bytes.length, steps: decode(bytes, builder) };
}

function selectOtlpDecoder(
  contentType: string,
): (bytes: Uint8Array, builder: OtlpStreamsBuilder) => Steps {
  const [type = ""] = contentType.split(";", 1);
  switch (type.trim().toLowerCase()) {
    case "application/x-protobuf":
      return decodeOtlpProtoInSteps;
    case "application/json":
      return decodeOtlpJsonInSteps;
    default:
      throw new BadRequest(`content type: ${contentType} is not supported`);
  }
}

async function decodeOtlpContentEncoding(
  body: PushBody,
  codecs: Codecs,
  maxBytes: number,
): Promise<Uint8Array> {
  const { bytes, contentEncoding } = body;
  switch (contentEncoding) {
    case "":
      return bytes;
    case "gzip":
    case "zstd":
    case "lz4":
      if (bytes.length === 0) throw new BadRequest("EOF");
      return await decompressBody(body, codecs, maxBytes);
    default:
      throw new BadRequest(
        `unsupported content encoding ${contentEncoding}: only gzip, lz4 and zstd are supported`,
      );
  }
}
