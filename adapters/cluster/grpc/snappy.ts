/**
 * Accepts framed snappy requests, which Loki's clients send with `grpc_compression: snappy`.
 * grpc-js has no public API for adding an encoding, so a private method of each call is wrapped.
 * The test fails if a release renames that method.
 */
import { ServerInterceptingCall, type ServerInterceptor, status } from "@grpc/grpc-js";
import { snappyUnframe } from "../../../core/lib/compress/snappy-frame.ts";
import { toBuffer } from "./messages.ts";

interface InternalCall {
  decompressMessage(framed: Buffer, encoding: string): Buffer | Promise<Buffer>;
}

/** Each message is prefixed with a compression flag and its length. */
const HEADER_BYTES = 5;

export function createSnappyInterceptor(maxBytes: number): ServerInterceptor {
  return (_, call) => {
    const internalCall = call as unknown as InternalCall;
    const original = internalCall.decompressMessage;
    internalCall.decompressMessage = (framed, encoding) => {
      if (encoding !== "snappy") return original.call(internalCall, framed, encoding);
      try {
        return toBuffer(snappyUnframe(framed.subarray(HEADER_BYTES), maxBytes));
      } catch (error) {
        return Promise.reject({ code: status.INTERNAL, details: (error as Error).message });
      }
    };
    return new ServerInterceptingCall(call);
  };
}
