/** TLS certificates and the proxy of the client's connections. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { createSecureContext } from "node:tls";
import type { Transport } from "../../core/remote/transport.ts";
import { type Flags, UsageError } from "../common/flags.ts";
import { proxyOf } from "../common/proxy.ts";
import { readOptionFile } from "./option-file.ts";

/** Throws UsageError when files cannot be read or hold something else, or a proxy is no address. */
export function transportOf(flags: Flags): Transport {
  const tls = { ...trusted(flags), ...shown(flags), ...unchecked(flags) };
  const proxy = chosenProxy(flags);
  return {
    ...(Object.keys(tls).length > 0 && { tls }),
    ...(proxy !== undefined && { proxy }),
  };
}

function trusted(flags: Flags): { ca?: string } {
  const file = flags.text("ca-cert");
  if (file === undefined) return {};
  const ca = readOptionFile("ca-cert", file);
  if (!/-----BEGIN [A-Z ]*CERTIFICATE-----/.test(ca))
    throw new UsageError(`--ca-cert ${file} has no certificate, want PEM`);
  checked({ ca }, `--ca-cert ${file} has a certificate that cannot be read`);
  return { ca };
}

function shown(flags: Flags): { cert?: string; key?: string } {
  const [certFile, keyFile] = [flags.text("cert"), flags.text("key")];
  if (certFile === undefined && keyFile === undefined) return {};
  if (certFile === undefined || keyFile === undefined)
    throw new UsageError("--cert and --key are wanted together");
  const [cert, key] = [readOptionFile("cert", certFile), readOptionFile("key", keyFile)];
  checked({ cert, key }, `--cert ${certFile} and --key ${keyFile} are no pair in PEM`);
  return { cert, key };
}

function unchecked(flags: Flags): { rejectUnauthorized?: boolean } {
  return flags.on("tls-skip-verify") ? { rejectUnauthorized: false } : {};
}

/** Asked later, Bun says of a wrong file that the address may have a typo. */
function checked(options: { ca?: string; cert?: string; key?: string }, problem: string): void {
  try {
    createSecureContext(options);
    // Deno takes a key of another certificate.
    const { cert, key } = options;
    if (cert && key && !new X509Certificate(cert).checkPrivateKey(createPrivateKey(key)))
      throw new Error("the key is not the certificate's");
  } catch (error) {
    throw new UsageError(`${problem}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function chosenProxy(flags: Flags): string | undefined {
  const { env } = process;
  const url = new URL(flags.text("addr") ?? "http://localhost");
  const named = proxyOf(url, env);
  const own = flags.text("proxy-url");
  if (own !== undefined) {
    // An address with a password in it is not for messages.
    if (!/^https?:\/\//.test(own) || !URL.canParse(own))
      throw new UsageError("--proxy-url is no address, want http://host:port");
    return own;
  }
  return flags.on("envproxy") ? named : undefined;
}
