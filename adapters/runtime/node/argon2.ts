/**
 * Hashes and verifies passwords with argon2 on Node and Deno. A hash has the form
 * `$argon2id$v=19$m=65536,t=2,p=1$salt$tag`. Node computes it on the thread pool. Deno has no
 * argon2, and takes seconds with the JavaScript library.
 */
import crypto from "node:crypto";
import { promisify } from "node:util";

type Variant = "argon2d" | "argon2i" | "argon2id";

interface Argon2Params {
  readonly message: string;
  readonly nonce: Uint8Array;
  /** The memory cost in KiB. */
  readonly memory: number;
  readonly passes: number;
  readonly parallelism: number;
  readonly tagLength: number;
}

const HASH_PATTERN = /^\$(argon2(?:id|i|d))\$v=19\$m=(\d+),t=(\d+),p=(\d+)\$([^$]+)\$([^$]+)$/;

/** The same defaults as Bun's. */
const DEFAULTS = { memory: 65_536, parallelism: 1, tagLength: 32 };

export async function hashArgon2(password: string, passes: number): Promise<string> {
  const nonce = crypto.randomBytes(32);
  const tag = await derive("argon2id", { ...DEFAULTS, message: password, nonce, passes });
  const toUnpaddedBase64 = (bytes: Uint8Array) =>
    Buffer.from(bytes).toString("base64").replace(/=+$/, "");
  const costs = `m=${DEFAULTS.memory},t=${passes},p=${DEFAULTS.parallelism}`;
  return `$argon2id$v=19$${costs}$${toUnpaddedBase64(nonce)}$${toUnpaddedBase64(tag)}`;
}

/** Whether the password matches the hash. Returns false for a malformed hash. */
export async function verifyArgon2(password: string, hash: string): Promise<boolean> {
  const [, variant, memory, passes, lanes, salt = "", tag = ""] = HASH_PATTERN.exec(hash) ?? [];
  if (variant === undefined) return false;
  const expected = Buffer.from(tag, "base64");
  return await derive(variant as Variant, {
    message: password,
    nonce: Buffer.from(salt, "base64"),
    memory: Number(memory),
    passes: Number(passes),
    parallelism: Number(lanes),
    tagLength: expected.length,
  }).then(
    (actual) => crypto.timingSafeEqual(actual, expected),
    () => false,
  );
}

async function derive(variant: Variant, params: Argon2Params): Promise<Uint8Array> {
  if (typeof crypto.argon2 === "function") return await promisify(crypto.argon2)(variant, params);
  const { [variant]: argon2 } = await import("@noble/hashes/argon2.js");
  const { message, nonce, memory: m, passes: t, parallelism: p, tagLength: dkLen } = params;
  return argon2(message, nonce, { m, t, p, dkLen });
}
