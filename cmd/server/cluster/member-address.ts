/** Where other processes find this one, when the configuration does not say it. */
import { networkInterfaces } from "node:os";

/** Of the first of these interfaces that the machine has, else of eth0 or en0, else its own. */
export function firstAddress(names: readonly string[]): string {
  const interfaces = networkInterfaces();
  for (const name of names.length > 0 ? names : ["eth0", "en0"]) {
    const [found] = advertisable(interfaces[name] ?? []);
    if (found !== undefined) return found;
  }
  return "127.0.0.1";
}

/** Best first: IPv4, then IPv6, then link-local addresses, which other hosts can seldom reach. */
export function advertisable(addresses: readonly { readonly address: string }[]): string[] {
  const rank = (address: string) =>
    (/^(169\.254\.|fe[89ab].:)/i.test(address) ? 2 : 0) + (address.includes(":") ? 1 : 0);
  return addresses.map(({ address }) => address).sort((a, b) => rank(a) - rank(b));
}

export function joinHost(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
