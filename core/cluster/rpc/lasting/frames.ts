/**
 * The frames of a lasting stream: a bidirectional gRPC call between lokits members that carries one
 * inner call after another. A message on an open stream costs a fraction of a new gRPC call. Calls
 * are not multiplexed, so HTTP/2 still provides flow control, and no call delays another.
 *
 *     server  ready              message ... done or failure
 *     client         call  message ... end (or cancel)         call ...
 *
 * A frame is one byte for its kind, and a payload. A unary call has its request in `call` and its
 * response in `done`.
 */

import { bytesEqual } from "../../../lib/bytes/equal.ts";
import {
  type MessageInit,
  type MessageOf,
  mapOf,
  message,
  repeated,
} from "../../../lib/bytes/proto-message.ts";
import { bool, bytes, string, uint } from "../../../lib/bytes/proto-scalars.ts";
import { Corrupt } from "../../../model/errors.ts";
import { RpcFailure } from "../../../ports/rpc.ts";

export const LASTING_PATH = "/lokits.Member/Calls";

export const FRAME = {
  ready: 1,
  call: 2,
  message: 3,
  end: 4,
  cancel: 5,
  done: 6,
  failure: 7,
  /** Like `done`, but the server then ends the stream. */
  lastDone: 8,
} as const;

type FrameKind = (typeof FRAME)[keyof typeof FRAME];

const CALL = message({
  path: [1, string],
  metadata: [2, mapOf(string)],
  isUnary: [3, bool],
  /** How the request is compressed, as the encoding of a chunk. */
  encoding: [4, uint],
  /** The size of a compressed request after decompression. */
  requestBytes: [5, uint],
});

export type CallHeader = MessageOf<typeof CALL>;

const DETAIL = message({ type: [1, string], value: [2, bytes] });
const FAILURE = message({ code: [1, uint], message: [2, string], details: [3, repeated(DETAIL)] });

const NO_PAYLOAD: Uint8Array = new Uint8Array(0);
/** A call frame has its kind, the header's size in four bytes, the header and the request. */
const HEADER_OFFSET = 5;

export function encodeFrame(kind: FrameKind, payload = NO_PAYLOAD): Uint8Array {
  const frame = new Uint8Array(1 + payload.length);
  frame[0] = kind;
  frame.set(payload, 1);
  return frame;
}

/** The replicas of a push get the same request, so they share its frame. */
const FRAMES = new WeakMap<Uint8Array, Uint8Array>();
const MIN_SHARED_BYTES = 1024;

/** The request must not change between calls. */
export function encodeCall(header: MessageInit<typeof CALL>, request = NO_PAYLOAD): Uint8Array {
  const encoded = CALL.encode(header);
  const shared = FRAMES.get(request);
  const hasSameSize = shared?.length === HEADER_OFFSET + encoded.length + request.length;
  if (hasSameSize && encoded.every((byte, index) => shared[HEADER_OFFSET + index] === byte))
    return shared;
  const frame = new Uint8Array(HEADER_OFFSET + encoded.length + request.length);
  frame[0] = FRAME.call;
  for (let index = 1; index < HEADER_OFFSET; index++)
    frame[index] = encoded.length >>> (8 * (index - 1));
  frame.set(encoded, HEADER_OFFSET);
  frame.set(request, HEADER_OFFSET + encoded.length);
  if (request.length >= MIN_SHARED_BYTES) FRAMES.set(request, frame);
  return frame;
}

/** Decodes the call frames of one stream. The pushes of a tenant all have the same header. */
export class CallDecoder {
  #last: { readonly bytes: Uint8Array; readonly header: CallHeader } | undefined;

  /** Throws Corrupt. The request is a view of the frame. */
  decode(frame: Uint8Array): { header: CallHeader; request: Uint8Array } {
    let size = 0;
    for (let index = HEADER_OFFSET - 1; index > 0; index--) size = 256 * size + (frame[index] ?? 0);
    const end = HEADER_OFFSET + size;
    if (end > frame.length) throw new Corrupt(`a call frame of ${frame.length} bytes is cut short`);
    const bytes = frame.subarray(HEADER_OFFSET, end);
    if (this.#last === undefined || !bytesEqual(bytes, this.#last.bytes))
      this.#last = { bytes: Uint8Array.from(bytes), header: CALL.decode(bytes) };
    return { header: this.#last.header, request: frame.subarray(end) };
  }
}

export function encodeFailure({ code, message, details }: RpcFailure): Uint8Array {
  return encodeFrame(FRAME.failure, FAILURE.encode({ code, message, details }));
}

export function decodeFailure(frame: Uint8Array): RpcFailure {
  const { code, message, details } = FAILURE.decode(frame.subarray(1));
  return new RpcFailure(code, message, details);
}
