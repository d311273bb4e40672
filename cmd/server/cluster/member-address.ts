/** Chooses the default addresses that a cluster member advertises and listens on. */

import { createServer } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import type { SelfConfig } from "../../../core/server/settings/ring-settings.ts";

/**
 * Returns the address of the first existing interface of `interfaceNames` (by default eth0 and en0), else
 * the loopback address.
 */
export function findInterfaceAddress(interfaceNames: readonly string[]): string {
  const interfaces = networkInterfaces();
  for (const name of interfaceNames.length > 0 ? interfaceNames : ["eth0", "en0"]) {
    const [found] = sortByAdvertisePreference(interfaces[name] ?? []);
    if (found !== undefined) return found;
  }
  return "127.0.0.1";
}

/**
 * Sorts addresses by how suitable they are to advertise: IPv4, then IPv6, then link-local
 * addresses, which other hosts can seldom reach.
 */
export function sortByAdvertisePreference(
  addresses: readonly { readonly address: string }[],
): string[] {
  const isLinkLocal = (address: string) => /^(169\.254\.|fe[89ab].:)/i.test(address);
  const isIpv6 = (address: string) => address.includes(":");
  const rank = (address: string) => (isLinkLocal(address) ? 2 : 0) + (isIpv6(address) ? 1 : 0);
  return addresses.map(({ address }) => address).sort((a, b) => rank(a) - rank(b));
}

export function formatHostPort(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/**
 * Returns the address for listening on all interfaces: `::`, which accepts both IP families, or
 * `0.0.0.0` on a system without IPv6.
 */
export function detectWildcardHost(): Promise<string> {
  return new Promise((resolve) => {
    const probe = createServer((socket) => socket.destroy());
    probe.once("error", () => resolve("0.0.0.0"));
    probe.listen({ host: "::", port: 0 }, () => probe.close(() => resolve("::")));
  });
}

/** Fills in the parts of a ring identity that the configuration leaves open. */
export function resolveIdentity(
  { id, host, port, zone, interfaces }: SelfConfig,
  grpcPort: number,
) {
  return {
    id: id || hostname(),
    address: formatHostPort(host || findInterfaceAddress(interfaces), port || grpcPort),
    zone,
  };
}
