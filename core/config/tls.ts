/**
 * Helpers for the TLS settings of the HTTP listeners. The settings use Go's names for versions and
 * cipher suites, which this file maps to OpenSSL's. Insecure ones are omitted.
 */

import { splitList } from "../lib/text/split-list.ts";
import type { Config } from "./config.ts";

/** A block that configures an HTTP listener and its TLS. */
export type ListenerBlock = "server" | "internal_server";

export function enabledListeners(config: Config): readonly ListenerBlock[] {
  return config.bool("internal_server.enable") ? ["server", "internal_server"] : ["server"];
}

const VERSIONS: Readonly<Record<string, "TLSv1.2" | "TLSv1.3">> = {
  VersionTLS12: "TLSv1.2",
  VersionTLS13: "TLSv1.3",
};

/** TLS 1.3 suites map to "", because they are not configurable, as in Go. */
const SUITES: Readonly<Record<string, string>> = {
  TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256: "ECDHE-ECDSA-AES128-GCM-SHA256",
  TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256: "ECDHE-RSA-AES128-GCM-SHA256",
  TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384: "ECDHE-ECDSA-AES256-GCM-SHA384",
  TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384: "ECDHE-RSA-AES256-GCM-SHA384",
  TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-ECDSA-CHACHA20-POLY1305",
  TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256: "ECDHE-RSA-CHACHA20-POLY1305",
  TLS_AES_128_GCM_SHA256: "",
  TLS_AES_256_GCM_SHA384: "",
  TLS_CHACHA20_POLY1305_SHA256: "",
};

export const TLS_VERSIONS = Object.keys(VERSIONS);
export const TLS_SUITES = Object.keys(SUITES);

/** Returns undefined for an empty or unknown name. */
export function toOpenSslVersion(name: string): "TLSv1.2" | "TLSv1.3" | undefined {
  return Object.hasOwn(VERSIONS, name) ? VERSIONS[name] : undefined;
}

/**
 * Converts a comma-separated list of Go's cipher suite names to OpenSSL's, in the same order.
 * Returns undefined if the list has no TLS 1.2 suite.
 */
export function tlsCiphers(names: string): readonly string[] | undefined {
  const suites = splitList(names).map((name) => SUITES[name] ?? "");
  const chosen = suites.filter((name) => name !== "");
  return chosen.length === 0 ? undefined : chosen;
}
