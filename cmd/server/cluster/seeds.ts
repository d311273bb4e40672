/**
 * Resolves the gossip seed addresses in `memberlist.join_members`, and determines whether any of
 * them belongs to another process.
 */
import { networkInterfaces } from "node:os";
import { systemResolver } from "../../../adapters/cluster/dns/resolver.ts";
import type { GossipMember } from "../../../core/cluster/memberlist/member.ts";
import type { Config } from "../../../core/config/config.ts";
import { isLoopback, parseAddress } from "../../../core/lib/net/addresses.ts";
import { findMembers } from "../../../core/lib/net/discovery.ts";
import type { SeedStatus } from "../../../core/server/roles/peer-history.ts";

const DEFAULT_PORT = 7946;

const resolve = (seed: string) => findMembers(seed, systemResolver, DEFAULT_PORT);

/**
 * Resolves all seeds. A failed lookup is returned in `failures` and does not affect the other
 * seeds.
 */
export async function resolveSeeds(
  config: Config,
  seeds = config.list("memberlist.join_members"),
): Promise<{ addresses: string[]; failures: unknown[] }> {
  const results = await Promise.allSettled(seeds.map(resolve));
  const addresses = results.flatMap((result) =>
    result.status === "fulfilled" ? result.value : [],
  );
  const failures = results.flatMap((result) =>
    result.status === "rejected" ? [result.reason] : [],
  );
  return { addresses: [...new Set(addresses)], failures };
}

export function gossipBindHosts(config: Config): readonly string[] {
  const hosts = config.list("memberlist.bind_addr");
  return hosts.length > 0 ? hosts : ["0.0.0.0"];
}

/**
 * Whether any resolved seed is another process. The seeds are resolved again, because a
 * `dnssrvnoa+` lookup returns host names instead of IP addresses.
 */
export async function includesPeer(config: Config, seeds: readonly string[]): Promise<boolean> {
  for (const seed of seeds) {
    const addresses = await resolve(seed).catch(() => []);
    if (addresses.length > 0 && !addresses.some((address) => isOwnAddress(config, address)))
      return true;
  }
  return false;
}

/**
 * Returns a function that joins through seeds, and reports whether another process has been reached.
 * A member may reach itself under another address, which does not count.
 */
export function trackSeeds(
  config: Config,
  member: Pick<GossipMember, "join" | "refusedBy">,
  onStatus: ((status: SeedStatus) => void) | undefined,
): (seeds: readonly string[]) => Promise<number> {
  let hasJoined = false;
  let attempts = 0;
  return async (seeds) => {
    const isOther = await Promise.all(seeds.map((seed) => includesPeer(config, [seed])));
    const others = seeds.filter((_, index) => isOther[index]);
    const own = seeds.filter((_, index) => !isOther[index]);
    const [reached, reachedOwn] = await Promise.all([member.join(others), member.join(own)]);
    hasJoined ||= reached > 0;
    // A lookup that fails later does not make the other processes go away.
    if (others.length > 0)
      onStatus?.({ isCutOff: !hasJoined, refusedBy: member.refusedBy, attempts: ++attempts });
    return reached + reachedOwn;
  };
}

function isOwnAddress(config: Config, address: string): boolean {
  const colon = address.lastIndexOf(":");
  const host = address.slice(0, colon);
  const port = Number(address.slice(colon + 1));
  // Parsing makes different spellings of one IP address compare equal.
  const canonicalHost = parseAddress(host)?.join();
  const isSameHost = (other: string) =>
    canonicalHost !== undefined && parseAddress(other)?.join() === canonicalHost;
  const bindPort = config.number("memberlist.bind_port");
  const advertisedPort = config.isDefault("memberlist.advertise_port")
    ? bindPort
    : config.number("memberlist.advertise_port");
  if (port === advertisedPort && isSameHost(config.text("memberlist.advertise_addr"))) return true;
  if (port !== bindPort) return false;
  return gossipBindHosts(config).some((bindHost) => {
    // `localhost` resolves to both 127.0.0.1 and ::1, so treat both as this process, whichever one
    // is bound.
    const localhost = ["localhost", "127.0.0.1", "::1"];
    if (localhost.includes(bindHost)) return localhost.some(isSameHost);
    if (bindHost !== "0.0.0.0" && bindHost !== "::") return isSameHost(bindHost);
    // A wildcard listener is reachable at every address of this machine.
    const local = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    return isSameHost(bindHost) || isLoopback(host) || local.some((nic) => isSameHost(nic.address));
  });
}
