/** Parses the `Authorization` header into basic or bearer credentials. */
import { fromBase64 } from "../../lib/bytes/binary-text.ts";

export type ParsedAuthorization =
  | { readonly kind: "basic"; readonly user: string; readonly password: string }
  | { readonly kind: "bearer"; readonly token: string }
  | { readonly kind: "none" }
  /** The header is malformed or uses an unsupported scheme. */
  | { readonly kind: "unknown" };

/** The length limit of the header. Tokens of identity providers are much shorter. */
const MAX_HEADER_LENGTH = 16_384;

const STRICT_UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function parseAuthorization(header: string | null): ParsedAuthorization {
  if (header === null || header === "") return { kind: "none" };
  if (header.length > MAX_HEADER_LENGTH) return { kind: "unknown" };
  const [, scheme = "", value = ""] = /^(\S+) +(\S+)$/.exec(header.trim()) ?? [];
  switch (scheme.toLowerCase()) {
    case "basic":
      return parseBasic(value);
    case "bearer":
      return { kind: "bearer", token: value };
    default:
      return { kind: "unknown" };
  }
}

/**
 * Parses base64 `user:password`. The user name ends at the first colon, so the password may contain
 * colons (RFC 7617).
 */
function parseBasic(value: string): ParsedAuthorization {
  const bytes = fromBase64(value);
  if (bytes === undefined) return { kind: "unknown" };
  let text: string;
  try {
    text = STRICT_UTF8.decode(bytes);
  } catch {
    return { kind: "unknown" };
  }
  const colon = text.indexOf(":");
  if (colon < 0) return { kind: "unknown" };
  return { kind: "basic", user: text.slice(0, colon), password: text.slice(colon + 1) };
}
