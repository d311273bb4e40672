/**
 * A memcached client that shards keys by rendezvous hashing, so that a server change moves few
 * keys. It is hand-written because no npm client is maintained and only two commands are needed.
 */

import { createHash } from "node:crypto";
import { fnv1 } from "../../core/lib/bytes/fnv1.ts";
import type { Cache } from "../../core/ports/cache.ts";
import { ServerConnection, type ServerOptions } from "./server-connection.ts";

export interface MemcachedOptions extends Omit<ServerOptions, "host" | "port"> {
  /** Returns the current `host:port` of each server. */
  readonly servers: () => readonly string[];
  readonly expirationSeconds: number;
  /** Larger values are not sent; 0 for no limit. */
  readonly maxItemBytes: number;
  /** The maximum number of keys in one `get` request. */
  readonly maxKeysPerRequest: number;
}

export class MemcachedCache implements Cache {
  readonly #options: MemcachedOptions;
  readonly #servers = new Map<string, ServerConnection>();

  constructor(options: MemcachedOptions) {
    this.#options = options;
  }

  async get(keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const encodedKeys = keys.map(encodeKey);
    const byServer = new Map<ServerConnection, Set<string>>();
    for (const encodedKey of encodedKeys) {
      const server = this.#pickServer(encodedKey);
      if (server === undefined) continue;
      byServer.getOrInsertComputed(server, () => new Set()).add(encodedKey);
    }
    const { maxKeysPerRequest } = this.#options;
    const requests = [...byServer].flatMap(([server, serverKeys]) => {
      const all = [...serverKeys];
      const count = Math.ceil(all.length / maxKeysPerRequest);
      return Array.from({ length: count }, (_, batch) =>
        server.get(all.slice(batch * maxKeysPerRequest, (batch + 1) * maxKeysPerRequest)),
      );
    });
    const found = new Map((await Promise.all(requests)).flatMap((values) => [...values]));
    return encodedKeys.map((encodedKey) => found.get(encodedKey));
  }

  async put(key: string, value: Uint8Array): Promise<void> {
    const { maxItemBytes, expirationSeconds } = this.#options;
    if (maxItemBytes > 0 && value.length > maxItemBytes) return;
    const encodedKey = encodeKey(key);
    await this.#pickServer(encodedKey)?.set(encodedKey, value, expirationSeconds);
  }

  close(): void {
    for (const server of this.#servers.values()) server.close();
  }

  /** Picks the server with the highest hash of address and key (rendezvous hashing). */
  #pickServer(encodedKey: string): ServerConnection | undefined {
    let best: { readonly address: string; readonly score: number } | undefined;
    for (const address of this.#options.servers()) {
      const score = fnv1(Buffer.from(`${address} ${encodedKey}`));
      if (best === undefined || score > best.score) best = { address, score };
    }
    if (best === undefined) return undefined;
    const { address } = best;
    return this.#servers.getOrInsertComputed(address, () => {
      const portSeparator = address.lastIndexOf(":");
      const host = address.slice(0, portSeparator).replaceAll(/[[\]]/g, "");
      const port = Number(address.slice(portSeparator + 1));
      return new ServerConnection({ ...this.#options, host, port });
    });
  }
}

/** memcached keys are at most 250 printable characters; other keys are hashed. */
function encodeKey(key: string): string {
  if (/^[!-~]{1,250}$/.test(key)) return key;
  return createHash("sha256").update(key).digest("hex");
}
