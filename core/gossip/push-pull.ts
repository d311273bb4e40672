/**
 * The message in which two members tell each other all they know: a head, the members, and the state of whatever is
 * built on memberlist.
 */

import { ByteWriter } from "../bytes/writer.ts";
import { Corrupt } from "../model/errors.ts";
import { MESSAGE_BYTES_MAX } from "./limits.ts";
import { bytesOrNil, TYPE, type Versions, versionsOf } from "./messages.ts";
import { pack, Unfinished, Unpacker } from "./msgpack.ts";
import { type PeerAddress, peerAddress, splitPeerAddress } from "./peer-address.ts";

/** In the order of their numbers. */
export const NODE_STATES = ["alive", "suspect", "dead", "left"] as const;

export interface ToldNode {
  readonly name: string;
  readonly address: PeerAddress;
  readonly meta: Uint8Array;
  readonly incarnation: number;
  readonly state: (typeof NODE_STATES)[number];
  readonly versions: Versions;
}

export interface PushPull {
  /** Whether the one who asks is only coming. */
  readonly join: boolean;
  readonly nodes: readonly ToldNode[];
  readonly userState: Uint8Array;
}

const NODES_MAX = 100_000;

export function encodePushPull({ join, nodes, userState }: PushPull): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(1024 + userState.length);
  out.u8(TYPE.pushPull);
  pack(out, { Nodes: nodes.length, UserStateLen: userState.length, Join: join });
  for (const { name, address, meta, incarnation, state, versions } of nodes) {
    const { ip, port } = splitPeerAddress(address);
    pack(out, {
      ...{ Name: name, Addr: ip, Port: port, Meta: bytesOrNil(meta), Incarnation: incarnation },
      ...{ State: NODE_STATES.indexOf(state), Vsn: Uint8Array.from(versions) },
    });
  }
  out.raw(userState);
  return out.take();
}

/** Throws Unfinished while more bytes have to come. What is read stays when the bytes go. */
export function decodePushPull(bytes: Uint8Array): PushPull {
  const from = new Unpacker(bytes, 1);
  const head = from.map();
  const [count, size] = [head.number("Nodes"), head.number("UserStateLen")];
  if (count > NODES_MAX || size > MESSAGE_BYTES_MAX)
    throw new Corrupt(
      `a push/pull of ${count} nodes and ${size} bytes is too large, the limits are ${NODES_MAX} and ${MESSAGE_BYTES_MAX}`,
    );
  // Whoever waits for the rest need not look again before the state is there.
  if (bytes.length < from.at + size) throw new Unfinished(from.at + size);
  const nodes: ToldNode[] = [];
  while (nodes.length < count) {
    const fields = from.map();
    const state = NODE_STATES[fields.number("State")];
    if (state === undefined) throw new Corrupt(`unknown node state ${fields.number("State")}`);
    nodes.push({
      ...{ name: fields.text("Name"), meta: fields.bytes("Meta").slice(), state },
      address: peerAddress(fields.bytes("Addr"), fields.number("Port")),
      incarnation: fields.number("Incarnation"),
      versions: versionsOf(fields),
    });
  }
  return { join: head.bool("Join"), nodes, userState: from.take(size).slice() };
}
