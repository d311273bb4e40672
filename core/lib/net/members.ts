/**
 * Addresses of other processes as Loki's configuration gives them:
 *
 *   host:port            every address of the host, also as `dns+host:port`
 *   dnssrv+_svc._tcp.n   every address of every host that the service has
 *   dnssrvnoa+…          the hosts themselves
 */
import type { Journal } from "../../ports/logger.ts";
import type { Resolver } from "../../ports/resolver.ts";

/** `host:port` of each, once. Rejects when none can be found. */
export async function findMembers(
  entry: string,
  resolver: Resolver,
  portWhenLeftOut: number,
): Promise<readonly string[]> {
  const [, scheme = "dns", name = ""] = /^(?:(dns|dnssrv|dnssrvnoa)\+)?(.*)$/.exec(entry.trim())!;
  if (scheme === "dns") {
    const { host, port } = splitHost(name, portWhenLeftOut);
    return (await resolver.addresses(host)).map((address) => joined(address, port));
  }
  const records = await resolver.services(name.replace(/:\d+$/, ""));
  if (scheme === "dnssrvnoa") return records.map(({ host, port }) => joined(host, port));
  const found = await Promise.allSettled(
    records.map(async ({ host, port }) =>
      (await resolver.addresses(host)).map((address) => joined(address, port)),
    ),
  );
  // A pod that is going away may lose its address before its SRV record.
  const addresses = found.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
  if (addresses.length === 0 && found[0]?.status === "rejected") throw found[0].reason;
  return [...new Set(addresses)];
}

/** The entries of a comma-separated list. gRPC's `dns:///` means the same as no scheme. */
export function splitEntries(names: string): string[] {
  return names
    .split(",")
    .map((name) => name.trim().replace(/^dns:\/\/\//, ""))
    .filter((name) => name !== "");
}

/**
 * A look-up of a list, to be repeated. Each entry is resolved alone, and one that fails keeps its last addresses and is
 * logged once. The look-up rejects only when no address is known at all.
 */
export function memberLookup(
  names: string,
  { resolver, port, journal }: { resolver: Resolver; port: number; journal: Journal },
): () => Promise<readonly string[]> {
  const entries = splitEntries(names).map((name) => ({
    name,
    addresses: [] as readonly string[],
    isLogged: false,
  }));
  return async () => {
    const failures = new Map<(typeof entries)[number], unknown>();
    await Promise.all(
      entries.map(async (entry) => {
        try {
          entry.addresses = await findMembers(entry.name, resolver, port);
          entry.isLogged = false;
        } catch (error) {
          failures.set(entry, error);
        }
      }),
    );
    const addresses = [...new Set(entries.flatMap((entry) => entry.addresses))];
    for (const [entry, err] of failures) {
      if (addresses.length === 0) throw err;
      if (!entry.isLogged) journal.log("warn", "name not resolved", { name: entry.name, err });
      entry.isLogged = true;
    }
    return addresses;
  };
}

export function splitHost(name: string, portWhenLeftOut: number): { host: string; port: number } {
  const found = /^(\[[^\]]+\]|[^:]+)(?::(\d+))?$/.exec(name);
  // An address of IPv6 without brackets has no port.
  if (found === null) return { host: name, port: portWhenLeftOut };
  const host = found[1]!.replace(/^\[(.*)\]$/, "$1");
  return { host, port: found[2] === undefined ? portWhenLeftOut : Number(found[2]) };
}

function joined(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
