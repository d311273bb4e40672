/**
 * Lets commands find the credential of a server on this machine that only its owner may read. The
 * server keeps it in a private file named after its port.
 *
 * The credential ends with the server's process, so a program that takes over the port after a
 * crash gains nothing from it.
 */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { isLoopback } from "../../core/lib/net/addresses.ts";

export interface LocalServer {
  /** The origin at which the server listens, such as `http://127.0.0.1:3100`. */
  readonly origin: string;
  readonly token: string;
}

/** The `RuntimeDirectory` of the systemd unit, whose user has no home directory. */
const SERVICE_FOLDER = "/run/lokits";

/**
 * Returns the token for `baseUrl`, and the URL to send it to. That URL has the server's own address
 * in place of `localhost`, because another account may listen on the other loopback address.
 */
export function findLocalServer(baseUrl: string): { baseUrl: string; token: string } | undefined {
  const url = new URL(baseUrl);
  for (const getFolder of [getUserFolder, () => SERVICE_FOLDER]) {
    const server = readRunningServer(getFolder, url.port);
    if (server === undefined) continue;
    const { protocol, hostname } = new URL(server.origin);
    const { token } = server;
    if (protocol !== url.protocol) continue;
    if (hostname === url.hostname) return { baseUrl, token };
    if (url.hostname !== "localhost" || !isLoopback(hostname)) continue;
    // With TLS, the certificate identifies the server, and it may be valid for `localhost` only.
    if (protocol === "https:") return { baseUrl, token };
    return { baseUrl: baseUrl.replace(/localhost/i, hostname), token };
  }
  return undefined;
}

/** Writes this process's file, and returns the function that removes it. */
export function registerLocalServer(server: LocalServer): () => void {
  const isService = process.env["RUNTIME_DIRECTORY"] === SERVICE_FOLDER;
  const folder = isService ? SERVICE_FOLDER : getUserFolder();
  const path = getPath(folder, new URL(server.origin).port);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  writeFileSync(path, JSON.stringify({ ...server, pid: process.pid }), { mode: 0o600 });
  return () => rmSync(path, { force: true });
}

/** Returns undefined if there is no readable file, or if its process has ended. */
function readRunningServer(getFolder: () => string, port: string): LocalServer | undefined {
  try {
    const { origin, token, pid } = JSON.parse(readFileSync(getPath(getFolder(), port), "utf8"));
    process.kill(pid, 0);
    return { origin: new URL(origin).origin, token };
  } catch {
    return undefined;
  }
}

/** Throws for an account without a home directory. */
function getUserFolder(): string {
  return join(homedir(), ".local/state/lokits");
}

function getPath(folder: string, port: string): string {
  return join(folder, `server-${port}.json`);
}
