/**
 * Reads and writes memberlist (gossip) messages on a TCP stream between two cluster members. A
 * response is framed differently from a request, since only the request has the cluster label.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import type { GossipStream } from "../../ports/gossip-transport.ts";
import type { Envelope } from "./envelope.ts";
import { MAX_MESSAGE_BYTES } from "./limits.ts";
import { decodeMessage, encodeMessage, type GossipMessage, MESSAGE_TYPE } from "./messages.ts";
import { IncompleteInput, MsgpackReader } from "./msgpack.ts";
import { compressMessage, decompressMessage } from "./packet.ts";
import { decodePushPull, encodePushPull, type PushPull } from "./push-pull.ts";

export type StreamMessage = { readonly kind: "pushPull"; readonly state: PushPull } | GossipMessage;

export interface StreamOptions {
  readonly envelope: Envelope;
  readonly compress: boolean;
}

export async function writeMessage(
  stream: GossipStream,
  message: StreamMessage,
  { envelope, compress }: StreamOptions,
  { isResponse } = { isResponse: false },
): Promise<void> {
  const plain =
    message.kind === "pushPull" ? encodePushPull(message.state) : encodeMessage(message);
  await stream.write(
    await envelope.wrapStream(compress ? compressMessage(plain) : plain, isResponse),
  );
}

/** Reads until a message is complete. */
export async function readMessage(
  stream: GossipStream,
  { envelope }: StreamOptions,
  { isResponse } = { isResponse: false },
): Promise<StreamMessage> {
  const buffer = new ByteWriter(4096);
  let neededBytes = 1;
  for (;;) {
    while (buffer.size < neededBytes) {
      const chunk = await stream.read();
      if (chunk === undefined) throw new Unavailable(`${stream.from} closed the stream early`);
      buffer.raw(chunk);
    }
    try {
      return decodeStream(await envelope.unwrapStream(buffer.view(), isResponse));
    } catch (error) {
      if (!(error instanceof IncompleteInput)) throw error;
      neededBytes = Math.max(buffer.size + 1, error.size);
      if (neededBytes > MAX_MESSAGE_BYTES)
        throw new Corrupt(`${stream.from} sent more than ${MAX_MESSAGE_BYTES} bytes`);
    }
  }
}

function decodeStream(bytes: Uint8Array): StreamMessage {
  if (bytes[0] !== MESSAGE_TYPE.compress) return decodePlain(bytes);
  const plain = decompressMessage(bytes, MAX_MESSAGE_BYTES);
  try {
    return decodePlain(plain);
  } catch (error) {
    // The compressed message was complete, so truncated contents are corrupt. Waiting for more
    // input would only decompress them again.
    throw error instanceof IncompleteInput ? new Corrupt(error.message) : error;
  }
}

function decodePlain(bytes: Uint8Array): StreamMessage {
  if (bytes[0] === MESSAGE_TYPE.pushPull) return { kind: "pushPull", state: decodePushPull(bytes) };
  // On a stream, a user message has a length header. In a packet it has none.
  if (bytes[0] === MESSAGE_TYPE.user) {
    const reader = new MsgpackReader(bytes, 1);
    return { kind: "user", payload: reader.take(reader.map().number("UserMsgLen")).slice() };
  }
  const message = decodeMessage(bytes);
  if (message === undefined) throw new Corrupt(`unknown message type ${bytes[0]} in a stream`);
  return message;
}
