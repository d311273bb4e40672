/** Contract tests for HTTP listeners, with valid, malformed, oversized and slow requests. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fetchWithTransport } from "../../cmd/platform/network.ts";
import {
  type Listen,
  type ListenOptions,
  MAX_HEAD_BYTES,
  upgrade,
} from "../../core/ports/http-server.ts";

/** The lengths of the query string, including its `?`, and of one header value. */
interface RequestSizes {
  readonly query: number;
  readonly header: number;
}

/** Defines the tests for one runtime's `listen` function. */
export function testListener(listen: Listen): void {
  // Returns the status and the body, in which the handler reports the two lengths that it received.
  async function sendRequest({ query, header }: RequestSizes): Promise<[number, string]> {
    const server = await listen({
      hostname: "127.0.0.1",
      port: 0,
      maxBodyBytes: 1,
      fetch: ({ url, headers }) =>
        new Response(`${new URL(url).search.length} ${headers.get("x-test")?.length}`),
    });
    const headers = { "X-Test": "h".repeat(header) };
    // Deno's fetch rejects such a long URL.
    const response = await fetchWithTransport(`${server.url}/?${"q".repeat(query - 1)}`, {
      headers,
    });
    const reply: [number, string] = [response.status, await response.text()];
    await server.stop(0);
    return reply;
  }

  const testAccepted = (name: string, sizes: RequestSizes) =>
    test(`listen() accepts ${name}`, async () => {
      assert.deepEqual(await sendRequest(sizes), [200, `${sizes.query} ${sizes.header}`]);
    });

  const testRejected = (name: string, sizes: RequestSizes) =>
    test(`listen() rejects ${name} and states the limit`, async () => {
      const [status, text] = await sendRequest(sizes);
      assert.equal(status, 431);
      assert.match(text, new RegExp(`have \\d+ bytes, want at most ${MAX_HEAD_BYTES};`));
    });

  testAccepted("a query of the maximum length that the querier allows", {
    query: 131_072,
    header: 1,
  });
  testAccepted("a query above Bun's default header limit", { query: 17_000, header: 1 });
  testAccepted("a long header", { query: 2, header: 900_000 });
  testRejected("an oversized URL", { query: MAX_HEAD_BYTES, header: 1 });
  testRejected("an oversized header", { query: 2, header: MAX_HEAD_BYTES });
  testRejected("a URL and a header that are too large together", {
    query: 600_000,
    header: 600_000,
  });

  async function serve(options: Partial<ListenOptions>) {
    const server = await listen({
      hostname: "127.0.0.1",
      port: 0,
      maxBodyBytes: 1000,
      fetch: () => new Response("ok"),
      ...options,
    });
    return { port: Number(new URL(server.url).port), stop: () => server.stop(0) };
  }

  test("a handler error is reported and returns a 500 without details", async () => {
    const errors: string[] = [];
    const server = await serve({
      fetch: () => {
        throw new Error("hunter2");
      },
      failed: ({ message }) => errors.push(message),
    });
    const reply = await sendRaw(server.port, "GET / HTTP/1.1\r\nHost: x\r\n\r\n", {
      until: /error\n/,
    });
    assert.match(reply, /^HTTP\/1.1 500 /);
    assert.match(reply, /\r\n\r\ninternal error\n$/);
    assert.deepEqual(errors, ["hunter2"]);
    await server.stop();
  });

  test("HTTP/1.0 needs no Host header, and a malformed or repeated one returns 400", async () => {
    const server = await serve({ fetch: ({ url }) => new Response(url) });
    const sendRequest = async (head: string) =>
      await sendRaw(server.port, `${head}\r\n\r\n`, { until: /\r\n\r\n\S/ });
    assert.match(await sendRequest("GET /ready HTTP/1.0"), /^HTTP\/1.1 200 [\s\S]*\/ready$/);
    assert.match(await sendRequest("GET / HTTP/1.1\r\nHost: [::1]:3100"), /^HTTP\/1.1 200 /);
    for (const host of ["a b", "u:p@h", '"><script>', "x/../y", "x?y", "h:99999", "x\r\nHost: y"]) {
      const reply = await sendRequest(`GET / HTTP/1.1\r\nHost: ${host}`);
      assert.match(reply, /^HTTP\/1.1 400 [\s\S]*400 Bad Request: malformed Host header\n$/, host);
    }
    await server.stop();
  });

  test("malformed HTTP and conflicting lengths never reach the handler", async () => {
    let handlerCalls = 0;
    const server = await serve({
      fetch: async (request) => {
        handlerCalls++;
        return new Response(String((await request.arrayBuffer()).byteLength));
      },
    });
    const head = "POST / HTTP/1.1\r\nHost: x\r\n";
    for (const text of [
      // These bytes are the start of a TLS handshake.
      "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n",
      "POST / HTTP/9.9\r\nHost: x\r\n\r\n",
      `${head}Content-Length: 5\r\nContent-Length: 6\r\n\r\nabcdef`,
      `${head}Content-Length: -1\r\n\r\n`,
      `${head}Content-Length: 0x5\r\n\r\nabcde`,
      `${head}Content-Length: 99999999999999999999999\r\n\r\nabcde`,
      `${head}Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabcde\r\n0\r\n\r\n`,
      `${head}Transfer-Encoding: chunked, identity\r\n\r\nabcde`,
      `${head}Transfer-Encoding: gzip\r\n\r\nabcde`,
      `${head}X-A: a\x00b\r\n\r\n`,
      `${head}X A: b\r\n\r\n`,
      `${head}X-A: b\r\n folded\r\n\r\n`,
      `${head}Transfer-Encoding: chunked\r\n\r\nzz\r\nabc\r\n0\r\n\r\n`,
    ]) {
      const reply = await sendRaw(server.port, text);
      // The server may also close the connection without a response.
      assert.match(reply, /^(HTTP\/1.1 (400|505) |$)/, JSON.stringify(text));
    }
    // The last request may reach the handler, because only its body is malformed.
    assert.ok(handlerCalls <= 1, `${handlerCalls} requests reached the handler`);
    await server.stop();
  });

  test("an oversized WebSocket message closes the connection", async () => {
    const server = await serve({
      fetch: (request, env) =>
        upgrade(request, env, async ({ send, gone }) => {
          await send("hello");
          await new Promise((resolve) => gone.addEventListener("abort", resolve));
        }) ?? new Response("no", { status: 400 }),
    });
    const closed = await new Promise<CloseEvent>((resolve) => {
      const socket = new WebSocket(`ws://127.0.0.1:${server.port}/`);
      socket.onmessage = () => socket.send("x".repeat(70_000));
      socket.onclose = resolve;
    });
    // Code 1009 means "message too big", and 1006 means that there was no close frame.
    assert.ok([1006, 1009].includes(closed.code), String(closed.code));
    await server.stop();
  });

  test("a long WebSocket close reason is truncated between characters", async () => {
    const server = await serve({
      fetch: (request, env) =>
        upgrade(request, env, async ({ close }) => close(1011, "é".repeat(100))) ??
        new Response("no", { status: 400 }),
    });
    const { code, reason } = await new Promise<CloseEvent>((resolve) => {
      new WebSocket(`ws://127.0.0.1:${server.port}/`).onclose = resolve;
    });
    await server.stop();
    // A close reason has at most 123 bytes, and each "é" takes two.
    assert.deepEqual({ code, reason }, { code: 1011, reason: "é".repeat(61) });
  });

  test("timers run while a long response streams to a fast client", async () => {
    let hasTimerRun = false;
    let pieces = 0;
    const pull = (controller: ReadableStreamDefaultController<Uint8Array>) => {
      if (pieces === 10) setTimeout(() => (hasTimerRun = true), 0);
      // Block for a millisecond per piece. The whole response fits in the socket buffer, so
      // backpressure never forces a yield.
      for (const startMs = performance.now(); performance.now() - startMs < 1;);
      controller.enqueue(Uint8Array.of(0x78));
      if (++pieces === 1000 || hasTimerRun) controller.close();
    };
    const server = await serve({ fetch: async () => new Response(new ReadableStream({ pull })) });
    await sendRaw(server.port, "GET / HTTP/1.1\r\nHost: x\r\n\r\n", { until: /0\r\n\r\n$/ });
    await server.stop();
    // The response ends before its 1,000th piece only if the timer has run.
    assert.ok(pieces < 1000, `${pieces} pieces`);
  });

  test("idle and stalled connections time out, but those with a slow handler do not", {
    timeout: 120_000,
  }, async () => {
    const server = await serve({
      idleMs: 1000,
      writeMs: 1000,
      // `/slow` waits before responding and `/stream` between its two pieces, both for longer than
      // the timeouts. `/large` exceeds the socket buffers.
      fetch: async ({ url }) => {
        const { pathname } = new URL(url);
        if (pathname === "/large") return createSizedResponse("x".repeat(64 << 20));
        await sleep(pathname === "/slow" ? 5000 : 0);
        if (pathname !== "/stream") return createSizedResponse("finished");
        let piece = 0;
        const pull = async (controller: ReadableStreamDefaultController<string>) => {
          if (piece++ === 1) await sleep(5000);
          if (piece > 2) controller.close();
          else controller.enqueue(`piece ${piece}`);
        };
        return new Response(new ReadableStream({ pull }).pipeThrough(new TextEncoderStream()));
      },
    });
    const buildGet = (path: string) => `GET ${path} HTTP/1.1\r\nHost: x\r\n\r\n`;
    // Each call returns only when the server closes its connection.
    const [idle, incompleteRequest, slowHandler, stream, stalledBytes] = await Promise.all([
      sendRaw(server.port, buildGet("/")),
      sendRaw(server.port, `${buildGet("/")}GET / HTTP/1.1\r\nX-A: `),
      sendRaw(server.port, buildGet("/slow")),
      sendRaw(server.port, buildGet("/stream")),
      runStalledClient(server.port, buildGet("/large")),
    ]);
    assert.match(idle, /finished$/);
    assert.match(incompleteRequest, /finished$/);
    assert.match(slowHandler, /finished$/);
    assert.match(stream, /piece 1[\s\S]*piece 2[\s\S]*0\r\n\r\n$/);
    assert.ok(stalledBytes < 64 << 20, `${stalledBytes} bytes`);
    await server.stop();
  });
}

/**
 * Sends raw bytes, and reads until the server closes the connection or the response matches
 * `until`.
 */
async function sendRaw(
  port: number,
  text: string,
  options: { until?: RegExp; read?: boolean } = {},
): Promise<string> {
  return await new Promise((resolve, reject) => {
    let reply = "";
    const socket = connect(port, "127.0.0.1", () => socket.write(text, "latin1"));
    if (options.read === false) socket.pause();
    socket.on("data", (bytes) => {
      reply += bytes.toString("latin1");
      if (options.until?.test(reply)) socket.destroy();
    });
    socket.on("close", () => resolve(reply));
    socket.on("error", reject);
  });
}

function createSizedResponse(text: string): Response {
  return new Response(text, { headers: { "Content-Length": String(text.length) } });
}

/**
 * Sends a request and reads nothing until the server has timed out. Returns the number of bytes
 * received.
 */
async function runStalledClient(port: number, text: string): Promise<number> {
  return await new Promise((resolve) => {
    let bytes = 0;
    const socket = connect(port, "127.0.0.1", () => socket.write(text));
    socket.pause();
    setTimeout(() => socket.resume(), 6_000);
    socket.on("data", (piece) => {
      bytes += piece.length;
    });
    socket.on("error", () => {});
    socket.on("close", () => resolve(bytes));
  });
}
