/**
 * Tests how queriers fetch pending delete requests from the compactor: the wire format against
 * calls recorded from Loki, and the client's cache when the compactor is slow or down.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_VERSIONS, recordedCalls } from "../../../../fixtures/grpc/calls.ts";
import { COMPACTOR } from "../../../cluster/rpc/methods.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import { literalTenant, SINGLE_TENANT, type Tenant } from "../../../model/tenant.ts";
import type { DeleteRequests } from "../../../ports/delete-requests.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimRpc } from "../../../sim/rpc.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import {
  createCompactorClient,
  createGrpcCompactorTransport,
  createHttpCompactorTransport,
} from "./compactor-client.ts";
import { serveCompactor } from "./compactor-service.ts";

/** Connects a client to a simulated compactor that serves these delete requests. */
function setup(requests: readonly DeleteRequest[], generation = "") {
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  const list = async (tenant?: Tenant) => requests.filter((request) => request.tenant === tenant);
  const store = { list, generation: async () => generation } as unknown as DeleteRequests;
  const listener = net.listen("compactor", serveCompactor(store));
  const peer = net.dialer("querier").connect("compactor");
  const client = createCompactorClient({
    transport: createGrpcCompactorTransport(peer),
    clock,
    logger: NOOP_LOGGER,
  });
  return { peer, client, clock, listener };
}

for (const version of RECORDED_VERSIONS) {
  test(`the HTTP client decodes the responses of a Loki ${version} compactor`, async () => {
    const calls = recordedCalls(version);
    const transport = createHttpCompactorTransport("compactor:3100", ({ url }) => {
      const call = calls.find(({ path }) => path.startsWith(`GET ${new URL(url).pathname}`));
      return new Response(call!.messages[0]!.bytes.slice());
    });
    // The generation is a nanosecond timestamp from the time of the recording.
    assert.match(await transport.generation(literalTenant("fake")), /^1797608\d{12}$/);
    assert.deepEqual(
      (await transport.deletes(literalTenant("fake"))).map(({ query, startMs, endMs }) => [
        query,
        startMs,
        endMs,
      ]),
      [['{app="cron"} |= "CMD"', 1_698_807_600_000, 1_698_809_400_000]],
    );
  });

  test(`the compactor service matches the recorded responses of Loki ${version}`, async () => {
    let compared = 0;
    for (const { path, messages, metadata } of recordedCalls(version)) {
      const [recordedRequest, response] = messages;
      if (!path.startsWith("/grpc.Compactor") || response === undefined) continue;
      const tenant = literalTenant(metadata["x-scope-orgid"]!);
      const isDeletes = path === COMPACTOR.deletes.path;
      const recorded = isDeletes
        ? COMPACTOR.deletes.response.decode(response.bytes).deleteRequests
        : [];
      const requests = recorded.map((request, part): DeleteRequest => {
        const { requestID: id, query, startTime: startMs, endTime: endMs, createdAt } = request!;
        return {
          tenant,
          id,
          part,
          query,
          startMs,
          endMs,
          createdMs: createdAt,
          status: "received",
        };
      });
      const generation = isDeletes
        ? ""
        : COMPACTOR.cacheGenerations.response.decode(response.bytes).resultsCacheGen;
      const { peer } = setup(requests, generation);
      const ours = await peer.unary(path, recordedRequest!.bytes, { metadata });
      // Loki 2.9.1 omits the tenant.
      const normalize = (bytes: Uint8Array) =>
        isDeletes
          ? COMPACTOR.deletes.response
              .decode(bytes)
              .deleteRequests.map((message) => ({ ...message, userID: "" }))
          : Buffer.from(bytes).toString("hex");
      assert.deepEqual(normalize(ours), normalize(response.bytes));
      compared++;
    }
    assert.ok(compared > 10, `${compared}`);
  });
}

test("the client keeps its last state while the compactor is down", async () => {
  const tenant = literalTenant("fake");
  const pending = {
    tenant,
    id: "a",
    part: 0,
    query: '{app="a"}',
    startMs: 0,
    endMs: 10,
    createdMs: 1,
  };
  const { client, clock, listener } = setup([{ ...pending, status: "received" }], "7");
  assert.equal((await client.getFilter(tenant))?.requests.length, 1);
  assert.equal(await client.generation([tenant]), "7");
  await listener.stop(0);
  // Advance well past the client's cache lifetime of 15 seconds.
  await clock.advance(6 * 60_000);
  assert.equal((await client.getFilter(tenant))?.requests.length, 1);
  assert.equal(await client.generation([tenant]), "7");
  assert.equal(await client.generation([literalTenant("other")]), "");
  assert.deepEqual(await client.listProblems(tenant), []);
  assert.match((await client.listProblems(literalTenant("other"))).join(), /is unreachable/);
});

test("a client that has never reached the compactor reads the bucket's requests", async () => {
  const tenant = literalTenant("t");
  const request = { tenant, id: "a", part: 0, query: '{app="a"}', startMs: 0, endMs: 10 };
  const filter = new DeleteFilter([{ ...request, createdMs: 1, status: "received" }]);
  const refuse = () => Promise.reject(new Error("connection refused"));
  const create = (getFilter: () => Promise<DeleteFilter>) =>
    createCompactorClient({
      transport: { deletes: refuse, generation: refuse },
      openStored: async () => ({
        getFilter,
        listProblems: async () => [],
        generation: async () => "3",
      }),
      clock: new SimClock(),
      logger: NOOP_LOGGER,
    });
  const client = create(async () => filter);
  assert.equal(await client.getFilter(tenant), filter);
  assert.equal(await client.generation([tenant]), "3");
  assert.deepEqual(await client.listProblems(tenant), []);
  assert.match((await create(refuse).listProblems(tenant)).join(), /is unreachable/);
});

test("the client waits for a slow compactor instead of using a stale generation", async () => {
  const clock = new SimClock();
  let calls = 0;
  const transport = {
    deletes: async () => [],
    generation: () => clock.sleep(1000).then(() => `${++calls}`),
  };
  const client = createCompactorClient({
    transport,
    clock,
    logger: NOOP_LOGGER,
  });
  for (const expected of ["1", "2"]) {
    const generation = client.generation([literalTenant("t")]);
    // This lets the one-second call finish and the 15-second cache entry expire.
    await clock.advance(25_000);
    assert.equal(await generation, expected);
  }
});

test("a client that has never reached the compactor stops warning soon after it starts", async () => {
  const clock = new SimClock();
  let isUp = false;
  const transport = {
    deletes: async () => [],
    generation: () => (isUp ? Promise.resolve("") : Promise.reject(new Error("refused"))),
  };
  const client = createCompactorClient({
    transport,
    clock,
    logger: NOOP_LOGGER,
  });
  assert.equal((await client.listProblems(SINGLE_TENANT)).length, 1);
  isUp = true;
  await clock.advance(1000);
  assert.deepEqual(await client.listProblems(SINGLE_TENANT), []);
});
