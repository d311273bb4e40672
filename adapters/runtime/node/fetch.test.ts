/**
 * Tests redirects and compression in `nodeFetch`. Certificates and proxies are covered by the tests
 * of the client commands.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { gunzipSync, gzipSync } from "node:zlib";
import { nodeFetch } from "./fetch.ts";

/**
 * Runs a server on which `/` echoes the request, gzipped. `/307?URL` redirects to the URL with
 * status 307, and likewise for other statuses. `/307` alone redirects to itself.
 */
async function withEcho(run: (url: string) => Promise<void>): Promise<void> {
  const server = createServer(async (request, response) => {
    const [status, location = request.url] = request.url!.slice(1).split("?");
    const got = `${request.method} ${request.headers.authorization ?? "nobody"} ${await text(request)}`;
    if (status) response.writeHead(Number(status), { location }).end();
    else response.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync(got));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  await run(`http://127.0.0.1:${(server.address() as AddressInfo).port}`).finally(() =>
    server.close().closeAllConnections(),
  );
}

const POST = { method: "POST", body: "lines", headers: { authorization: "secret" } };

test("nodeFetch() follows redirects, and credentials stay with their origin", async () => {
  await withEcho(async (url) => {
    const got = async (path: string) => await (await nodeFetch(url + path, POST)).text();
    assert.equal(await got("/307?/"), "POST secret lines");
    assert.equal(await got("/302?/"), "GET secret ");
    await withEcho(async (other) => assert.equal(await got(`/308?${other}`), "POST nobody lines"));
    await assert.rejects(got("/307"), /redirects more than 20 times/);
    assert.equal((await nodeFetch(`${url}/307`, { redirect: "manual" })).status, 307);
  });
});

test("nodeFetch() sends stream bodies and can leave the response compressed", async () => {
  await withEcho(async (url) => {
    const response = await nodeFetch(url, {
      ...POST,
      body: new Blob(["a", "b"]).stream(),
      decompress: false,
    });
    assert.equal(gunzipSync(await response.arrayBuffer()).toString(), "POST secret ab");
  });
});
