/**
 * Selects the proxy for a URL from environment variables, following Go's rules.
 * HTTP_PROXY or HTTPS_PROXY is chosen by the URL's scheme. NO_PROXY is `*` or a list of:
 * - `example.com`: that host and its subdomains
 * - `.example.com` or `*.example.com`: only the subdomains
 * - `10.1.2.3` or `10.0.0.0/8`: an IP address or a network
 * - `example.com:9000`: only that port
 * Lowercase variable names are used if the uppercase ones are unset. Localhost is never proxied.
 */

import { inNetwork, isLoopback, parseAddress, parseNetwork } from "../../core/lib/net/addresses.ts";
import type { Env } from "./env.ts";

/** Returns the proxy's URL, or undefined for a direct connection. */
export function resolveProxy(url: URL, env: Env): string | undefined {
  const name = /^(https|wss):$/.test(url.protocol) ? "HTTPS_PROXY" : "HTTP_PROXY";
  const proxy = readVariable(env, name);
  if (proxy === "" || bypassesProxy(url, readVariable(env, "NO_PROXY"))) return undefined;
  // A proxy without a scheme is an HTTP proxy.
  return /^[a-z0-9]+:\/\//i.test(proxy) ? proxy : `http://${proxy}`;
}

function readVariable(env: Env, name: string): string {
  return env[name] || env[name.toLowerCase()] || "";
}

function bypassesProxy({ hostname, port, protocol }: URL, noProxy: string): boolean {
  // Remove the brackets of an IPv6 address and the trailing dot of a name.
  const host = hostname.replace(/^\[|\]$|\.$/g, "").toLowerCase();
  if (host === "localhost" || isLoopback(host)) return true;
  const targetPort = port || (/^(https|wss):$/.test(protocol) ? "443" : "80");
  return noProxy
    .split(",")
    .some((entry) => matchesEntry(entry.trim().toLowerCase(), host, targetPort));
}

/** Matches `[IPv6 address]` or a name without colons, and then an optional `:port`. */
const HOST_AND_PORT = /^(?:\[(.*)\]|([^:]*))(?::(\d+))?$/;

/** Whether one entry of NO_PROXY covers the host and port. */
function matchesEntry(entry: string, host: string, port: string): boolean {
  if (entry === "*") return true;
  if (entry === "") return false;
  const [, bracketedAddress, plainName, entryPort] = entry.match(HOST_AND_PORT) ?? [];
  // An IPv6 address without brackets does not match the pattern and is used whole.
  const name = bracketedAddress ?? plainName ?? entry;
  if (entryPort !== undefined && entryPort !== port) return false;
  const address = parseAddress(host);
  if (address !== undefined) {
    const network = parseNetwork(name);
    return network !== undefined && inNetwork(address, network);
  }
  // `example.com`, `.example.com` and `*.example.com` all give `.example.com`.
  const subdomainSuffix = name.replace(/^\*?\.?/, ".");
  const isOnlyForSubdomains = /^\*?\./.test(name);
  return host.endsWith(subdomainSuffix) || (!isOnlyForSubdomains && host === name);
}
