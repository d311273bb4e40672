/** Looks up IP addresses in a MaxMind GeoIP database. */
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
// mmdb-lib is the only reader of this format without platform-specific code.
import { Reader, type Response } from "mmdb-lib";

/**
 * Returns a function that gives the record for an IP address, or undefined if there is none. Throws
 * if the database cannot be read.
 */
export function openGeoIpDatabase(path: string): (address: string) => unknown {
  const reader = new Reader<Response>(readFileSync(path));
  // The reader would interpret any string as an address.
  return (address) => (isIP(address) === 0 ? undefined : (reader.get(address) ?? undefined));
}
