/** The listener of Node and Deno, where `npm run test:runtimes` runs this file. Bun has a `node:http` of its own making. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testListener } from "../../../scripts/integration/listener-tests.ts";
import { nodeFetch } from "./fetch.ts";
import { listen } from "./serve.ts";

const PLACE = { hostname: "127.0.0.1", port: 0, bodyBytesMax: 1 << 30 };

if (!("Bun" in globalThis)) {
  testListener(listen);

  test("a port that is taken is refused", async () => {
    const options = { ...PLACE, fetch: () => new Response() };
    const first = await listen(options);
    await assert.rejects(
      listen({ ...options, port: Number(new URL(first.url).port) }),
      /EADDRINUSE/,
    );
    await first.stop(0);
  });

  test("a body is read although its client offers HTTP/2, and one that is left keeps no later request waiting", async () => {
    const server = await listen({
      ...PLACE,
      fetch: async (request) => {
        if (request.method === "POST") return new Response(await request.text());
        await request.body!.getReader().read();
        return new Response("enough", { status: 413 });
      },
    });
    const refused = await nodeFetch(server.url, { method: "PUT", body: new Uint8Array(8 << 20) });
    assert.equal(await refused.text(), "enough");
    const headers = { connection: "Upgrade", upgrade: "h2c" };
    const taken = await nodeFetch(server.url, { method: "POST", body: "lines", headers });
    assert.equal(await taken.text(), "lines");
    await server.stop(0);
  });

  test("a handler is told when its client goes", async () => {
    const client = new AbortController();
    let told: Promise<unknown> | undefined;
    const server = await listen({
      ...PLACE,
      fetch: async ({ signal }) => {
        told = new Promise((resolve) => signal.addEventListener("abort", resolve));
        client.abort(new Error("no more"));
        await told;
        return new Response("late");
      },
    });
    await assert.rejects(nodeFetch(server.url, { signal: client.signal }), /no more/);
    await told;
    assert.equal(server.connections(), 0);
    await server.stop(0);
  });
}
