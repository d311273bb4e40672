/**
 * What keeps strangers out: the label of the cluster, which goes before everything, and encryption.
 *
 *   packet   F4 size label | encrypted payload
 *   stream   F4 size label | 0A size u32 encrypted payload
 */

import { utf8 } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { BadRequest, Corrupt } from "../model/errors.ts";
import type { Keyring } from "./keyring.ts";
import { ENCRYPTION_SIZE } from "./keyring.ts";
import { MESSAGE_BYTES_MAX } from "./limits.ts";
import { TYPE } from "./messages.ts";
import { Unfinished } from "./msgpack.ts";

export interface SealSettings {
  /** `memberlist.cluster_label`; "" is none. */
  readonly label: string;
  /** `memberlist.cluster_label_verification_disabled`: takes messages of other clusters, while a label is introduced. */
  readonly anyLabel?: boolean;
  readonly keyring?: Keyring | undefined;
  /** Read for each message; `enforce` by default. */
  readonly mode?: () => EncryptionMode;
}

/**
 * The steps by which a running cluster turns encryption on; each works beside the one before.
 * `accept` sends plain text and reads both forms, `send` encrypts and reads both, `enforce` refuses plain text.
 */
export type EncryptionMode = "accept" | "send" | "enforce";

const UNAUTHENTICATED = "members need the same cluster_auth.secret";

const LABEL_SIZE_MAX = 255;

export class Seal {
  readonly #label: Uint8Array;
  readonly #anyLabel: boolean;
  readonly #keyring: Keyring | undefined;
  readonly #mode: () => EncryptionMode;
  /** Bytes that it adds to a packet. */
  readonly packetSize: number;
  /** What goes before each message. */
  readonly head: Uint8Array;

  constructor({ label, anyLabel = false, keyring, mode = () => "enforce" }: SealSettings) {
    this.#mode = mode;
    this.#label = utf8(label);
    if (this.#label.length > LABEL_SIZE_MAX)
      throw new BadRequest(
        `cluster label has ${this.#label.length} bytes, at most ${LABEL_SIZE_MAX}`,
      );
    this.#anyLabel = anyLabel;
    this.#keyring = keyring;
    this.head =
      this.#label.length === 0
        ? this.#label
        : Uint8Array.of(TYPE.label, this.#label.length, ...this.#label);
    this.packetSize = this.head.length + (keyring === undefined ? 0 : ENCRYPTION_SIZE);
  }

  async packet(payload: Uint8Array): Promise<Uint8Array> {
    const secret =
      this.#mode() === "accept" ? undefined : await this.#keyring?.encrypt(payload, this.#label);
    return joined(this.head, secret ?? payload);
  }

  /** Throws Corrupt for messages of others. */
  async openPacket(bytes: Uint8Array): Promise<Uint8Array> {
    const payload = this.#checked(bytes);
    if (this.#keyring === undefined) return payload;
    // Nothing marks a packet as encrypted: only trying tells.
    return await this.#keyring.decrypt(payload, this.#label).catch((error: Error) => {
      if (this.#mode() === "enforce") throw new Corrupt(`${error.message}: ${UNAUTHENTICATED}`);
      return payload;
    });
  }

  /** A message of a stream. Its answer has no label: the stream has shown one. */
  async stream(message: Uint8Array, isAnswer = false): Promise<Uint8Array> {
    const head = isAnswer ? NO_BYTES : this.head;
    if (this.#keyring === undefined || this.#mode() === "accept") return joined(head, message);
    const sized = new ByteWriter(8);
    sized.u8(TYPE.encrypt);
    sized.u32(message.length + ENCRYPTION_SIZE);
    const added = joined(sized.view(), this.#label);
    return joined(head, sized.view(), await this.#keyring.encrypt(message, added));
  }

  /** Throws Unfinished while more bytes have to come. */
  async openStream(bytes: Uint8Array, isAnswer = false): Promise<Uint8Array> {
    const rest = isAnswer ? bytes : this.#checked(bytes);
    if (this.#keyring === undefined) {
      if (rest[0] === TYPE.encrypt)
        throw new Corrupt(`message is encrypted and there is no key: ${UNAUTHENTICATED}`);
      return rest;
    }
    if (rest.length < 5) throw new Unfinished(bytes.length - rest.length + 5);
    if (rest[0] !== TYPE.encrypt) {
      if (this.#mode() !== "enforce") return rest;
      throw new Corrupt(`message is not encrypted: ${UNAUTHENTICATED}`);
    }
    const size = new DataView(rest.buffer, rest.byteOffset).getUint32(1);
    if (size > MESSAGE_BYTES_MAX)
      throw new Corrupt(`message of ${size} bytes, at most ${MESSAGE_BYTES_MAX}`);
    if (rest.length < 5 + size) throw new Unfinished(bytes.length - rest.length + 5 + size);
    const added = joined(rest.subarray(0, 5), this.#label);
    return this.#keyring.decrypt(rest.subarray(5, 5 + size), added);
  }

  /** What comes after the label. */
  #checked(bytes: Uint8Array): Uint8Array {
    const size = bytes[0] === TYPE.label ? 2 + (bytes[1] ?? 0) : 0;
    if (bytes.length < size || (bytes[0] === TYPE.label && bytes.length < 2))
      throw new Unfinished(size + 1);
    const isOurs =
      size === this.head.length && this.head.every((byte, index) => byte === bytes[index]);
    if (!isOurs && !this.#anyLabel) throw new Corrupt("message of a cluster with another label");
    return bytes.subarray(size);
  }
}

const NO_BYTES = new Uint8Array();

function joined(...parts: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter(parts.reduce((sum, { length }) => sum + length, 0));
  for (const part of parts) out.raw(part);
  return out.take();
}
