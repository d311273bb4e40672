/** Reads the TLS settings that the clients of gRPC, gossip and memcached have in common. */
import { readFileSync } from "node:fs";
import type { Config } from "../../core/config/config.ts";

/** Returns undefined if TLS is off. Throws if a certificate or key file cannot be read. */
export function readClientTls(config: Config, block: string) {
  if (!config.bool(`${block}.tls_enabled`)) return undefined;
  const read = (key: string) => {
    const path = config.text(`${block}.${key}`);
    return path === "" ? undefined : readFileSync(path);
  };
  return {
    ca: read("tls_ca_path"),
    cert: read("tls_cert_path"),
    key: read("tls_key_path"),
    servername: config.text(`${block}.tls_server_name`) || undefined,
    rejectUnauthorized: !config.bool(`${block}.tls_insecure_skip_verify`),
  };
}
