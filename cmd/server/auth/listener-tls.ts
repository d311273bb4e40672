/**
 * Reads the HTTPS certificate and TLS options from the configuration. The server has up to two HTTP
 * listeners, configured by the blocks `server` and `internal_server`; `block` selects one.
 */
import type { TlsProxyConfig } from "../../../adapters/runtime/bun/tls-proxy.ts";
import type { Config } from "../../../core/config/config.ts";
import { type ListenerBlock, tlsCiphers, toOpenSslVersion } from "../../../core/config/tls.ts";
import type { ReadText } from "../../../core/server/auth/reload.ts";

export function isTlsEnabled(
  config: Pick<Config, "text">,
  block: ListenerBlock = "server",
): boolean {
  return ["cert", "cert_file"].some(
    (name) => config.text(`${block}.http_tls_config.${name}`) !== "",
  );
}

/** Names the TLS settings and files for an error message. */
export function describeTlsSettings(config: Config, block: ListenerBlock = "server"): string {
  const files = ["cert_file", "key_file", "client_ca_file"].flatMap((name) => {
    const file = config.text(`${block}.http_tls_config.${name}`);
    return file === "" ? [] : [`${name} ${file}`];
  });
  return files.length === 0
    ? `${block}.http_tls_config`
    : `${block}.http_tls_config (${files.join(", ")})`;
}

/**
 * Reads a listener's TLS settings. A file such as `cert_file` takes precedence over the inline
 * `cert`.
 */
export async function readListenerTls(
  config: Pick<Config, "text">,
  read: ReadText,
  block: ListenerBlock = "server",
): Promise<TlsProxyConfig> {
  const readPem = async (name: string) => {
    const file = config.text(`${block}.http_tls_config.${name}_file`);
    return file === "" ? config.text(`${block}.http_tls_config.${name}`) : await read(file);
  };
  const mode = config.text(`${block}.http_tls_config.client_auth_type`);
  const requiresClientCert = mode === "RequireAndVerifyClientCert";
  const verifiesClientCert = requiresClientCert || mode === "VerifyClientCertIfGiven";
  return {
    cert: await readPem("cert"),
    key: await readPem("key"),
    clients: verifiesClientCert
      ? { authority: await readPem("client_ca"), areRequired: requiresClientCert }
      : undefined,
    minVersion: toOpenSslVersion(config.text(`${block}.tls_min_version`)) ?? "TLSv1.2",
    ciphers: tlsCiphers(config.text(`${block}.tls_cipher_suites`))?.join(":"),
  };
}
