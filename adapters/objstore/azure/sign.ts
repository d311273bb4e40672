/**
 * Signs Azure Storage requests with an account key, following Azure's "Authorize with Shared Key"
 * specification.
 */

import { hmacSha256 } from "../../../core/lib/bytes/digest.ts";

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

/** Returns the value of the Authorization header for a request. */
export function signWithAccountKey(account: string, key: string, call: RequestToSign): string {
  const signature = hmacSha256(Buffer.from(atob(key), "latin1"), textToSign(account, call));
  return `SharedKey ${account}:${(signature).toBase64()}`;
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
