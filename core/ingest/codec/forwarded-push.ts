/**
 * The form in which a distributor forwards a plain push to a lokits ingester: the bytes that it
 * received, and what it has added to them. The ingester runs the same kernel on those bytes, but takes
 * labels and levels from the distributor, so replicas store equal lines whatever their settings are.
 *
 * Numbers are varints, and strings follow their size.
 *
 *     streams  their number. For each, how many UTF-16 units of the sent labels stay at the start and
 *              at the end, and the text that replaces the rest
 *     levels   the number of names, the names, the number of codes (0 without levels), and the codes
 *     body     1 and the Snappy block that was received, or 0 and the fields of the streams
 */

import { returnBuffer, takeBuffer } from "../../lib/bytes/buffer-pool.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { snappyDecodeBlock } from "../../lib/compress/snappy.ts";
import { readBlockSize } from "../../lib/compress/snappy-size.ts";
import { Corrupt } from "../../model/errors.ts";
import type { PushStream } from "../../model/push.ts";
import {
  encodePlainPush,
  type KernelOptions,
  MAX_PLAIN_BYTES,
  type PlainBatch,
  type PlainPush,
  PlainStream,
} from "./push-kernel.ts";

export interface ForwardedPush {
  readonly request: Uint8Array;
  readonly isCompressed: boolean;
}

/** The typical size of the change to a stream's labels, for presizing the request. */
const CHANGE_BYTES = 48;

/** Below this size, the transport would use Snappy too. */
const MIN_RECOMPRESSED_BYTES = 16 << 10;

/**
 * Returns undefined unless all streams are from one plain push, as it was received. With `recompresses`,
 * a large push is left to the transport's stronger compression.
 */
export function encodeForwarded(
  pushed: readonly PushStream[],
  recompresses = false,
): ForwardedPush | undefined {
  const streams = pushed.filter((stream) => stream instanceof PlainStream);
  const batch = streams[0]?.batch as PlainBatch | undefined;
  if (streams.length < pushed.length || batch?.received === undefined) return undefined;
  const { levels, received } = batch;
  let rows = 0;
  let fieldBytes = 0;
  let isWhole = true;
  for (const stream of streams) {
    if (stream.batch !== batch) return undefined;
    isWhole &&= stream.first === rows;
    rows += stream.end - stream.first;
    fieldBytes += stream.fieldEnd - stream.fieldStart;
  }
  const keepsBlock =
    isWhole && rows === batch.rows && !(recompresses && fieldBytes >= MIN_RECOMPRESSED_BYTES);

  const bodyBytes = keepsBlock ? received.length : fieldBytes;
  const out = new ByteWriter(CHANGE_BYTES * (streams.length + 1) + rows + bodyBytes);
  out.uvarint(streams.length);
  for (const { sentText, labelText } of streams) writeChange(out, sentText, labelText);
  out.uvarint(levels?.names.length ?? 0);
  for (const name of levels?.names ?? []) out.string(name);
  out.uvarint(levels === undefined ? 0 : rows);
  if (levels !== undefined)
    for (const { first, end } of streams) out.slice(levels.codes, first, end);
  out.u8(Number(keepsBlock));
  if (keepsBlock) out.raw(received);
  else {
    const message = MESSAGES.getOrInsertComputed(received, decompress);
    for (const { fieldStart, fieldEnd } of streams) out.slice(message, fieldStart, fieldEnd);
  }
  return { request: out.view(), isCompressed: keepsBlock };
}

/** Most pushes keep their block, so the distributor frees the message and only these need it again. */
const MESSAGES = new WeakMap<Uint8Array, Uint8Array>();

function decompress(block: Uint8Array): Uint8Array {
  return snappyDecodeBlock(block, MAX_PLAIN_BYTES, takeBuffer);
}

/** Most labels are stored as they were sent, or with `service_name` in their middle. */
function writeChange(out: ByteWriter, sent: string, stored: string): void {
  const shorter = Math.min(sent.length, stored.length);
  let start = sent === stored ? shorter : 0;
  let end = 0;
  while (start < shorter && sent.charCodeAt(start) === stored.charCodeAt(start)) start++;
  while (start + end < shorter && sent.at(-1 - end) === stored.at(-1 - end)) end++;
  // Half of a surrogate pair has no UTF-8 encoding.
  if (!stored.slice(start, stored.length - end).isWellFormed()) start = end = 0;
  out.uvarint(start);
  out.uvarint(end);
  out.string(stored.slice(start, stored.length - end));
}

/** A request whose header has been read. */
export interface OpenedPush {
  /** The size of its protobuf message. */
  readonly size: number;
  /** Returns undefined if this process cannot run the kernel on it. */
  encode(readLabels: KernelOptions["readLabels"]): PlainPush | undefined;
}

/** This call and `encode` throw Corrupt. */
export function openForwarded(request: Uint8Array): OpenedPush {
  const cursor = new ByteCursor(request);
  const count = cursor.uvarint();
  const changes = new ByteCursor(request.subarray(cursor.offset));
  for (let left = count; left > 0; left--) {
    cursor.uvarint();
    cursor.uvarint();
    cursor.skip(cursor.uvarint());
  }
  const nameCount = cursor.uvarint();
  if (nameCount > 256) throw new Corrupt(`a forwarded push names ${nameCount} levels`);
  const names = Array.from({ length: nameCount }, () => cursor.string());
  const codes = cursor.take(cursor.uvarint());
  const isCompressed = cursor.u8() === 1;
  const body = cursor.take(cursor.remaining);
  const size = isCompressed ? readBlockSize(body).size : body.length;
  return {
    size: Math.min(size, MAX_PLAIN_BYTES),
    encode(readLabels) {
      if (size > MAX_PLAIN_BYTES) return undefined;
      const message = isCompressed ? decompress(body) : body;
      let left = count;
      const push = encodePlainPush(message, {
        levels: codes.length === 0 ? undefined : { names, codes },
        readLabels(sent) {
          if (left-- === 0) return undefined;
          const start = sent.slice(0, changes.uvarint());
          const end = sent.slice(sent.length - changes.uvarint());
          return readLabels(start + changes.string() + end);
        },
      });
      if (isCompressed) returnBuffer(message);
      return left === 0 ? push : undefined;
    },
  };
}
