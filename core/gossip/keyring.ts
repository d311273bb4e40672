/**
 * AES-GCM as memberlist uses it:
 *
 *   version u8 | nonce 12 | ciphertext | tag 16
 *
 * Version 0 fills the text up to blocks of 16 bytes. The first key of the ring encrypts; all are tried on what comes, so
 * that a key can be changed while everybody runs.
 */
import { BadRequest, Corrupt } from "../model/errors.ts";
import type { Random } from "../ports/clock.ts";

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

  /** Keys of 16, 24 or 32 bytes, the one that encrypts first. */
  static async of(keys: readonly Uint8Array<ArrayBuffer>[], random: Random): Promise<Keyring> {
    const wrong = keys.find(({ length }) => ![16, 24, 32].includes(length));
    if (wrong !== undefined || keys.length === 0)
      throw new BadRequest(`a gossip key has ${wrong?.length ?? 0} bytes, not 16, 24 or 32`);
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
    const plain = version === 0 ? filled(text) : text;
    const secret = await crypto.subtle.encrypt(
      gcm(nonce, additionalData),
      this.#keys[0]!,
      plain.slice(),
    );
    const out = new Uint8Array(1 + NONCE_SIZE + secret.byteLength);
    out[0] = version;
    out.set(nonce, 1);
    out.set(new Uint8Array(secret), 1 + NONCE_SIZE);
    return out;
  }

  /** Throws Corrupt when no key fits. */
  async decrypt(bytes: Uint8Array, additionalData: Uint8Array): Promise<Uint8Array> {
    const version = bytes[0];
    if (bytes.length < ENCRYPTION_SIZE || version === undefined || version > 1)
      throw new Corrupt("message is not encrypted");
    const nonce = bytes.subarray(1, 1 + NONCE_SIZE);
    const secret = bytes.slice(1 + NONCE_SIZE);
    for (const key of this.#keys) {
      const plain = await crypto.subtle
        .decrypt(gcm(nonce, additionalData), key, secret)
        .catch(() => undefined);
      if (plain === undefined) continue;
      const text = new Uint8Array(plain);
      return version === 0 ? text.subarray(0, text.length - (text.at(-1) ?? 0)) : text;
    }
    throw new Corrupt("message is encrypted with a key that is not in the ring");
  }
}

function gcm(nonce: Uint8Array, additionalData: Uint8Array): AesGcmParams {
  return { name: "AES-GCM", iv: nonce.slice(), additionalData: additionalData.slice() };
}

/** PKCS #7: at least one byte more, each of them their number. */
function filled(text: Uint8Array): Uint8Array {
  const more = BLOCK_SIZE - (text.length % BLOCK_SIZE);
  const out = new Uint8Array(text.length + more).fill(more);
  out.set(text);
  return out;
}
