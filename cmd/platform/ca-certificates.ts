/**
 * Makes TLS clients trust the certificate authorities that a Go program would. By itself the runtime finds only those
 * with OpenSSL's hash links, which a certificate mounted into a container does not have.
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import type { Env } from "./env.ts";

/** The CA bundles of Debian, Red Hat, SUSE and Alpine. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];
const FOLDERS = ["/etc/ssl/certs", "/etc/pki/tls/certs"];
const FILE_BYTES_MAX = 16 << 20;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

let installed: Promise<string | undefined> | undefined;

/**
 * To be awaited before a connection. Reads the files once, and not at all for a URL without TLS. Sets the default of
 * `node:tls`, and returns all authorities for Bun's `fetch`, which ignores that; undefined if there are none to add.
 */
export async function trustSystemAuthorities(url = "https:"): Promise<string | undefined> {
  if (!/^(https|wss):/i.test(url)) return undefined;
  installed ??= install();
  return await installed;
}

async function install(): Promise<string | undefined> {
  const tls = await import("node:tls");
  // Older releases of Node and Deno have only NODE_EXTRA_CA_CERTS and DENO_CERT.
  if (typeof tls.setDefaultCACertificates !== "function") return undefined;
  const { X509Certificate } = await import("node:crypto");
  const compact = (pem: string) => pem.replaceAll("\n", "");
  const trusted = new Map(tls.getCACertificates("default").map((pem) => [compact(pem), pem]));
  const { size } = trusted;
  for (const pem of readSystemAuthorities(process.env)) {
    if (trusted.has(compact(pem))) continue;
    try {
      trusted.set(compact(pem), new X509Certificate(pem).toString());
    } catch {
      // An invalid certificate must not prevent the others from loading.
    }
  }
  if (trusted.size === size) return undefined;
  const all = [...trusted.values()];
  tls.setDefaultCACertificates(all);
  return all.join("\n");
}

function readSystemAuthorities({ SSL_CERT_FILE: bundle, SSL_CERT_DIR: folders }: Env): Set<string> {
  const files = [
    ...(bundle ? [bundle] : BUNDLES),
    ...(folders ? folders.split(delimiter) : FOLDERS).flatMap(listFolder),
  ];
  return new Set(files.flatMap(readCertificates));
}

function listFolder(folder: string): string[] {
  try {
    return readdirSync(folder).map((name) => join(folder, name));
  } catch {
    return [];
  }
}

function readCertificates(path: string): string[] {
  try {
    const info = statSync(path);
    if (!info.isFile() || info.size > FILE_BYTES_MAX) return [];
    return readFileSync(path, "latin1").match(CERTIFICATE) ?? [];
  } catch {
    return [];
  }
}
