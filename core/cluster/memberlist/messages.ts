/**
 * Defines memberlist's messages and their encoding: a type byte followed by MessagePack. See
 * packet.ts for framing and swim.ts for their meaning.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { type Fields, type MsgpackMap, MsgpackReader, writeMsgpack } from "./msgpack.ts";
import { formatPeerAddress, type PeerAddress, splitPeerAddress } from "./peer-address.ts";

/** First byte of a message. */
export const MESSAGE_TYPE = {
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

/**
 * A member's minimum, maximum and current version of the memberlist protocol, followed by the same
 * three for the application.
 */
export type Versions = readonly [
  minProtocol: number,
  maxProtocol: number,
  protocol: number,
  minApplication: number,
  maxApplication: number,
  application: number,
];

/** Where to send the ack. Old members omit it, which means the sender of the packet. */
export interface PingSource {
  readonly address: PeerAddress;
  readonly node: string;
}

export interface Alive {
  readonly kind: "alive";
  /**
   * The version of the member's state. Only the member itself raises it, and the highest version
   * wins.
   */
  readonly incarnation: number;
  readonly node: string;
  readonly address: PeerAddress;
  readonly meta: Uint8Array;
  readonly versions: Versions;
}

/**
 * Member `from` reports that member `node` is suspect or dead. A `dead` message that a member sends
 * about itself means that it is leaving.
 */
export interface SuspectOrDead {
  readonly kind: "suspect" | "dead";
  readonly incarnation: number;
  readonly node: string;
  readonly from: string;
}

export type GossipMessage =
  | {
      readonly kind: "ping";
      readonly seq: number;
      readonly node: string;
      readonly source?: PingSource;
    }
  | {
      readonly kind: "indirectPing";
      readonly seq: number;
      readonly target: PeerAddress;
      readonly node: string;
      /** Whether to send a nack if the target does not respond. */
      readonly nack: boolean;
      readonly source?: PingSource;
    }
  | { readonly kind: "ack"; readonly seq: number }
  | { readonly kind: "nack"; readonly seq: number }
  | Alive
  | SuspectOrDead
  /** A message for the application. */
  | { readonly kind: "user"; readonly payload: Uint8Array }
  | { readonly kind: "error"; readonly text: string };

export function encodeMessage(message: GossipMessage): Uint8Array<ArrayBuffer> {
  const out = new ByteWriter(128);
  out.u8(MESSAGE_TYPE[message.kind]);
  if (message.kind === "user") out.raw(message.payload);
  else writeMsgpack(out, toFields(message));
  return out.take();
}

function toFields(message: Exclude<GossipMessage, { kind: "user" }>): MsgpackMap {
  switch (message.kind) {
    case "ping":
      return { SeqNo: message.seq, Node: message.node, ...sourceFields(message.source) };
    case "indirectPing": {
      const { ip, port } = splitPeerAddress(message.target);
      const { seq, node, nack, source } = message;
      const fields = { SeqNo: seq, Target: ip, Port: port, Node: node, Nack: nack };
      return { ...fields, ...sourceFields(source) };
    }
    case "ack":
      return { SeqNo: message.seq, Payload: undefined };
    case "nack":
      return { SeqNo: message.seq };
    case "alive": {
      const { ip, port } = splitPeerAddress(message.address);
      return {
        Incarnation: message.incarnation,
        Node: message.node,
        Addr: ip,
        Port: port,
        Meta: bytesOrNil(message.meta),
        Vsn: Uint8Array.from(message.versions),
      };
    }
    case "suspect":
    case "dead":
      return { Incarnation: message.incarnation, Node: message.node, From: message.from };
    case "error":
      return { Error: message.text };
  }
}

function sourceFields(source: PingSource | undefined): MsgpackMap {
  if (source === undefined) return {};
  const { ip, port } = splitPeerAddress(source.address);
  return { SourceAddr: ip, SourcePort: port, SourceNode: source.node };
}

export function bytesOrNil(bytes: Uint8Array): Uint8Array | undefined {
  return bytes.length === 0 ? undefined : bytes;
}

/**
 * Decodes one message. Returns undefined for an unknown type, and for framing types such as
 * `compound`.
 */
export function decodeMessage(bytes: Uint8Array): GossipMessage | undefined {
  const type = bytes[0];
  if (type === MESSAGE_TYPE.user) return { kind: "user", payload: bytes.subarray(1) };
  const kind = KINDS.find((candidate) => MESSAGE_TYPE[candidate] === type);
  return kind && fromFields(kind, new MsgpackReader(bytes, 1).map());
}

const KINDS = ["ping", "indirectPing", "ack", "nack", "suspect", "alive", "dead", "error"] as const;

function fromFields(kind: (typeof KINDS)[number], fields: Fields): GossipMessage {
  const seq = fields.number("SeqNo");
  const node = fields.text("Node");
  const incarnation = fields.number("Incarnation");
  switch (kind) {
    case "ping":
      return { kind, seq, node, ...decodeSource(fields) };
    case "indirectPing": {
      const target = formatPeerAddress(fields.bytes("Target"), fields.number("Port"));
      return { kind, seq, target, node, nack: fields.bool("Nack"), ...decodeSource(fields) };
    }
    case "ack":
    case "nack":
      return { kind, seq };
    case "alive":
      return {
        kind,
        incarnation,
        node,
        address: formatPeerAddress(fields.bytes("Addr"), fields.number("Port")),
        meta: fields.bytes("Meta").slice(),
        versions: decodeVersions(fields),
      };
    case "suspect":
    case "dead":
      return { kind, incarnation, node, from: fields.text("From") };
    case "error":
      return { kind, text: fields.text("Error") };
  }
}

function decodeSource(fields: Fields): { readonly source?: PingSource } {
  const ip = fields.bytes("SourceAddr");
  const port = fields.number("SourcePort");
  if (ip.length === 0 || port === 0) return {};
  return { source: { address: formatPeerAddress(ip, port), node: fields.text("SourceNode") } };
}

/** The earliest memberlist releases send no versions. */
export function decodeVersions(fields: Fields): Versions {
  const bytes = fields.bytes("Vsn");
  if (bytes.length === 0) return [0, 0, 0, 0, 0, 0];
  if (bytes.length < 6) throw new Corrupt(`versions have ${bytes.length} bytes, not 6`);
  return [bytes[0]!, bytes[1]!, bytes[2]!, bytes[3]!, bytes[4]!, bytes[5]!];
}
