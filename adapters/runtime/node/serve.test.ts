/**
 * Tests the HTTP listener that is built on `node:http`. `npm run test:runtimes` runs this file on
 * Node and Deno. It is skipped on Bun, whose `node:http` is a different implementation.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { testListener } from "../../../scripts/integration/listener-tests.ts";
import { nodeFetch } from "./fetch.ts";
import { listen } from "./serve.ts";

const BASE_OPTIONS = { hostname: "127.0.0.1", port: 0, maxBodyBytes: 1 << 30 };

if (!("Bun" in globalThis)) {
  testListener(listen);

  test("listen() fails on a port that is in use", async () => {
    const options = { ...BASE_OPTIONS, fetch: () => new Response() };
    const first = await listen(options);
    await assert.rejects(
      listen({ ...options, port: Number(new URL(first.url).port) }),
      /EADDRINUSE/,
    );
    await first.stop(0);
  });

  test("a body is read despite an h2c upgrade offer, and an unread body blocks no later request", async () => {
    const server = await listen({
      ...BASE_OPTIONS,
      fetch: async (request) => {
        if (request.method === "POST") return new Response(await request.text());
        // For the PUT, read only the first piece of the body and leave the rest unread.
        await request.body!.getReader().read();
        return new Response("enough", { status: 413 });
      },
    });
    const rejected = await nodeFetch(server.url, { method: "PUT", body: new Uint8Array(8 << 20) });
    assert.equal(await rejected.text(), "enough");
    const headers = { connection: "Upgrade", upgrade: "h2c" };
    const accepted = await nodeFetch(server.url, { method: "POST", body: "lines", headers });
    assert.equal(await accepted.text(), "lines");
    await server.stop(0);
  });

  test("a body that fails at once is not delivered as complete", async () => {
    const pull = (controller: ReadableStreamDefaultController) =>
      controller.error(new Error("cut"));
    const server = await listen({
      ...BASE_OPTIONS,
      fetch: () => new Response(new ReadableStream({ pull })),
    });
    await assert.rejects(nodeFetch(server.url, {}).then((response) => response.text()));
    await server.stop(0);
  });

  test("the request signal aborts when the client disconnects", async () => {
    const client = new AbortController();
    let aborted: Promise<unknown> | undefined;
    const server = await listen({
      ...BASE_OPTIONS,
      fetch: async ({ signal }) => {
        aborted = new Promise((resolve) => signal.addEventListener("abort", resolve));
        client.abort(new Error("no more"));
        await aborted;
        return new Response("late");
      },
    });
    await assert.rejects(nodeFetch(server.url, { signal: client.signal }), /no more/);
    await aborted;
    assert.equal(server.connections(), 0);
    await server.stop(0);
  });
}
