/**
 * Starts an HTTP server, using Bun's native server on Bun and the Node adapter on other runtimes.
 */
import { listen as listenOnBun } from "../../adapters/runtime/bun/serve.ts";
import type { HttpListener, ListenOptions } from "../../core/ports/http-server.ts";

export async function listen(options: ListenOptions): Promise<HttpListener> {
  if ("Bun" in globalThis) return listenOnBun(options);
  return await (await import("../../adapters/runtime/node/serve.ts")).listen(options);
}
