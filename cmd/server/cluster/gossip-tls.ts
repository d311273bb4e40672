/** Reads the TLS settings of `memberlist`, which encrypt the gossip between cluster members. */

import type { TcpTransportOptions } from "../../../adapters/cluster/memberlist/tcp.ts";
import type { Config } from "../../../core/config/config.ts";
import { tlsCiphers, toOpenSslVersion } from "../../../core/config/tls.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";
import { readClientTls } from "../../platform/client-tls.ts";

/**
 * Returns the TLS options for accepting connections (`server`) and for opening them (`client`), or
 * undefined if TLS is off. With a CA, connecting members must present a certificate.
 */
export async function readGossipTls(config: Config): Promise<TcpTransportOptions["tls"]> {
  const tls = readClientTls(config, "memberlist");
  if (tls === undefined) return undefined;
  const { ca, cert, key, servername, rejectUnauthorized } = tls;
  if (ca === undefined) await loadSystemCaCertificates();
  const ciphers = tlsCiphers(config.text("memberlist.tls_cipher_suites"))?.join(":");
  const sharedOptions = {
    minVersion: toOpenSslVersion(config.text("memberlist.tls_min_version")) ?? "TLSv1.2",
    ...(cert !== undefined && { cert }),
    ...(key !== undefined && { key }),
    ...(ca !== undefined && { ca }),
    ...(ciphers !== undefined && { ciphers }),
  } as const;
  const hasCa = ca !== undefined;
  return {
    server: { ...sharedOptions, requestCert: hasCa, rejectUnauthorized: hasCa },
    client: { ...sharedOptions, rejectUnauthorized, ...(servername && { servername }) },
  };
}
