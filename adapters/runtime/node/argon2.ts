/**
 * argon2 in the text form of its reference program: `$argon2id$v=19$m=65536,t=2,p=1$salt$tag`. Node has the function since
 * 24.7, on threads of its own. Elsewhere it is that of @noble/hashes, in plain JavaScript, which takes seconds.
 */
import crypto from "node:crypto";
import { promisify } from "node:util";

type Variant = "argon2d" | "argon2i" | "argon2id";

interface Work {
  readonly message: string;
  readonly nonce: Uint8Array;
  /** KiB. */
  readonly memory: number;
  readonly passes: number;
  readonly parallelism: number;
  readonly tagLength: number;
}

const HASH = /^\$(argon2(?:id|i|d))\$v=19\$m=(\d+),t=(\d+),p=(\d+)\$([^$]+)\$([^$]+)$/;

/** As Bun has them. */
const DEFAULTS = { memory: 65_536, parallelism: 1, tagLength: 32 };

export async function hashArgon2(password: string, passes: number): Promise<string> {
  const nonce = crypto.randomBytes(32);
  const tag = await derive("argon2id", { ...DEFAULTS, message: password, nonce, passes });
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("base64").replace(/=+$/, "");
  const costs = `m=${DEFAULTS.memory},t=${passes},p=${DEFAULTS.parallelism}`;
  return `$argon2id$v=19$${costs}$${text(nonce)}$${text(tag)}`;
}

/** False for a text that is no hash, too: such a user cannot sign in. */
export async function verifyArgon2(password: string, hash: string): Promise<boolean> {
  const [, variant, memory, passes, lanes, salt = "", tag = ""] = HASH.exec(hash) ?? [];
  if (variant === undefined) return false;
  const wanted = Buffer.from(tag, "base64");
  return await derive(variant as Variant, {
    message: password,
    nonce: Buffer.from(salt, "base64"),
    memory: Number(memory),
    passes: Number(passes),
    parallelism: Number(lanes),
    tagLength: wanted.length,
  }).then(
    (found) => crypto.timingSafeEqual(found, wanted),
    () => false,
  );
}

async function derive(variant: Variant, work: Work): Promise<Uint8Array> {
  if (typeof crypto.argon2 === "function") return await promisify(crypto.argon2)(variant, work);
  const { [variant]: argon2 } = await import("@noble/hashes/argon2");
  const { message, nonce, memory: m, passes: t, parallelism: p, tagLength: dkLen } = work;
  return argon2(message, nonce, { m, t, p, dkLen });
}
