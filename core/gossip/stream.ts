/** Messages in conversations: all that two members know, one way and the other. */

import { ByteWriter } from "../bytes/writer.ts";
import { Corrupt, Unavailable } from "../model/errors.ts";
import type { GossipStream } from "../ports/gossip-transport.ts";
import { MESSAGE_BYTES_MAX } from "./limits.ts";
import { decodeMessage, encodeMessage, type GossipMessage, TYPE } from "./messages.ts";
import { Unfinished, Unpacker } from "./msgpack.ts";
import { compressMessage, decompressMessage } from "./packet.ts";
import { decodePushPull, encodePushPull, type PushPull } from "./push-pull.ts";
import type { Seal } from "./seal.ts";

export type StreamMessage = { readonly kind: "pushPull"; readonly told: PushPull } | GossipMessage;

export interface StreamWays {
  readonly seal: Seal;
  readonly compress: boolean;
}

export async function writeMessage(
  stream: GossipStream,
  message: StreamMessage,
  { seal, compress }: StreamWays,
  isAnswer = false,
): Promise<void> {
  const plain = message.kind === "pushPull" ? encodePushPull(message.told) : encodeMessage(message);
  await stream.write(await seal.stream(compress ? compressMessage(plain) : plain, isAnswer));
}

/** Reads until there is a whole message. */
export async function readMessage(
  stream: GossipStream,
  { seal }: StreamWays,
  isAnswer = false,
): Promise<StreamMessage> {
  const came = new ByteWriter(4096);
  let wanted = 1;
  for (;;) {
    while (came.size < wanted) {
      const more = await stream.read();
      if (more === undefined) throw new Unavailable(`${stream.from} broke off a conversation`);
      came.raw(more);
    }
    try {
      return decodeStream(await seal.openStream(came.view(), isAnswer));
    } catch (error) {
      if (!(error instanceof Unfinished)) throw error;
      wanted = Math.max(came.size + 1, error.size);
      if (wanted > MESSAGE_BYTES_MAX)
        throw new Corrupt(`${stream.from} says more than ${MESSAGE_BYTES_MAX} bytes`);
    }
  }
}

function decodeStream(bytes: Uint8Array): StreamMessage {
  if (bytes[0] !== TYPE.compress) return decodePlain(bytes);
  const plain = decompressMessage(bytes, MESSAGE_BYTES_MAX);
  try {
    return decodePlain(plain);
  } catch (error) {
    // More input cannot complete it, and each try would decompress it again.
    throw error instanceof Unfinished ? new Corrupt(error.message) : error;
  }
}

function decodePlain(bytes: Uint8Array): StreamMessage {
  if (bytes[0] === TYPE.pushPull) return { kind: "pushPull", told: decodePushPull(bytes) };
  // Unlike in a packet, where its end is the packet's.
  if (bytes[0] === TYPE.user) {
    const from = new Unpacker(bytes, 1);
    return { kind: "user", payload: from.take(from.map().number("UserMsgLen")).slice() };
  }
  const message = decodeMessage(bytes);
  if (message === undefined)
    throw new Corrupt(`unknown message type ${bytes[0]} in a conversation`);
  return message;
}
