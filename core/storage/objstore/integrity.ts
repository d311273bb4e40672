/** What proves that bytes arrived as they were sent: their size, CRC-32C and MD5. */

import { crc32c } from "../../lib/bytes/crc32c.ts";
import { md5 as portableMd5 } from "../../lib/bytes/md5.ts";
import { toBase64, toHex } from "../../lib/bytes/text.ts";
import type { Digests } from "../../ports/digests.ts";
import { DAMAGED, NO_ANSWER, RemoteFailure } from "./failure.ts";
import type { Payload, ReadObject, Written } from "./wire.ts";

/** The metadata in which an object of parts carries the CRC-32C of the whole, in base64. */
export const WHOLE_CRC = "lokits-crc32c";

const MD5_HEX = /^[0-9a-f]{32}$/;

export function crcBase64(bytes: Uint8Array): string {
  const out = new Uint8Array(4);
  new DataView(out.buffer).setUint32(0, crc32c(bytes));
  return toBase64(out);
}

export function partOf(bytes: Uint8Array, md5: Digests["md5"] = portableMd5): Payload {
  return { bytes, md5: toBase64(md5(bytes)), crc32c: crcBase64(bytes) };
}

export interface WantedRange {
  readonly offset: number;
  readonly size: number;
}

/** Doubts known at once: each is settled by the next try of its request. */
const DOUBTS_MAX = 100;

/**
 * Checks answers of one service. Most give the MD5 of an object as its ETag, which nobody promised, and
 * never for what is encrypted with a user's key or was sent in parts. An ETag is taken for proof from the
 * first time that one agrees with the bytes. When one does not, the request is tried again: damage on the way
 * does not come twice alike, so if the same bytes meet such an ETag again, it is no MD5.
 */
export class Integrity {
  #etagsAreMd5 = false;
  readonly #doubts = new Set<string>();
  readonly #md5: Digests["md5"];

  constructor(md5: Digests["md5"] = portableMd5) {
    this.#md5 = md5;
  }

  payload(bytes: Uint8Array): Payload {
    return partOf(bytes, this.#md5);
  }

  /** The bytes asked for, or RemoteFailure. */
  read(found: ReadObject, range?: WantedRange): Uint8Array {
    checkSize(found);
    if (found.range === undefined) {
      this.#checkWhole(found);
      // A server may answer a range with the whole.
      return range === undefined
        ? found.bytes
        : found.bytes.slice(range.offset, range.offset + range.size);
    }
    checkRange(found, range);
    return found.bytes;
  }

  /** Holds an object or part that the service wrote against what was sent. */
  written(part: Payload, written: Written): void {
    const { crc32c } = written;
    if (crc32c !== undefined && crc32c !== part.crc32c) {
      throw damaged(`the service wrote bytes with CRC-32C ${crc32c}, sent were ${part.crc32c}`);
    }
    const sent = hexOfBase64(part.md5);
    if (!this.#agrees(written, sent)) {
      throw damaged(`the service wrote bytes with MD5 ${written.etag}, sent were ${sent}`);
    }
  }

  #checkWhole(found: ReadObject): void {
    const { bytes, crc32c: sentCrc, metadata } = found;
    const wanted = sentCrc ?? metadata[WHOLE_CRC];
    if (wanted !== undefined) {
      const crc = crcBase64(bytes);
      if (crc !== wanted)
        throw damaged(`${bytes.length} bytes have CRC-32C ${crc}, want ${wanted}`);
      return;
    }
    if (!mayBeMd5(found)) return;
    const sum = toHex(this.#md5(bytes));
    if (!this.#agrees(found, sum)) {
      throw damaged(`${bytes.length} bytes have MD5 ${sum}, want ${found.etag}`);
    }
  }

  /** False when an ETag that may be an MD5 is not this one, and nothing speaks for it being another thing. */
  #agrees(written: Written, sum: string): boolean {
    if (!mayBeMd5(written)) return true;
    if (written.etag === sum) {
      this.#etagsAreMd5 = true;
      return true;
    }
    if (!this.#etagsAreMd5) return true;
    if (this.#doubts.delete(sum)) {
      this.#etagsAreMd5 = false;
      return true;
    }
    if (this.#doubts.size >= DOUBTS_MAX) this.#doubts.clear();
    this.#doubts.add(sum);
    return false;
  }
}

function mayBeMd5({ etag, opaqueEtag }: Written): boolean {
  return etag !== undefined && !opaqueEtag && MD5_HEX.test(etag);
}

function checkSize({ bytes, size }: ReadObject): void {
  if (size !== undefined && size !== bytes.length) {
    const text = `got ${bytes.length} of ${size} bytes`;
    throw new RemoteFailure("IncompleteBody", NO_ANSWER, text);
  }
}

function checkRange({ bytes, range: given }: ReadObject, wanted: WantedRange | undefined): void {
  const parts = given?.match(/^bytes (\d+)-(\d+)\/(\d+|\*)$/);
  const first = Number(parts?.[1]);
  const last = Number(parts?.[2]);
  const total = parts?.[3] === "*" ? Number.POSITIVE_INFINITY : Number(parts?.[3]);
  const end = Math.min((wanted?.offset ?? 0) + (wanted?.size ?? 0), total);
  if (wanted?.offset !== first || last + 1 !== end || bytes.length !== end - first) {
    const asked = wanted === undefined ? "all" : `${wanted.size} bytes at ${wanted.offset}`;
    const text = `asked for ${asked}, got ${bytes.length} as "${given}"`;
    throw new RemoteFailure("IncompleteBody", NO_ANSWER, text);
  }
}

function damaged(text: string): RemoteFailure {
  return new RemoteFailure(DAMAGED, NO_ANSWER, text);
}

function hexOfBase64(text: string): string {
  let hex = "";
  for (const char of atob(text)) hex += char.charCodeAt(0).toString(16).padStart(2, "0");
  return hex;
}
