/** A ring as the value of a key, in every kind of store: its protobuf as one block of snappy. */
import { ProtoWriter } from "../bytes/proto.ts";
import { snappyDecodeBlock, snappyEncodeBlock } from "../compress/snappy.ts";
import type { RingInstance, RingMembers } from "../ports/ring.ts";
import { decodeDesc, encodeDesc, type RingDesc, type ToldInstance } from "./desc.ts";

const RING_SIZE_MAX = 20 * 1024 * 1024;

export function packRing(desc: RingDesc): Uint8Array {
  return snappyEncodeBlock(encodeDesc(desc));
}

export function unpackRing(bytes: Uint8Array): RingDesc {
  return bytes.length === 0 ? new Map() : decodeDesc(snappyDecodeBlock(bytes, RING_SIZE_MAX));
}

/** Without those who have left. */
export function membersOf(desc: RingDesc): RingMembers {
  const members = new Map<string, RingInstance>();
  for (const [id, instance] of desc) if (isHere(instance)) members.set(id, instance);
  return members;
}

function isHere(instance: ToldInstance): instance is ToldInstance & RingInstance {
  return instance.state !== "LEFT";
}

/** Loki 3.x has the id in the value too. What another member wrote stays as it is. */
export function toldOf(instance: RingInstance): ToldInstance {
  return { newer: new ProtoWriter().string(9, instance.id).take(), ...instance };
}
