/** Reads the TLS settings of `memberlist`, which encrypt the gossip between cluster members. */

import { readFile } from "node:fs/promises";
import type { TcpTransportOptions } from "../../../adapters/cluster/memberlist/tcp.ts";
import type { Config } from "../../../core/config/config.ts";
import { tlsCiphers, toOpenSslVersion } from "../../../core/config/tls.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";

/**
 * Returns the TLS options for accepting connections (`server`) and for opening them (`client`), or
 * undefined if TLS is off. With a CA, connecting members must present a certificate.
 */
export async function readGossipTls(config: Config): Promise<TcpTransportOptions["tls"]> {
  if (!config.bool("memberlist.tls_enabled")) return undefined;
  const text = (key: string) => config.text(`memberlist.${key}`);
  const readPem = async (key: string) => {
    const path = text(key);
    return path === "" ? undefined : await readFile(path, "utf8");
  };
  const [cert, key, ca] = await Promise.all(
    ["tls_cert_path", "tls_key_path", "tls_ca_path"].map(readPem),
  );
  if (ca === undefined) await loadSystemCaCertificates();
  const versions = { minVersion: toOpenSslVersion(text("tls_min_version")) ?? "TLSv1.2" } as const;
  const ciphers = tlsCiphers(text("tls_cipher_suites"))?.join(":");
  const sharedOptions = {
    ...versions,
    ...(cert !== undefined && { cert }),
    ...(key !== undefined && { key }),
    ...(ca !== undefined && { ca }),
    ...(ciphers !== undefined && { ciphers }),
  };
  const servername = text("tls_server_name");
  return {
    server: {
      ...sharedOptions,
      requestCert: ca !== undefined,
      rejectUnauthorized: ca !== undefined,
    },
    client: {
      ...sharedOptions,
      rejectUnauthorized: !config.bool("memberlist.tls_insecure_skip_verify"),
      ...(servername !== "" && { servername }),
    },
  };
}
