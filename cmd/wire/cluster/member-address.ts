/** Where other processes find this one, when the configuration does not say it. */
import { networkInterfaces } from "node:os";

/** Of the first of these interfaces that the machine has, else of eth0 or en0, else its own. */
export function firstAddress(names: readonly string[]): string {
  const interfaces = networkInterfaces();
  for (const name of names.length > 0 ? names : ["eth0", "en0"]) {
    const found =
      interfaces[name]?.find(({ family }) => family === "IPv4") ?? interfaces[name]?.[0];
    if (found !== undefined) return found.address;
  }
  return "127.0.0.1";
}

export function joinHost(host: string, port: number): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
