/**
 * Checks the URLs to which the ruler sends alerts and samples, against server-side request forgery
 * (SSRF). Above all, the ruler must not contact a cloud metadata service, which hands out the
 * machine's credentials.
 */
import { BadRequest } from "../../model/errors.ts";
import type { Resolver } from "../../ports/resolver.ts";

/** These match hosts as normalised by URL, which gives each address a single form. */
const METADATA_HOSTS = [
  /^169\.254\.\d+\.\d+$/,
  /^\[(::|::ffff:|64:ff9b::)(a9fe:[\da-f]+|6464:64c8|a83f:8110|c000:c0)\]$/, // IPv4 within IPv6
  /^\[fe[89ab][\da-f]:/, // Link-local
  /^\[(fd00:ec2::[\da-f]+|fd20:ce::254)\]$/, // Amazon, Google
  /^(100\.100\.100\.200|168\.63\.129\.16|192\.0\.0\.192)$/, // Alibaba, Azure, Oracle
  /^metadata\.(google\.internal|goog)\.?$/,
];

/** Returns whether a host name, IPv4 address or IPv6 address belongs to a metadata service. */
export function isMetadataHost(host: string): boolean {
  const isBareIpv6 = /^[^[].*:/.test(host);
  // A URL needs brackets around an IPv6 address, and does not allow a zone such as `%eth0`.
  const urlHost = isBareIpv6 ? `[${host.replace(/%.*/, "")}]` : host;
  const { hostname } = new URL(`http://${urlHost}`);
  return METADATA_HOSTS.some((pattern) => pattern.test(hostname));
}

/** Throws BadRequest without quoting the URL, which may contain a password. */
export function parseTargetUrl(text: string): URL {
  if (!/^https?:\/\//i.test(text) || !URL.canParse(text))
    throw new BadRequest("want an address that begins with http:// or https://");
  const url = new URL(text);
  if (isMetadataHost(url.hostname))
    throw new BadRequest(`${url.hostname} is a cloud metadata address and is not allowed`);
  return url;
}

/**
 * Throws BadRequest if the host resolves to a metadata address. An unresolvable host passes, since
 * a proxy may resolve it.
 */
export async function checkResolved(text: string, resolver: Resolver): Promise<void> {
  const { hostname } = parseTargetUrl(text);
  const addresses = await resolver.addresses(hostname.replace(/^\[|\]$/g, "")).catch(() => []);
  const found = addresses.find(isMetadataHost);
  if (found !== undefined)
    throw new BadRequest(`${hostname} resolves to ${found}, a cloud metadata address`);
}

/**
 * Returns whether a URL matches the allow list, whose entries are `host`, `host:port` or
 * `*.domain`. An empty list allows every URL.
 */
export function isAllowed(text: string, allowed: readonly string[]): boolean {
  const { hostname, port, protocol } = new URL(text);
  const names = [hostname, `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`];
  const matches = (entry: string) =>
    names.some((name) => (entry.startsWith("*.") ? name.endsWith(entry.slice(1)) : name === entry));
  return allowed.length === 0 || allowed.some((entry) => matches(entry.toLowerCase()));
}
