/**
 * Loads the system's CA certificates from the same locations as Go, so that lokits trusts the same
 * servers as Loki. The JavaScript runtime alone finds only certificates with OpenSSL hash symlinks,
 * which a certificate mounted into a container lacks.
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
const MAX_FILE_BYTES = 16 << 20;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

let installed: Promise<string | undefined> | undefined;

/**
 * Adds the system's CA certificates to the defaults of `node:tls`. Call this before connecting; the
 * files are read only once.
 * Returns all trusted certificates as PEM, to be passed to Bun's `fetch`, which ignores those
 * defaults. Returns undefined if the URL does not use TLS or there was nothing to add.
 */
export async function loadSystemCaCertificates(url = "https:"): Promise<string | undefined> {
  if (!/^(https|wss):/i.test(url)) return undefined;
  installed ??= install();
  return await installed;
}

async function install(): Promise<string | undefined> {
  const tls = await import("node:tls");
  const { X509Certificate } = await import("node:crypto");
  const stripNewlines = (pem: string) => pem.replaceAll("\n", "");
  const trusted = new Map(tls.getCACertificates("default").map((pem) => [stripNewlines(pem), pem]));
  const { size: defaultCount } = trusted;
  for (const pem of readSystemCaCertificates(process.env)) {
    if (trusted.has(stripNewlines(pem))) continue;
    try {
      // Parsing validates the certificate.
      trusted.set(stripNewlines(pem), new X509Certificate(pem).toString());
    } catch {
      // An invalid certificate must not prevent the others from loading.
    }
  }
  if (trusted.size === defaultCount) return undefined;
  const all = [...trusted.values()];
  tls.setDefaultCACertificates(all);
  return all.join("\n");
}

function readSystemCaCertificates({
  SSL_CERT_FILE: bundle,
  SSL_CERT_DIR: folders,
}: Env): Set<string> {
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
    if (!info.isFile() || info.size > MAX_FILE_BYTES) return [];
    return readFileSync(path, "latin1").match(CERTIFICATE) ?? [];
  } catch {
    return [];
  }
}
