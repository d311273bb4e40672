/**
 * Converts a hash ring to and from the bytes that memberlist, Consul and etcd store: its protobuf
 * (desc.ts) in one snappy block. Also converts between that stored form, `RingDesc`, and the member
 * list that the rest of lokits uses.
 */
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { snappyDecodeBlock, snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import type { RingInstance, RingMembers } from "../../ports/ring.ts";
import { decodeDesc, encodeDesc, type InstanceDesc, type RingDesc } from "./desc.ts";

const MAX_RING_SIZE = 20 * 1024 * 1024;

export function encodeRing(desc: RingDesc): Uint8Array {
  return snappyEncodeBlock(encodeDesc(desc));
}

export function decodeRing(bytes: Uint8Array): RingDesc {
  return bytes.length === 0 ? new Map() : decodeDesc(snappyDecodeBlock(bytes, MAX_RING_SIZE));
}

/** Returns the ring's current members, omitting the tombstones of instances that have left. */
export function toMembers(desc: RingDesc): RingMembers {
  const members = new Map<string, RingInstance>();
  for (const [id, instance] of desc) if (isPresent(instance)) members.set(id, instance);
  return members;
}

function isPresent(instance: InstanceDesc): instance is InstanceDesc & RingInstance {
  return instance.state !== "LEFT";
}

/**
 * Converts an instance to its stored form. Loki 3.x repeats the ID in protobuf field 9, so that
 * field is added unless the instance already has raw fields from another member.
 */
export function toInstanceDesc(instance: RingInstance): InstanceDesc {
  return { unknownFields: new ProtoWriter().string(9, instance.id).take(), ...instance };
}
