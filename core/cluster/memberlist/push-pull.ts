/**
 * Encodes the push/pull message, in which two members exchange their full state: a header, the
 * member list and the application state.
 */

import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { MAX_MESSAGE_BYTES } from "./limits.ts";
import { bytesOrNil, decodeVersions, MESSAGE_TYPE, type Versions } from "./messages.ts";
import { IncompleteInput, MsgpackReader, writeMsgpack } from "./msgpack.ts";
import { formatPeerAddress, type PeerAddress, splitPeerAddress } from "./peer-address.ts";

/** The states of a member. A state is encoded as its index in this list. */
export const NODE_STATES = ["alive", "suspect", "dead", "left"] as const;

export interface NodeInfo {
  readonly name: string;
  readonly address: PeerAddress;
  readonly meta: Uint8Array;
  readonly incarnation: number;
  readonly state: (typeof NODE_STATES)[number];
  readonly versions: Versions;
}

export interface PushPull {
  /** Whether the initiator is joining the cluster. */
  readonly join: boolean;
  readonly nodes: readonly NodeInfo[];
  readonly userState: Uint8Array;
}

const MAX_NODES = 100_000;

export function encodePushPull({ join, nodes, userState }: PushPull): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(1024 + userState.length);
  out.u8(MESSAGE_TYPE.pushPull);
  writeMsgpack(out, { Nodes: nodes.length, UserStateLen: userState.length, Join: join });
  for (const { name, address, meta, incarnation, state, versions } of nodes) {
    const { ip, port } = splitPeerAddress(address);
    writeMsgpack(out, {
      Name: name,
      Addr: ip,
      Port: port,
      Meta: bytesOrNil(meta),
      Incarnation: incarnation,
      State: NODE_STATES.indexOf(state),
      Vsn: Uint8Array.from(versions),
    });
  }
  out.raw(userState);
  return out.take();
}

/** Throws IncompleteInput if more bytes are needed. The result does not reference `bytes`. */
export function decodePushPull(bytes: Uint8Array): PushPull {
  const reader = new MsgpackReader(bytes, 1);
  const header = reader.map();
  const count = header.number("Nodes");
  const size = header.number("UserStateLen");
  if (count > MAX_NODES || size > MAX_MESSAGE_BYTES)
    throw new Corrupt(
      `a push/pull of ${count} nodes and ${size} bytes is too large, the limits are ${MAX_NODES} and ${MAX_MESSAGE_BYTES}`,
    );
  // Report the minimum size early, so that the caller does not parse again before that much has
  // arrived.
  if (bytes.length < reader.offset + size) throw new IncompleteInput(reader.offset + size);
  const nodes: NodeInfo[] = [];
  while (nodes.length < count) {
    const fields = reader.map();
    const state = NODE_STATES[fields.number("State")];
    if (state === undefined) throw new Corrupt(`unknown node state ${fields.number("State")}`);
    nodes.push({
      name: fields.text("Name"),
      meta: fields.bytes("Meta").slice(),
      state,
      address: formatPeerAddress(fields.bytes("Addr"), fields.number("Port")),
      incarnation: fields.number("Incarnation"),
      versions: decodeVersions(fields),
    });
  }
  return { join: header.bool("Join"), nodes, userState: reader.take(size).slice() };
}
