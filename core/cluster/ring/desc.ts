/**
 * The protobuf encoding of a hash ring's description ("desc"), which maps instance IDs to their
 * address, state and tokens. It includes tombstones of instances that have left, so that old gossip
 * cannot resurrect them.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ProtoReader, ProtoWriter } from "../../lib/bytes/proto.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import type { InstanceState, RingInstance } from "../../ports/ring.ts";

/** The states of an instance. A state is encoded as its index in this list. */
const STATES = ["ACTIVE", "LEAVING", "PENDING", "JOINING", "LEFT"] as const;

export interface InstanceDesc extends Omit<RingInstance, "state"> {
  readonly state: InstanceState | "LEFT";
  /** The raw fields of newer Loki versions, which are forwarded unchanged. */
  readonly unknownFields?: Uint8Array;
}

/** A ring's stored entries, including tombstones, keyed by instance ID. */
export type RingDesc = ReadonlyMap<string, InstanceDesc>;

export function encodeDesc(desc: RingDesc): Uint8Array {
  const out = new ProtoWriter();
  for (const [id, instance] of desc)
    out.message(1, new ProtoWriter().string(1, id).bytes(2, encodeInstance(instance)));
  return out.take();
}

/** Omits zero values, as proto3 does. */
function encodeInstance(instance: InstanceDesc): Uint8Array {
  const { address, heartbeatSeconds, state, tokens, zone, registeredSeconds, unknownFields } =
    instance;
  const out = new ProtoWriter();
  if (address !== "") out.string(1, address);
  if (heartbeatSeconds !== 0) out.int64(2, BigInt(heartbeatSeconds));
  if (state !== "ACTIVE") out.uint(3, STATES.indexOf(state));
  if (tokens.length > 0) out.bytes(6, packed(tokens));
  if (zone !== "") out.string(7, zone);
  if (registeredSeconds !== 0) out.int64(8, BigInt(registeredSeconds));
  const bytes = out.take();
  if (unknownFields === undefined) return bytes;
  const all = new ByteWriter(bytes.length + unknownFields.length);
  all.raw(bytes);
  all.raw(unknownFields);
  return all.take();
}

function packed(tokens: readonly number[]): Uint8Array {
  const out = new ByteWriter(5 * tokens.length);
  for (const token of tokens) out.uvarint(token);
  return out.view();
}

const MAX_INSTANCES = 50_000;
const MAX_TOKENS = 1 << 21;

export function decodeDesc(bytes: Uint8Array): RingDesc {
  let tokensLeft = MAX_TOKENS;
  const desc = new Map<string, InstanceDesc>();
  const field = new ProtoReader(bytes);
  while (field.next()) {
    if (field.number !== 1) {
      field.skip();
      continue;
    }
    let id = "";
    let value = new Uint8Array() as Uint8Array;
    const pair = field.message();
    while (pair.next()) {
      if (pair.number === 1) id = pair.string();
      else if (pair.number === 2) value = pair.bytes();
      else pair.skip();
    }
    if (desc.size === MAX_INSTANCES)
      throw new Corrupt(`ring has more than ${MAX_INSTANCES} members`);
    const instance = decodeInstance(id, value, tokensLeft);
    tokensLeft -= instance.tokens.length;
    desc.set(id, instance);
  }
  return desc;
}

const READ_ONLY_FIELD = 11;

function decodeInstance(id: string, bytes: Uint8Array, tokensLeft: number): InstanceDesc {
  let address = "";
  let zone = "";
  let state = 0;
  let heartbeatSeconds = 0;
  let registeredSeconds = 0;
  let isReadOnly = false;
  let unknownFieldsOffset: number | undefined;
  const tokens: number[] = [];
  const field = new ProtoReader(bytes);
  for (let start = field.at; field.next(); start = field.at) {
    if (field.number > 8) unknownFieldsOffset ??= start;
    if (field.number === 1) address = field.string();
    else if (field.number === 2) heartbeatSeconds = Number(field.int64());
    else if (field.number === 3) state = field.uint();
    else if (field.number === 6) readTokens(field, tokens, tokensLeft);
    else if (field.number === 7) zone = field.string();
    else if (field.number === 8) registeredSeconds = Number(field.int64());
    else if (field.number === READ_ONLY_FIELD) isReadOnly = field.bool();
    else field.skip();
  }
  const stateName = STATES[state];
  if (stateName === undefined) throw new Corrupt(`unknown state ${state} of instance ${id}`);
  return {
    id,
    address,
    zone,
    state: stateName,
    tokens,
    heartbeatSeconds,
    registeredSeconds,
    ...(isReadOnly && { isReadOnly }),
    ...(unknownFieldsOffset !== undefined && { unknownFields: bytes.slice(unknownFieldsOffset) }),
  };
}

/** Accepts both the packed encoding and the unpacked one that old members may write. */
function readTokens(field: ProtoReader, tokens: number[], tokensLeft: number): void {
  const add = (token: number) => {
    if (tokens.push(token) > tokensLeft)
      throw new Corrupt(`ring has more than ${MAX_TOKENS} tokens`);
  };
  if (field.wire === 0) {
    add(field.uint());
    return;
  }
  const packed = new ByteCursor(field.bytes());
  while (packed.left > 0) add(packed.uvarint());
}
