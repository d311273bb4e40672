/**
 * Signs Azure Storage requests with an account key, following Azure's "Authorize with Shared Key"
 * specification.
 */
import { toBase64, utf8 } from "../../../core/lib/bytes/text.ts";

export interface RequestToSign {
  readonly method: string;
  readonly url: URL;
  /** All request headers, with lower-case names. */
  readonly headers: Readonly<Record<string, string>>;
  /** The length of the request body in bytes. */
  readonly size: number;
}

/**
 * The standard headers whose values are signed, in this order and without their names. Of the other
 * headers, only `x-ms-*` are signed.
 */
const POSITIONAL_HEADERS = [
  ...["content-encoding", "content-language", "content-length", "content-md5", "content-type"],
  ...["date", "if-modified-since", "if-match", "if-none-match", "if-unmodified-since", "range"],
];

export class AccountKey {
  readonly #account: string;
  readonly #key: string;
  #imported: Promise<CryptoKey> | undefined;

  constructor(account: string, key: string) {
    this.#account = account;
    this.#key = key;
  }

  /** Returns the value of the Authorization header for a request. */
  async authorization(call: RequestToSign): Promise<string> {
    this.#imported ??= importKey(this.#key);
    const text = utf8(textToSign(this.#account, call));
    const signature = await crypto.subtle.sign("HMAC", await this.#imported, text);
    return `SharedKey ${this.#account}:${toBase64(new Uint8Array(signature))}`;
  }
}

async function importKey(base64: string): Promise<CryptoKey> {
  const bytes = Uint8Array.from(atob(base64), (char) => char.charCodeAt(0));
  return await crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-256" }, false, [
    "sign",
  ]);
}

function textToSign(account: string, { method, url, headers, size }: RequestToSign): string {
  const positional = POSITIONAL_HEADERS.map((name) => {
    if (name === "content-length") return size === 0 ? "" : String(size);
    return headers[name] ?? "";
  });
  const azureHeaders = Object.keys(headers)
    .filter((name) => name.startsWith("x-ms-"))
    .sort()
    .map((name) => `${name}:${headers[name]!.trim()}\n`);
  const query = [...url.searchParams]
    .map(([name, value]) => `\n${name.toLowerCase()}:${value}`)
    .sort();
  return `${method}\n${positional.join("\n")}\n${azureHeaders.join("")}/${account}${url.pathname}${query.join("")}`;
}
