/** Parses IP addresses and networks, and finds the client address behind trusted proxies. */
import ipaddr from "ipaddr.js";

/**
 * Returns 4 or 16 bytes, or undefined for an invalid address. An IPv4-mapped address becomes IPv4.
 */
export function parseAddress(text: string): readonly number[] | undefined {
  // Remove the brackets of `[::1]` and the zone of `fe80::1%eth0`.
  const plain = text.replace(/^\[(.*)\]$/, "$1").replace(/%.*$/, "");
  // The library would also accept short, octal and hexadecimal forms such as `127.1`.
  const isValid = ipaddr.IPv4.isValidFourPartDecimal(plain) || ipaddr.IPv6.isValid(plain);
  // It takes `::127.0.0.1` for IPv4-mapped, and so for loopback, unless a zero comes first.
  return isValid ? ipaddr.process(plain.replace(/^::/, "0::")).toByteArray() : undefined;
}

export function isLoopback(text: string): boolean {
  const bytes = parseAddress(text);
  return bytes !== undefined && toAddress(bytes).range() === "loopback";
}

/** A CIDR range such as `10.0.0.0/8`, or a single address. */
export interface Network {
  readonly bytes: readonly number[];
  readonly prefixLength: number;
}

/** Returns undefined for an invalid network. */
export function parseNetwork(text: string): Network | undefined {
  const [address = "", size, extra] = text.split("/");
  const bytes = parseAddress(address);
  if (bytes === undefined || extra !== undefined) return undefined;
  if (size !== undefined && !/^\d+$/.test(size)) return undefined;
  const prefixLength = size === undefined ? bytes.length * 8 : Number(size);
  return prefixLength > bytes.length * 8 ? undefined : { bytes, prefixLength };
}

export function inNetwork(address: readonly number[], { bytes, prefixLength }: Network): boolean {
  return (
    address.length === bytes.length && toAddress(address).match(toAddress(bytes), prefixLength)
  );
}

/**
 * Returns the last address in `X-Forwarded-For` that is not a trusted proxy. If the peer itself is
 * not trusted, returns the peer, because anyone can set that header.
 */
export function clientAddress(
  peer: string,
  forwardedFor: string | null,
  trusted: readonly Network[],
): string {
  let client = peer;
  const hops = (forwardedFor ?? "").split(",").map((hop) => hop.trim());
  while (isTrusted(client, trusted)) {
    const hop = hops.pop();
    if (hop === undefined || hop === "" || parseAddress(hop) === undefined) break;
    client = hop;
  }
  return client;
}

export function isTrusted(address: string, trusted: readonly Network[]): boolean {
  const bytes = parseAddress(address);
  return bytes !== undefined && trusted.some((network) => inNetwork(bytes, network));
}

function toAddress(bytes: readonly number[]): ipaddr.IPv4 | ipaddr.IPv6 {
  return ipaddr.fromByteArray([...bytes]);
}
