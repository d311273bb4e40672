/**
 * What members of memberlist say to each other, and the bytes of it: a type, then MessagePack.
 * How messages are wrapped for the way is in packet.ts, what they mean in step.ts.
 */
import { ByteWriter } from "../bytes/writer.ts";
import { Corrupt } from "../model/errors.ts";
import { type Fields, type PackedMap, pack, Unpacker } from "./msgpack.ts";
import { type PeerAddress, peerAddress, splitPeerAddress } from "./peer-address.ts";

/** First byte of a message. */
export const TYPE = {
  ping: 0,
  indirectPing: 1,
  ack: 2,
  suspect: 3,
  alive: 4,
  dead: 5,
  pushPull: 6,
  compound: 7,
  user: 8,
  compress: 9,
  encrypt: 10,
  nack: 11,
  crc: 12,
  error: 13,
  label: 244,
} as const;

/** Smallest, largest and spoken version: of memberlist, then of what is built on it. */
export type Versions = readonly [number, number, number, number, number, number];

/** Who wants the answer. Members of old versions do not say; the sender of the packet is meant then. */
export interface Asker {
  readonly address: PeerAddress;
  readonly node: string;
}

export interface Alive {
  readonly kind: "alive";
  readonly incarnation: number;
  readonly node: string;
  readonly address: PeerAddress;
  readonly meta: Uint8Array;
  readonly versions: Versions;
}

/** `dead` from the node itself: it leaves. */
export interface Accusation {
  readonly kind: "suspect" | "dead";
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

export type GossipMessage =
  | { readonly kind: "ping"; readonly seq: number; readonly node: string; readonly asker?: Asker }
  | {
      readonly kind: "indirectPing";
      readonly seq: number;
      readonly target: PeerAddress;
      readonly node: string;
      /** Whether to say so when the target is silent. */
      readonly nack: boolean;
      readonly asker?: Asker;
    }
  | { readonly kind: "ack"; readonly seq: number }
  | { readonly kind: "nack"; readonly seq: number }
  | Alive
  | Accusation
  /** For whatever is built on memberlist. */
  | { readonly kind: "user"; readonly payload: Uint8Array }
  | { readonly kind: "error"; readonly text: string };

export function encodeMessage(message: GossipMessage): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(128);
  out.u8(TYPE[message.kind]);
  if (message.kind === "user") out.raw(message.payload);
  else pack(out, fieldsOf(message));
  return out.take();
}

function fieldsOf(message: Exclude<GossipMessage, { kind: "user" }>): PackedMap {
  switch (message.kind) {
    case "ping":
      return { SeqNo: message.seq, Node: message.node, ...askerFields(message.asker) };
    case "indirectPing": {
      const { ip, port } = splitPeerAddress(message.target);
      const { seq, node, nack, asker } = message;
      const asked = { SeqNo: seq, Target: ip, Port: port, Node: node, Nack: nack };
      return { ...asked, ...askerFields(asker) };
    }
    case "ack":
      return { SeqNo: message.seq, Payload: undefined };
    case "nack":
      return { SeqNo: message.seq };
    case "alive": {
      const { ip, port } = splitPeerAddress(message.address);
      return {
        ...{ Incarnation: message.incarnation, Node: message.node, Addr: ip, Port: port },
        ...{ Meta: bytesOrNil(message.meta), Vsn: Uint8Array.from(message.versions) },
      };
    }
    case "suspect":
    case "dead":
      return { Incarnation: message.incarnation, Node: message.node, From: message.from };
    case "error":
      return { Error: message.text };
  }
}

function askerFields(asker: Asker | undefined): PackedMap {
  if (asker === undefined) return {};
  const { ip, port } = splitPeerAddress(asker.address);
  return { SourceAddr: ip, SourcePort: port, SourceNode: asker.node };
}

export function bytesOrNil(bytes: Uint8Array): Uint8Array | undefined {
  return bytes.length === 0 ? undefined : bytes;
}

/** The message that begins with this type; undefined for a type that is none or a wrapping. */
export function decodeMessage(bytes: Uint8Array): GossipMessage | undefined {
  const type = bytes[0];
  if (type === TYPE.user) return { kind: "user", payload: bytes.subarray(1) };
  const kind = KINDS.find((each) => TYPE[each] === type);
  return kind && fromFields(kind, new Unpacker(bytes, 1).map());
}

const KINDS = [
  ...(["ping", "indirectPing", "ack", "nack", "suspect", "alive", "dead", "error"] as const),
];

function fromFields(kind: (typeof KINDS)[number], fields: Fields): GossipMessage {
  const [seq, node] = [fields.number("SeqNo"), fields.text("Node")];
  const incarnation = fields.number("Incarnation");
  switch (kind) {
    case "ping":
      return { kind, seq, node, ...askerOf(fields) };
    case "indirectPing": {
      const target = peerAddress(fields.bytes("Target"), fields.number("Port"));
      return { kind, seq, target, node, nack: fields.bool("Nack"), ...askerOf(fields) };
    }
    case "ack":
    case "nack":
      return { kind, seq };
    case "alive":
      return {
        ...{ kind, incarnation, node },
        address: peerAddress(fields.bytes("Addr"), fields.number("Port")),
        meta: fields.bytes("Meta").slice(),
        versions: versionsOf(fields),
      };
    case "suspect":
    case "dead":
      return { kind, incarnation, node, from: fields.text("From") };
    case "error":
      return { kind, text: fields.text("Error") };
  }
}

function askerOf(fields: Fields): { readonly asker?: Asker } {
  const [ip, port] = [fields.bytes("SourceAddr"), fields.number("SourcePort")];
  if (ip.length === 0 || port === 0) return {};
  return { asker: { address: peerAddress(ip, port), node: fields.text("SourceNode") } };
}

/** Members of the first versions sent none. */
export function versionsOf(fields: Fields): Versions {
  const bytes = fields.bytes("Vsn");
  if (bytes.length === 0) return [0, 0, 0, 0, 0, 0];
  if (bytes.length < 6) throw new Corrupt(`versions have ${bytes.length} bytes, not 6`);
  return [bytes[0]!, bytes[1]!, bytes[2]!, bytes[3]!, bytes[4]!, bytes[5]!];
}
