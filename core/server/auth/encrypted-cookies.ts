/**
 * Stores JSON values in cookies that the browser can neither read nor change. Every process with
 * the same secret can read them, so they need no storage on the server.
 *
 * A cookie's value is `<IV>.<ciphertext>` in base64, encrypted with AES-256-GCM. The cookie's name and
 * the site's URL are authenticated too, so that a value is valid only where it was issued.
 */

import { fromBase64 } from "../../lib/bytes/binary-text.ts";
import { sha256 } from "../../lib/bytes/digest.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import type { Clock } from "../../ports/clock.ts";

/**
 * The space for cookies and a redirect's target in one response. By default nginx responds with 502
 * if all headers together exceed 4 KiB.
 */
export const MAX_HEADER_BYTES = 3500;

const ALGORITHM = "AES-GCM";
const IV_BYTES = 12;

interface Payload<T> {
  readonly value: T;
  readonly expiresMs: number;
}

export class EncryptedCookies {
  readonly #key: ReturnType<typeof deriveKey>;
  readonly #siteUrl: URL;
  readonly #clock: Clock;

  /** `secret` must be long and random. Browsers send the cookies to every path below `siteUrl`. */
  constructor(secret: string, siteUrl: URL, clock: Clock) {
    this.#key = deriveKey(secret);
    this.#siteUrl = siteUrl;
    this.#clock = clock;
  }

  /** Returns the `Set-Cookie` header that stores the value. */
  async write<T>(name: string, value: T, lifetimeMs: number): Promise<string> {
    const payload: Payload<T> = { value, expiresMs: this.#clock.nowMs() + lifetimeMs };
    const plaintext = utf8(JSON.stringify(payload));
    const iv = crypto.getRandomValues(new Uint8Array(IV_BYTES));
    const ciphertext = await crypto.subtle.encrypt(
      this.#cipher(name, iv),
      await this.#key,
      plaintext,
    );
    const text = `${(iv).toBase64()}.${(new Uint8Array(ciphertext)).toBase64()}`;
    return this.#formatHeader(name, text, lifetimeMs);
  }

  /** Returns the `Set-Cookie` header that removes a cookie. */
  remove(name: string): string {
    return this.#formatHeader(name, "", 0);
  }

  /** Returns undefined if the request's cookie is missing, expired or not authentic. */
  async read<T>(request: Pick<Request, "headers">, name: string): Promise<T | undefined> {
    return (await this.readPayload<T>(request, name))?.value;
  }

  async readPayload<T>(
    { headers }: Pick<Request, "headers">,
    name: string,
  ): Promise<Payload<T> | undefined> {
    const prefix = `${this.#fullName(name)}=`;
    const cookies = headers.get("cookie")?.split(/; */) ?? [];
    const text = cookies.find((cookie) => cookie.startsWith(prefix))?.slice(prefix.length) ?? "";
    const [iv, ciphertext] = text.split(".", 2).map(fromBase64);
    if (iv?.length !== IV_BYTES || ciphertext === undefined) return undefined;
    const plaintext = await crypto.subtle
      .decrypt(this.#cipher(name, iv), await this.#key, ciphertext)
      .catch(() => undefined);
    if (plaintext === undefined) return undefined;
    const payload: Payload<T> = JSON.parse(fromUtf8(new Uint8Array(plaintext)));
    return this.#clock.nowMs() < payload.expiresMs ? payload : undefined;
  }

  /** Lists the request's cookies whose names have the prefix. Browsers send the oldest first. */
  list({ headers }: Request, prefix: string): { name: string; sizeBytes: number }[] {
    const fullPrefix = this.#fullName(prefix);
    return (headers.get("cookie")?.split(/; */) ?? [])
      .filter((cookie) => cookie.startsWith(fullPrefix))
      .map((cookie) => ({
        name: prefix + cookie.slice(fullPrefix.length).split("=", 1)[0],
        sizeBytes: cookie.length,
      }));
  }

  #cipher(name: string, iv: Uint8Array<ArrayBuffer>) {
    return { name: ALGORITHM, iv, additionalData: utf8(`${this.#siteUrl.href} ${name}`) };
  }

  /** Browsers do not let a sibling subdomain set a `__Host-` cookie. It must cover the whole host. */
  #fullName(name: string): string {
    const { protocol, pathname } = this.#siteUrl;
    return protocol === "https:" && pathname === "/" ? `__Host-${name}` : name;
  }

  /** `SameSite=Strict` would withhold the cookies when the identity provider redirects back. */
  #formatHeader(name: string, text: string, lifetimeMs: number): string {
    const { protocol, pathname } = this.#siteUrl;
    const parts = [
      `${this.#fullName(name)}=${text}`,
      `Path=${pathname}`,
      `Max-Age=${Math.ceil(lifetimeMs / 1000)}`,
      "HttpOnly",
      "SameSite=Lax",
    ];
    if (protocol === "https:") parts.push("Secure");
    return parts.join("; ");
  }
}

async function deriveKey(secret: string) {
  const bytes = sha256(`lokits cookie key ${secret}`);
  return await crypto.subtle.importKey("raw", bytes, ALGORITHM, false, ["encrypt", "decrypt"]);
}
