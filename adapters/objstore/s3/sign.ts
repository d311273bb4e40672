/**
 * Signs requests to AWS with Signature Version 4. The aws4fetch package is not used, because its
 * WebCrypto calls cost more than the request itself. A signature is built from these parts:
 *
 *     canonical request  method, path, query, headers, names of the signed headers, SHA-256 of the body
 *     text to sign       AWS4-HMAC-SHA256, time, day/region/service/aws4_request, SHA-256 of the above
 *     key                HMAC of day, region, service and "aws4_request", each keyed by the one before
 */

import { hmacSha256, sha256Hex } from "../../../core/lib/bytes/digest.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import type { StaticKeys } from "../../../core/storage/objstore/s3-url.ts";

export interface UnsignedRequest {
  readonly method: string;
  /** Path and query escaped as they will be sent. */
  readonly url: URL;
  /** The headers to sign, with lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  /** SHA-256 of the body in hex, or UNSIGNED-PAYLOAD. */
  readonly bodyHash: string;
}

export interface SigningOptions {
  readonly keys: StaticKeys;
  readonly region: string;
  /** Unix milliseconds. */
  readonly timeMs: number;
}

/** Replaces the body's hash over HTTPS, where TLS already protects the body. */
export const UNSIGNED_PAYLOAD = "UNSIGNED-PAYLOAD";

export class Signer {
  readonly #service: string;
  /** The cached signing key. Deriving a key takes four HMACs, and it stays valid for a day. */
  #derived: { secret: string; scope: string; key: Uint8Array } | undefined;

  constructor(service: string) {
    this.#service = service;
  }

  /**
   * Returns the request's headers, including Authorization. `host` is signed but omitted, because
   * `fetch` adds it.
   */
  sign(
    { method, url, headers: requestHeaders, bodyHash }: UnsignedRequest,
    { keys, region, timeMs }: SigningOptions,
  ): Record<string, string> {
    // The format is `20130524T000000Z`, whose first eight characters are the day.
    const time = new Date(timeMs).toISOString().replace(/[-:]|\.\d{3}/g, "");
    const headers: Record<string, string> = {
      ...requestHeaders,
      "x-amz-content-sha256": bodyHash,
      "x-amz-date": time,
    };
    if (keys.sessionToken !== undefined) headers["x-amz-security-token"] = keys.sessionToken;
    const names = ["host", ...Object.keys(headers)].sort();
    // Every service but S3 escapes the path a second time.
    const path = this.#service === "s3" ? url.pathname : escapePath(url.pathname);
    let canonical = `${method}\n${path}\n${canonicalQuery(url)}\n`;
    for (const name of names) {
      const value = name === "host" ? url.host : headers[name]!.trim().replace(/ {2,}/g, " ");
      canonical += `${name}:${value}\n`;
    }
    const signed = names.join(";");
    const scope = `${time.slice(0, 8)}/${region}/${this.#service}/aws4_request`;
    const hash = sha256Hex(`${canonical}\n${signed}\n${bodyHash}`);
    const key = this.#signingKey(keys.secretAccessKey, scope);
    const signature = hmacSha256(key, `AWS4-HMAC-SHA256\n${time}\n${scope}\n${hash}`).toHex();
    headers["authorization"] =
      `AWS4-HMAC-SHA256 Credential=${keys.accessKeyId}/${scope}, SignedHeaders=${signed}, Signature=${signature}`;
    return headers;
  }

  #signingKey(secret: string, scope: string): Uint8Array {
    if (this.#derived?.secret === secret && this.#derived.scope === scope) return this.#derived.key;
    let key: Uint8Array = utf8(`AWS4${secret}`);
    for (const word of scope.split("/")) key = hmacSha256(key, word);
    this.#derived = { secret, scope, key };
    return key;
  }
}

function canonicalQuery(url: URL): string {
  if (url.search === "") return "";
  // Pairs must be ordered by name first. A space stands in for "=" during the sort, because it
  // sorts before any character of an escaped name.
  return [...url.searchParams]
    .map(([name, value]) => `${escapeText(name)} ${escapeText(value)}`)
    .sort()
    .join("&")
    .replaceAll(" ", "=");
}

export function escapePath(path: string): string {
  return escapeText(path).replaceAll("%2F", "/");
}

/** RFC 3986: all but letters, digits and `-._~` is escaped. */
export function escapeText(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}
