/**
 * Encrypts and decrypts gossip messages with AES-GCM, in memberlist's format: a version byte, a
 * 12-byte nonce, the ciphertext and a 16-byte tag. Version 0 pads the plaintext to 16-byte blocks.
 *
 * The first key encrypts and all keys are tried for decryption, so keys can be rotated without
 * downtime.
 */
import { BadRequest, Corrupt } from "../../model/errors.ts";
import type { Random } from "../../ports/clock.ts";

const NONCE_SIZE = 12;
const TAG_SIZE = 16;
const BLOCK_SIZE = 16;

/** Bytes that encryption adds in version 1. */
export const ENCRYPTION_SIZE = 1 + NONCE_SIZE + TAG_SIZE;

export class Keyring {
  readonly #keys: readonly CryptoKey[];
  readonly #random: Random;

  private constructor(keys: readonly CryptoKey[], random: Random) {
    this.#keys = keys;
    this.#random = random;
  }

  /** Keys are 16, 24 or 32 bytes. The first one encrypts. */
  static async fromKeys(
    keys: readonly Uint8Array<ArrayBuffer>[],
    random: Random,
  ): Promise<Keyring> {
    const invalid = keys.find(({ length }) => ![16, 24, 32].includes(length));
    if (invalid !== undefined || keys.length === 0)
      throw new BadRequest(`a gossip key has ${invalid?.length ?? 0} bytes, not 16, 24 or 32`);
    const imported = keys.map((key) =>
      crypto.subtle.importKey("raw", key, "AES-GCM", false, ["encrypt", "decrypt"]),
    );
    return new Keyring(await Promise.all(imported), random);
  }

  async encrypt(
    text: Uint8Array,
    additionalData: Uint8Array,
    version: 0 | 1 = 1,
  ): Promise<Uint8Array<ArrayBuffer>> {
    const nonce = this.#random.bytes(NONCE_SIZE);
    const plain = version === 0 ? pad(text) : text;
    const ciphertext = await crypto.subtle.encrypt(
      gcmParams(nonce, additionalData),
      this.#keys[0]!,
      plain.slice(),
    );
    const out = new Uint8Array(1 + NONCE_SIZE + ciphertext.byteLength);
    out[0] = version;
    out.set(nonce, 1);
    out.set(new Uint8Array(ciphertext), 1 + NONCE_SIZE);
    return out;
  }

  /** Throws Corrupt if no key decrypts the message. */
  async decrypt(bytes: Uint8Array, additionalData: Uint8Array): Promise<Uint8Array> {
    const version = bytes[0];
    if (bytes.length < ENCRYPTION_SIZE || version === undefined || version > 1)
      throw new Corrupt("message is not encrypted");
    const nonce = bytes.subarray(1, 1 + NONCE_SIZE);
    const ciphertext = bytes.slice(1 + NONCE_SIZE);
    for (const key of this.#keys) {
      const plain = await crypto.subtle
        .decrypt(gcmParams(nonce, additionalData), key, ciphertext)
        .catch(() => undefined);
      if (plain === undefined) continue;
      const text = new Uint8Array(plain);
      // In version 0, the last byte is the length of the padding to remove.
      return version === 0 ? text.subarray(0, text.length - (text.at(-1) ?? 0)) : text;
    }
    throw new Corrupt("message is encrypted with a key that is not in the keyring");
  }
}

function gcmParams(nonce: Uint8Array, additionalData: Uint8Array): AesGcmParams {
  return { name: "AES-GCM", iv: nonce.slice(), additionalData: additionalData.slice() };
}

/** PKCS #7 padding: appends at least one byte, each holding the padding length. */
function pad(text: Uint8Array): Uint8Array {
  const padding = BLOCK_SIZE - (text.length % BLOCK_SIZE);
  const out = new Uint8Array(text.length + padding).fill(padding);
  out.set(text);
  return out;
}
