/**
 * memcached as a cache: keys are shared out among its servers, so that one that comes or goes takes few of them along. No
 * client in the registry is kept up, and the protocol is two commands.
 */
import { createHash } from "node:crypto";
import { fnv1 } from "../../core/lib/bytes/fnv1.ts";
import type { Cache } from "../../core/ports/cache.ts";
import { ServerConnection, type ServerOptions } from "./server-connection.ts";

export interface MemcachedOptions extends Omit<ServerOptions, "host" | "port"> {
  /** `host:port` of all servers as they are now. */
  readonly servers: () => readonly string[];
  readonly expirationSeconds: number;
  /** Larger values are not sent; 0 for no limit. */
  readonly itemBytesMax: number;
  /** Keys in one request. */
  readonly batchKeys: number;
}

export class MemcachedCache implements Cache {
  readonly #options: MemcachedOptions;
  readonly #servers = new Map<string, ServerConnection>();

  constructor(options: MemcachedOptions) {
    this.#options = options;
  }

  async get(keys: readonly string[]): Promise<(Uint8Array | undefined)[]> {
    const names = keys.map(nameOf);
    const byServer = new Map<ServerConnection, Set<string>>();
    for (const name of names) {
      const server = this.#serverOf(name);
      if (server === undefined) continue;
      const wanted = byServer.get(server);
      if (wanted === undefined) byServer.set(server, new Set([name]));
      else wanted.add(name);
    }
    const { batchKeys } = this.#options;
    const requests = [...byServer].flatMap(([server, wanted]) => {
      const all = [...wanted];
      const count = Math.ceil(all.length / batchKeys);
      return Array.from({ length: count }, (_, batch) =>
        server.get(all.slice(batch * batchKeys, (batch + 1) * batchKeys)),
      );
    });
    const found = new Map((await Promise.all(requests)).flatMap((values) => [...values]));
    return names.map((name) => found.get(name));
  }

  async put(key: string, value: Uint8Array): Promise<void> {
    const { itemBytesMax, expirationSeconds } = this.#options;
    if (itemBytesMax > 0 && value.length > itemBytesMax) return;
    const name = nameOf(key);
    await this.#serverOf(name)?.set(name, value, expirationSeconds);
  }

  close(): void {
    for (const server of this.#servers.values()) server.close();
  }

  /** Each key has the server that scores highest for it. */
  #serverOf(name: string): ServerConnection | undefined {
    let best: { readonly address: string; readonly score: number } | undefined;
    for (const address of this.#options.servers()) {
      const score = fnv1(Buffer.from(`${address} ${name}`));
      if (best === undefined || score > best.score) best = { address, score };
    }
    if (best === undefined) return undefined;
    const { address } = best;
    let server = this.#servers.get(address);
    if (server === undefined) {
      const at = address.lastIndexOf(":");
      const host = address.slice(0, at).replaceAll(/[[\]]/g, "");
      const port = Number(address.slice(at + 1));
      server = new ServerConnection({ ...this.#options, host, port });
      this.#servers.set(address, server);
    }
    return server;
  }
}

/** memcached takes 250 visible characters; other keys go by their hash. */
function nameOf(key: string): string {
  if (/^[!-~]{1,250}$/.test(key)) return key;
  return createHash("sha256").update(key).digest("hex");
}
