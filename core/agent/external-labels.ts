/**
 * Adds a client's external labels to every stream of a push request. The stream's own labels take
 * precedence.
 */
import { ProtoReader, ProtoWriter } from "../lib/bytes/proto.ts";
import { snappyDecodeBlock, snappyEncodeBlock } from "../lib/compress/snappy.ts";
import { byName, printLabels } from "../lib/labels/labels.ts";
import { parseLabels } from "../lib/labels/parse-labels.ts";
import type { Labels } from "../model/labels.ts";

/**
 * The agent built the request itself, so this limit only has to exceed a batch or a very long line.
 */
const MAX_REQUEST_BYTES = 1 << 30;

/**
 * Takes and returns a snappy-compressed `logproto.PushRequest`. Field 1 of the request is a stream,
 * and field 1 of a stream is its labels.
 */
export function withExternalLabels(body: Uint8Array, external: Labels): Uint8Array {
  const request = new ProtoReader(snappyDecodeBlock(body, MAX_REQUEST_BYTES));
  const out = new ProtoWriter();
  while (request.next()) {
    const stream = request.message();
    const written = new ProtoWriter();
    while (stream.next()) {
      if (stream.number === 1) written.string(1, mergeLabels(stream.string(), external));
      else written.bytes(stream.number, stream.bytes());
    }
    out.message(1, written);
  }
  return snappyEncodeBlock(out.take());
}

function mergeLabels(text: string, external: Labels): string {
  const streamLabels = parseLabels(text);
  const names = new Set(streamLabels.map(([name]) => name));
  return printLabels(
    [...streamLabels, ...external.filter(([name]) => !names.has(name))].sort(byName),
  );
}
