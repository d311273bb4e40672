/**
 * Converts member addresses between text (`10.0.0.1:7946`, `[fd00::1]:7946`) and the wire form of 4
 * or 16 bytes and a port.
 */
import { parseAddress } from "../../lib/net/addresses.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";

/**
 * An IP address and port as text. An IPv4-mapped address stays as `[::ffff:10.0.0.1]:7946`, because
 * Go members compare bytes and would treat another form as a different address.
 */
export type PeerAddress = string;

export function formatPeerAddress(ip: Uint8Array, port: number): PeerAddress {
  if (ip.length === 4) return `${ip.join(".")}:${port}`;
  if (ip.length !== 16) throw new Corrupt(`address has ${ip.length} bytes, not 4 or 16`);
  if (ip.subarray(0, 12).join() === MAPPED_BYTES)
    return `${MAPPED_PREFIX}${ip.subarray(12).join(".")}]:${port}`;
  const groups = Array.from(
    { length: 8 },
    (_, group) => (ip[2 * group]! << 8) | ip[2 * group + 1]!,
  );
  return `[${groups.map((group) => group.toString(16)).join(":")}]:${port}`;
}

/** The prefix of an IPv4-mapped IPv6 address. */
const MAPPED_PREFIX = "[::ffff:";
const MAPPED_BYTES = "0,0,0,0,0,0,0,0,0,0,255,255";

/** Throws BadRequest unless the text is an IP address with a port. */
export function splitPeerAddress(address: PeerAddress): { ip: Uint8Array; port: number } {
  const colon = address.lastIndexOf(":");
  const port = Number(address.slice(colon + 1));
  const ip = parseAddress(address.slice(0, Math.max(0, colon)));
  if (ip === undefined || !Number.isInteger(port) || port < 0 || port > 65_535)
    throw new BadRequest(`'${address}' is not an IP address with a port`);
  const isMapped = ip.length === 4 && address.startsWith(MAPPED_PREFIX);
  return {
    ip: Uint8Array.from(isMapped ? [...MAPPED_BYTES.split(",").map(Number), ...ip] : ip),
    port,
  };
}

/** Turns an IPv4-mapped address into plain IPv4, so that equal addresses have equal strings. */
export function toDialAddress(address: PeerAddress): string {
  return address.startsWith(MAPPED_PREFIX)
    ? address.slice(MAPPED_PREFIX.length).replace("]", "")
    : address;
}

/** Returns the form that decoding a message would give. Throws BadRequest. */
export function normalizePeerAddress(address: string): PeerAddress {
  const { ip, port } = splitPeerAddress(address);
  return formatPeerAddress(ip, port);
}
