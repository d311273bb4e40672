/** What a compactor of ours says of deletes is what recorded ones said, and queriers of ours hide those lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED, recordedCalls } from "../../../../fixtures/grpc/calls.ts";
import { COMPACTOR } from "../../../cluster/rpc/methods.ts";
import { portableSearch } from "../../../lib/bytes/search.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import { literalTenant, type Tenant } from "../../../model/tenant.ts";
import type { DeleteRequests } from "../../../ports/delete-requests.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { SimClock } from "../../../sim/clock.ts";
import { SimRpc } from "../../../sim/rpc.ts";
import { compactorByHttp, compactorByRpc, compactorClient } from "./compactor-client.ts";
import { serveCompactor } from "./compactor-service.ts";

function given(requests: readonly DeleteRequest[], generation = "") {
  const clock = new SimClock();
  const net = new SimRpc({ clock });
  const list = async (tenant?: Tenant) => requests.filter((request) => request.tenant === tenant);
  const kept = { list, generation: async () => generation } as unknown as DeleteRequests;
  const listener = net.listen("compactor", serveCompactor(kept));
  const peer = net.dialer("querier").connect("compactor");
  const client = compactorClient({
    transport: compactorByRpc(peer),
    clock,
    search: portableSearch,
    journal: NOOP_LOGGER,
  });
  return { peer, client, clock, listener };
}

for (const version of RECORDED) {
  test(`a compactor of ${version} is understood over HTTP`, async () => {
    const calls = recordedCalls(version);
    const transport = compactorByHttp("compactor:3100", ({ url }) => {
      const call = calls.find(({ path }) => path.startsWith(`GET ${new URL(url).pathname}`));
      return new Response(call!.messages[0]!.bytes.slice());
    });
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

  test(`a compactor of ours answers as one of ${version} did`, async () => {
    let compared = 0;
    for (const { path, messages, metadata } of recordedCalls(version)) {
      const [question, answer] = messages;
      if (!path.startsWith("/grpc.Compactor") || answer === undefined) continue;
      const tenant = literalTenant(metadata["x-scope-orgid"]!);
      const isDeletes = path === COMPACTOR.deletes.path;
      const recorded = isDeletes
        ? COMPACTOR.deletes.answer.decode(answer.bytes).deleteRequests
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
        : COMPACTOR.cacheGenerations.answer.decode(answer.bytes).resultsCacheGen;
      const { peer } = given(requests, generation);
      const ours = await peer.unary(path, question!.bytes, { metadata });
      // 2.9.1 does not say whose they are.
      const meaning = (bytes: Uint8Array) =>
        isDeletes
          ? COMPACTOR.deletes.answer
              .decode(bytes)
              .deleteRequests.map((each) => ({ ...each, userID: "" }))
          : Buffer.from(bytes).toString("hex");
      assert.deepEqual(meaning(ours), meaning(answer.bytes));
      compared++;
    }
    assert.ok(compared > 10, `${compared}`);
  });
}

test("what it said counts while it is away", async () => {
  const tenant = literalTenant("fake");
  const wish = {
    tenant,
    id: "a",
    part: 0,
    query: '{app="a"}',
    startMs: 0,
    endMs: 10,
    createdMs: 1,
  };
  const { client, clock, listener } = given([{ ...wish, status: "received" }], "7");
  assert.equal((await client.of(tenant))?.requests.length, 1);
  assert.equal(await client.generation([tenant]), "7");
  await listener.stop(0);
  await clock.advance(6 * 60_000);
  assert.equal((await client.of(tenant))?.requests.length, 1);
  assert.equal(await client.generation([tenant]), "7");
  assert.equal(await client.generation([literalTenant("other")]), "");
  assert.deepEqual(await client.problemsOf(tenant), []);
  assert.match((await client.problemsOf(literalTenant("other"))).join(), /does not answer/);
});

test("a slow compactor is waited for, so that an old generation does not select cached answers", async () => {
  const clock = new SimClock();
  let calls = 0;
  const transport = {
    deletes: async () => [],
    generation: () => clock.sleep(1000).then(() => `${++calls}`),
  };
  const client = compactorClient({
    transport,
    clock,
    search: portableSearch,
    journal: NOOP_LOGGER,
  });
  for (const expected of ["1", "2"]) {
    const generation = client.generation([literalTenant("t")]);
    await clock.advance(25_000);
    assert.equal(await generation, expected);
  }
});
