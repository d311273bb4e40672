/**
 * Detects object store uploads and downloads that were truncated or corrupted in transit, by
 * checking their size, CRC-32C and MD5.
 */

import { Buffer } from "node:buffer";
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { md5 } from "../../lib/bytes/digest.ts";
import { type ObjectBytes, readPieces } from "../../ports/object-store.ts";
import type { Payload, ReadObject, WriteResult } from "./driver.ts";
import { CHECKSUM_MISMATCH, NO_RESPONSE, RemoteFailure } from "./failure.ts";

/** The metadata key for the base64 CRC-32C of the whole object. */
export const CRC_METADATA_KEY = "lokits-crc32c";

const MD5_HEX = /^[0-9a-f]{32}$/;

export function crcBase64(bytes: ObjectBytes): string {
  let checksum = 0;
  for (const piece of readPieces(bytes)) checksum = crc32c(piece, 0, piece.length, checksum);
  const out = new Uint8Array(4);
  new DataView(out.buffer).setUint32(0, checksum);
  return out.toBase64();
}

export function createPayload(bytes: Uint8Array): Payload {
  return { bytes, md5: md5(bytes).toBase64(), crc32c: crcBase64(bytes) };
}

export interface RequestedRange {
  readonly offset: number;
  readonly size: number;
}

/** The most mismatches remembered; each is resolved by its request's next attempt. */
const MAX_MISMATCHES = 100;

/**
 * Verifies one service's responses. An ETag is usually the object's MD5, but not always, so ETags
 * are trusted only after one has matched. From then on a mismatch causes a retry. Corruption does
 * not repeat exactly, so a second mismatch on the same bytes means that the ETags are not MD5s
 * after all.
 */
export class IntegrityChecker {
  #etagsAreMd5 = false;
  readonly #mismatches = new Set<string>();

  /** Returns the requested bytes, or throws RemoteFailure. */
  verifyRead(response: ReadObject, range?: RequestedRange): Uint8Array {
    checkSize(response);
    if (response.range === undefined) {
      this.#checkWhole(response);
      // A server may ignore the range and return the whole object.
      return range === undefined
        ? response.bytes
        : response.bytes.slice(range.offset, range.offset + range.size);
    }
    checkRange(response, range);
    return response.bytes;
  }

  /** Compares the service's checksums with those of the payload. */
  verifyWrite(part: Payload, written: WriteResult): void {
    const { crc32c } = written;
    if (crc32c !== undefined && crc32c !== part.crc32c) {
      throw checksumError(
        `the service wrote bytes with CRC-32C ${crc32c}, expected ${part.crc32c}`,
      );
    }
    const sent = Buffer.from(part.md5, "base64").toString("hex");
    if (!this.#acceptEtag(written, sent)) {
      throw checksumError(`the service wrote bytes with MD5 ${written.etag}, expected ${sent}`);
    }
  }

  #checkWhole(response: ReadObject): void {
    const { bytes, crc32c: sentCrc, metadata } = response;
    const expected = sentCrc ?? metadata[CRC_METADATA_KEY];
    if (expected !== undefined) {
      const crc = crcBase64(bytes);
      if (crc !== expected)
        throw checksumError(`${bytes.length} bytes have CRC-32C ${crc}, want ${expected}`);
      return;
    }
    if (!mayBeMd5(response)) return;
    const md5Hex = md5(bytes).toHex();
    if (!this.#acceptEtag(response, md5Hex)) {
      throw checksumError(`${bytes.length} bytes have MD5 ${md5Hex}, want ${response.etag}`);
    }
  }

  /** Returns false only for a mismatch with an ETag that is believed to be an MD5. */
  #acceptEtag(written: WriteResult, md5Hex: string): boolean {
    if (!mayBeMd5(written)) return true;
    if (written.etag === md5Hex) {
      this.#etagsAreMd5 = true;
      return true;
    }
    if (!this.#etagsAreMd5) return true;
    // If these same bytes have mismatched before, the ETags are not MD5s.
    if (this.#mismatches.delete(md5Hex)) {
      this.#etagsAreMd5 = false;
      return true;
    }
    if (this.#mismatches.size >= MAX_MISMATCHES) this.#mismatches.clear();
    this.#mismatches.add(md5Hex);
    return false;
  }
}

function mayBeMd5({ etag, opaqueEtag }: WriteResult): boolean {
  return etag !== undefined && !opaqueEtag && MD5_HEX.test(etag);
}

function checkSize({ bytes, size }: ReadObject): void {
  if (size !== undefined && size !== bytes.length) {
    const text = `got ${bytes.length} of ${size} bytes`;
    throw new RemoteFailure("IncompleteBody", NO_RESPONSE, text);
  }
}

function checkRange(
  { bytes, range: contentRange }: ReadObject,
  expected: RequestedRange | undefined,
): void {
  // A malformed header yields NaN, which fails the comparisons below.
  const parts = contentRange?.match(/^bytes (\d+)-(\d+)\/(\d+|\*)$/);
  const first = Number(parts?.[1]);
  const last = Number(parts?.[2]);
  const total = parts?.[3] === "*" ? Number.POSITIVE_INFINITY : Number(parts?.[3]);
  const end = Math.min((expected?.offset ?? 0) + (expected?.size ?? 0), total);
  if (expected?.offset !== first || last + 1 !== end || bytes.length !== end - first) {
    const requested =
      expected === undefined ? "all" : `${expected.size} bytes at ${expected.offset}`;
    const text = `asked for ${requested}, got ${bytes.length} as "${contentRange}"`;
    throw new RemoteFailure("IncompleteBody", NO_RESPONSE, text);
  }
}

function checksumError(text: string): RemoteFailure {
  return new RemoteFailure(CHECKSUM_MISMATCH, NO_RESPONSE, text);
}
