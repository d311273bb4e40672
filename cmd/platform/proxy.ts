/**
 * Selects the proxy for a URL from environment variables, following Go's rules.
 * HTTP_PROXY or HTTPS_PROXY is chosen by the URL's scheme. NO_PROXY is `*` or a list of:
 * - `example.com`: that host and its subdomains
 * - `.example.com` or `*.example.com`: only the subdomains
 * - `10.1.2.3` or `10.0.0.0/8`: an IP address or a network
 * - `example.com:9000`: only that port
 * Lowercase variable names are used if the uppercase ones are unset. Localhost is never proxied.
 */
import { BlockList, isIP } from "node:net";
import type { Env } from "./env.ts";

/** Returns the proxy's URL, or undefined for a direct connection. */
export function resolveProxy(url: URL, env: Env): string | undefined {
  const name = /^(https|wss):$/.test(url.protocol) ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = readVariable(env, name);
  if (proxy === "" || bypassesProxy(url, readVariable(env, "NO_PROXY"))) return undefined;
  return /^[a-z0-9]+:\/\//i.test(proxy) ? proxy : `http://${proxy}`;
}

function readVariable(env: Env, name: string): string {
  return env[name] || env[name.toLowerCase()] || "";
}

function bypassesProxy({ hostname, port, protocol }: URL, noProxy: string): boolean {
  const host = hostname.replace(/^\[|\]$|\.$/g, "").toLowerCase();
  if (host === "localhost" || (isIP(host) !== 0 && isWithin(host, "127.0.0.0/8", "::1")))
    return true;
  const targetPort = port || (/^(https|wss):$/.test(protocol) ? "443" : "80");
  return noProxy.split(",").some((item) => {
    const text = item.trim().toLowerCase();
    if (text === "*") return true;
    if (text === "") return false;
    const [, bracketed, bare, entryPort] = text.match(/^(?:\[(.*)\]|([^:]*))(?::(\d+))?$/) ?? [];
    const name = bracketed ?? bare ?? text;
    if (entryPort !== undefined && entryPort !== targetPort) return false;
    if (isIP(host) !== 0) return isWithin(host, name);
    const suffix = name.replace(/^\*?\.?/, ".");
    return host.endsWith(suffix) || (!/^\*?\./.test(name) && host === name);
  });
}

/** Whether the address equals one of the addresses or is in one of the networks. */
function isWithin(address: string, ...networks: readonly string[]): boolean {
  const list = new BlockList();
  for (const network of networks) {
    const [base = "", bits] = network.split("/");
    const family = isIP(base);
    if (family === 0 || (bits !== undefined && !(Number(bits) <= (family === 4 ? 32 : 128))))
      continue;
    const type = family === 4 ? "ipv4" : "ipv6";
    if (bits === undefined) list.addAddress(base, type);
    else list.addSubnet(base, Number(bits), type);
  }
  return list.check(address, isIP(address) === 4 ? "ipv4" : "ipv6");
}
