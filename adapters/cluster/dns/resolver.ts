/** The system's DNS resolver. Like other programs, it also honours `/etc/hosts`. */
import type { SrvRecord } from "node:dns";
import { lookup, resolveSrv } from "node:dns/promises";
import { readFile } from "node:fs/promises";
import { Unavailable } from "../../../core/model/errors.ts";
import type { Resolver, ServiceRecord } from "../../../core/ports/resolver.ts";

/** resolv.conf(5) caps the `ndots` option at this value. */
const MAX_NDOTS = 15;

export const systemResolver: Resolver = {
  addresses: async (host) => {
    const found = await lookup(host, { all: true }).catch(rethrowAsUnavailable(host));
    return [...new Set(found.map(({ address }) => address))];
  },
  services: async (name) => {
    const resolvConf = await readFile("/etc/resolv.conf", "utf8").catch(() => "");
    return await searchServices(name, resolvConf, resolveSrv);
  },
};

/**
 * Looks up SRV records, trying each domain in the search list of `resolvConf`, the text of resolv.conf.
 * The runtime's own lookup tries only the literal name.
 */
export async function searchServices(
  name: string,
  resolvConf: string,
  resolve: (name: string) => Promise<SrvRecord[]>,
): Promise<ServiceRecord[]> {
  let failure: unknown = { code: "ENOTFOUND" };
  for (const candidate of searchNames(name, resolvConf)) {
    try {
      const found = await resolve(candidate);
      if (found.length > 0) return found.map(({ name: host, port }) => ({ host, port }));
    } catch (error) {
      // A server failure is more useful to report than "name not found".
      if (!/^ENO(TFOUND|DATA)$/.test((error as { code?: string }).code ?? "")) failure = error;
    }
  }
  return rethrowAsUnavailable(name)(failure);
}

/** The names to try, in the order of resolv.conf(5). */
export function searchNames(name: string, resolvConf: string): string[] {
  if (name.endsWith(".")) return [name.slice(0, -1)];
  let domains: string[] = [];
  let ndots = 1;
  for (const line of resolvConf.split("\n")) {
    const [keyword, ...words] = line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/);
    if (keyword === "search" || keyword === "domain") domains = words;
    const option = keyword === "options" && words.findLast((word) => /^ndots:\d+$/.test(word));
    if (option) ndots = Math.min(MAX_NDOTS, Number(option.slice("ndots:".length)));
  }
  // Remove the trailing dot of an absolute domain, or the two dots that the root domain "." leaves.
  const searched = domains.map((domain) => `${name}.${domain}`.replace(/\.{1,2}$/, ""));
  return [...new Set(name.split(".").length > ndots ? [name, ...searched] : [...searched, name])];
}

function rethrowAsUnavailable(name: string): (cause: unknown) => never {
  return (cause) => {
    const code = (cause as { code?: string }).code ?? String(cause);
    throw new Unavailable(`${name}: ${code}`, { cause });
  };
}
