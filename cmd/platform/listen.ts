/** The HTTP server of the runtime that this process is on. */
import { listen as listenOnBun } from "../../adapters/runtime/bun/serve.ts";
import type { HttpListener, ListenOptions } from "../../core/ports/http-server.ts";

export async function listen(options: ListenOptions): Promise<HttpListener> {
  if ("Bun" in globalThis) return listenOnBun(options);
  return await (await import("../../adapters/runtime/node/serve.ts")).listen(options);
}
