/**
 * Keeps foreign members out of the cluster by labelling and encrypting gossip messages, and
 * checking both on receipt. Each is optional. Together they form a message's outermost layer, the
 * envelope. F4 and 0A are hexadecimal type bytes:
 *
 * - packet: F4, label size (u8), label, encrypted payload
 * - stream: F4, label size (u8), label, 0A, payload size (u32), encrypted payload
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import type { Keyring } from "./keyring.ts";
import { ENCRYPTION_SIZE } from "./keyring.ts";
import { MAX_MESSAGE_BYTES } from "./limits.ts";
import { MESSAGE_TYPE } from "./messages.ts";
import { IncompleteInput } from "./msgpack.ts";

export interface EnvelopeSettings {
  /** The value of `memberlist.cluster_label`; "" means no label. */
  readonly label: string;
  /**
   * `memberlist.cluster_label_verification_disabled`: accepts any label while a new one is rolled
   * out.
   */
  readonly acceptsAnyLabel?: boolean;
  readonly keyring?: Keyring | undefined;
  /** Returns the current mode, and is called for each message. The default is `enforce`. */
  readonly mode?: () => EncryptionMode;
}

/**
 * The steps for enabling encryption in a running cluster; each interoperates with the previous one.
 * `accept` sends plaintext and reads both forms, `send` encrypts and reads both, and `enforce`
 * rejects plaintext.
 */
export type EncryptionMode = "accept" | "send" | "enforce";

const SECRET_HINT = "members need the same cluster_auth.secret";

const MAX_LABEL_SIZE = 255;
/** A type byte and a size precede the label, and also the encrypted payload of a stream. */
const LABEL_PREFIX_BYTES = 2;
const PAYLOAD_PREFIX_BYTES = 5;

export class Envelope {
  readonly #label: Uint8Array;
  readonly #acceptsAnyLabel: boolean;
  readonly #keyring: Keyring | undefined;
  readonly #mode: () => EncryptionMode;
  /** The bytes added to each packet. */
  readonly overheadBytes: number;
  /** The label header that precedes each message. */
  readonly header: Uint8Array;

  constructor({
    label,
    acceptsAnyLabel = false,
    keyring,
    mode = () => "enforce",
  }: EnvelopeSettings) {
    this.#mode = mode;
    this.#label = utf8(label);
    if (this.#label.length > MAX_LABEL_SIZE)
      throw new BadRequest(
        `cluster label has ${this.#label.length} bytes, at most ${MAX_LABEL_SIZE}`,
      );
    this.#acceptsAnyLabel = acceptsAnyLabel;
    this.#keyring = keyring;
    this.header =
      this.#label.length === 0
        ? this.#label
        : Uint8Array.of(MESSAGE_TYPE.label, this.#label.length, ...this.#label);
    this.overheadBytes = this.header.length + (keyring === undefined ? 0 : ENCRYPTION_SIZE);
  }

  async wrapPacket(payload: Uint8Array): Promise<Uint8Array> {
    const ciphertext =
      this.#mode() === "accept" ? undefined : await this.#keyring?.encrypt(payload, this.#label);
    return concatBytes(this.header, ciphertext ?? payload);
  }

  /** Returns a packet's plaintext payload. Throws Corrupt for a wrong label or key. */
  async unwrapPacket(bytes: Uint8Array): Promise<Uint8Array> {
    const payload = this.#stripLabel(bytes);
    if (this.#keyring === undefined) return payload;
    // Nothing marks a packet as encrypted, so try to decrypt it.
    return await this.#keyring.decrypt(payload, this.#label).catch((error: Error) => {
      if (this.#mode() === "enforce") throw new Corrupt(`${error.message}: ${SECRET_HINT}`);
      return payload;
    });
  }

  /**
   * Wraps a message for a TCP stream. A response carries no label, since the request on that stream
   * had one.
   */
  async wrapStream(message: Uint8Array, isResponse = false): Promise<Uint8Array> {
    const header = isResponse ? NO_BYTES : this.header;
    if (this.#keyring === undefined || this.#mode() === "accept")
      return concatBytes(header, message);
    const sizeHeader = new ByteWriter(8);
    sizeHeader.u8(MESSAGE_TYPE.encrypt);
    sizeHeader.u32(message.length + ENCRYPTION_SIZE);
    const additionalData = concatBytes(sizeHeader.view(), this.#label);
    return concatBytes(
      header,
      sizeHeader.view(),
      await this.#keyring.encrypt(message, additionalData),
    );
  }

  /** Throws IncompleteInput if more bytes are needed. */
  async unwrapStream(bytes: Uint8Array, isResponse = false): Promise<Uint8Array> {
    const rest = isResponse ? bytes : this.#stripLabel(bytes);
    if (this.#keyring === undefined) {
      if (rest[0] === MESSAGE_TYPE.encrypt)
        throw new Corrupt(`message is encrypted and there is no key: ${SECRET_HINT}`);
      return rest;
    }
    const labelBytes = bytes.length - rest.length;
    if (rest.length < PAYLOAD_PREFIX_BYTES)
      throw new IncompleteInput(labelBytes + PAYLOAD_PREFIX_BYTES);
    if (rest[0] !== MESSAGE_TYPE.encrypt) {
      if (this.#mode() !== "enforce") return rest;
      throw new Corrupt(`message is not encrypted: ${SECRET_HINT}`);
    }
    const size = new DataView(rest.buffer, rest.byteOffset).getUint32(1);
    if (size > MAX_MESSAGE_BYTES)
      throw new Corrupt(`message of ${size} bytes, at most ${MAX_MESSAGE_BYTES}`);
    const end = PAYLOAD_PREFIX_BYTES + size;
    if (rest.length < end) throw new IncompleteInput(labelBytes + end);
    const additionalData = concatBytes(rest.subarray(0, PAYLOAD_PREFIX_BYTES), this.#label);
    return this.#keyring.decrypt(rest.subarray(PAYLOAD_PREFIX_BYTES, end), additionalData);
  }

  /** Verifies the label and returns the bytes after it. */
  #stripLabel(bytes: Uint8Array): Uint8Array {
    const size = bytes[0] === MESSAGE_TYPE.label ? LABEL_PREFIX_BYTES + (bytes[1] ?? 0) : 0;
    // The label must be followed by at least one byte of the message.
    if (bytes.length < size) throw new IncompleteInput(size + 1);
    const labelMatches =
      size === this.header.length && this.header.every((byte, index) => byte === bytes[index]);
    if (!labelMatches && !this.#acceptsAnyLabel)
      throw new Corrupt("message from a cluster with another label");
    return bytes.subarray(size);
  }
}

const NO_BYTES = new Uint8Array();

function concatBytes(...parts: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter(parts.reduce((sum, { length }) => sum + length, 0));
  for (const part of parts) out.raw(part);
  return out.take();
}
