/** TLS certificates and the proxy of the client's connections. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { Transport } from "../../core/lib/net/transport.ts";
import { resolveProxy } from "../platform/proxy.ts";
import { type Flags, UsageError } from "../terminal/flags.ts";
import { readOptionFile } from "./option-file.ts";

/** Throws UsageError for an unreadable or invalid certificate file, or an invalid proxy URL. */
export function createTransport(flags: Flags): Transport {
  const tls = {
    ...loadCaCertificate(flags),
    ...loadClientCertificate(flags),
    ...readSkipVerify(flags),
  };
  const proxy = chooseProxy(flags);
  return {
    ...(Object.keys(tls).length > 0 && { tls }),
    ...(proxy !== undefined && { proxy }),
  };
}

function loadCaCertificate(flags: Flags): { ca?: string } {
  const file = flags.text("ca-cert");
  if (file === undefined) return {};
  const ca = readOptionFile("ca-cert", file);
  if (!/-----BEGIN [A-Z ]*CERTIFICATE-----/.test(ca))
    throw new UsageError(`--ca-cert ${file} has no certificate, want PEM`);
  validateTls({ ca }, `--ca-cert ${file} has a certificate that cannot be read`);
  return { ca };
}

function loadClientCertificate(flags: Flags): { cert?: string; key?: string } {
  const certFile = flags.text("cert");
  const keyFile = flags.text("key");
  if (certFile === undefined && keyFile === undefined) return {};
  if (certFile === undefined || keyFile === undefined)
    throw new UsageError("--cert and --key are wanted together");
  const cert = readOptionFile("cert", certFile);
  const key = readOptionFile("key", keyFile);
  validateTls({ cert, key }, `--cert ${certFile} and --key ${keyFile} are no pair in PEM`);
  return { cert, key };
}

function readSkipVerify(flags: Flags): { rejectUnauthorized?: boolean } {
  return flags.on("tls-skip-verify") ? { rejectUnauthorized: false } : {};
}

/**
 * Validates early, because at connection time Bun reports a bad file as a possible typo in the URL.
 */
function validateTls(options: { ca?: string; cert?: string; key?: string }, problem: string): void {
  try {
    createSecureContext(options);
    // Deno accepts a key that does not match the certificate.
    const { cert, key } = options;
    if (cert && key && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
      throw new Error("the key is not the certificate's");
  } catch (error) {
    throw new UsageError(`${problem}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function chooseProxy(flags: Flags): string | undefined {
  const { env } = process;
  const url = new URL(flags.text("addr") ?? "http://localhost");
  const envProxy = resolveProxy(url, env);
  const flagProxy = flags.text("proxy-url");
  if (flagProxy !== undefined) {
    // The message omits the URL, which may contain a password.
    if (!/^https?:\/\//.test(flagProxy) || !URL.canParse(flagProxy))
      throw new UsageError("--proxy-url is no address, want http://host:port");
    return flagProxy;
  }
  return flags.on("envproxy") ? envProxy : undefined;
}
