/**
 * Reads the headers that the web UI sends in a WebSocket's subprotocol list, because browsers
 * cannot set headers on a WebSocket request.
 *
 * The list starts with `lokits.v1`, the protocol that the server accepts. It continues with any of
 * `lokits.tenant.<base64url>`, `lokits.authorization.<base64url>` and `lokits.flags.<base64url>`.
 */
import { TENANT_HEADER } from "./tenant.ts";

const BASE_PROTOCOL = "lokits.v1";
const HEADERS = [
  { prefix: "lokits.tenant.", header: TENANT_HEADER },
  { prefix: "lokits.authorization.", header: "Authorization" },
  { prefix: "lokits.flags.", header: "X-Loki-Response-Encoding-Flags" },
];

/** Copies the subprotocol values into the request's headers. Existing headers take precedence. */
export function applySubprotocolHeaders({ headers }: Request): void {
  const protocols = (headers.get("sec-websocket-protocol") ?? "")
    .split(",")
    .map((item) => item.trim());
  if (protocols[0] !== BASE_PROTOCOL) return;
  for (const protocol of protocols) {
    const mapping = HEADERS.find(({ prefix }) => protocol.startsWith(prefix));
    if (mapping === undefined || headers.has(mapping.header)) continue;
    const value = decode(protocol.slice(mapping.prefix.length));
    if (value !== undefined) headers.set(mapping.header, value);
  }
}

/** Decodes base64url. Returns undefined unless the result has only printable ASCII and tabs. */
function decode(text: string): string | undefined {
  try {
    const value = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
    return /^[\t\x20-\x7e]*$/.test(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
