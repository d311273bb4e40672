/**
 * What a browser cannot say in the headers of a WebSocket, it says in the list of subprotocols: `lokits.v1`,
 * `lokits.tenant.<base64url>`, `lokits.authorization.<base64url>`, `lokits.flags.<base64url>`. The socket is opened with the first.
 */
import { TENANT_HEADER } from "./tenant.ts";

const FIRST = "lokits.v1";
const HEADERS: readonly (readonly [prefix: string, header: string])[] = [
  ["lokits.tenant.", TENANT_HEADER],
  ["lokits.authorization.", "Authorization"],
  ["lokits.flags.", "X-Loki-Response-Encoding-Flags"],
];

/** Puts them where everybody looks for them. Headers that are there already count. */
export function takeSocketHeaders({ headers }: Request): void {
  const protocols = (headers.get("sec-websocket-protocol") ?? "")
    .split(",")
    .map((each) => each.trim());
  if (protocols[0] !== FIRST) return;
  for (const protocol of protocols) {
    const known = HEADERS.find(([prefix]) => protocol.startsWith(prefix));
    if (known === undefined || headers.has(known[1])) continue;
    const value = decode(protocol.slice(known[0].length));
    if (value !== undefined) headers.set(known[1], value);
  }
}

/** Undefined for what is no text of a header: the request then goes on without it. */
function decode(text: string): string | undefined {
  try {
    const binary = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
    const bytes = Uint8Array.from(binary, (character) => character.charCodeAt(0));
    const value = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return /^[\t\x20-\x7e]*$/.test(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
