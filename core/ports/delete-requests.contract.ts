/** The contract tests of a delete request store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DeleteReceipt, DeleteRequest } from "../model/delete-request.ts";
import type { Tenant } from "../model/tenant.ts";
import type { DeleteRequestList } from "./delete-requests.ts";

const [A, B] = ["tenant-a", "tenant-b"] as [Tenant, Tenant];

const RECEIPT: DeleteReceipt = {
  processedMs: 1_700_000_900_000,
  linesMatched: 12,
  linesRemoved: 11,
  chunksRemoved: 2,
  chunksRewritten: 3,
};

/** An empty store, and a function that reopens it as after a restart. */
export interface RequestStoreFixture {
  readonly store: DeleteRequestList;
  reopen(): Promise<DeleteRequestList>;
}

/** `create` returns a new store each time. */
export function deleteRequestsContract(
  name: string,
  create: () => Promise<RequestStoreFixture>,
): void {
  function createRequest(tenant: Tenant, id: string, parts = 1, createdMs = 1_700_000_000_123) {
    return Array.from({ length: parts }, (_, part): DeleteRequest => {
      const startMs = 1_600_000_000_000 + part * 1000;
      const endMs = startMs + 999;
      const query = `{app="${id}"} |= "é\\"\n"`;
      return { tenant, id, part, query, startMs, endMs, createdMs, status: "received" };
    });
  }

  async function setUp(...requests: readonly DeleteRequest[][]): Promise<RequestStoreFixture> {
    const fixture = await create();
    for (const parts of requests) await fixture.store.add(parts);
    return fixture;
  }

  /** Formats the stored request parts as comma-separated `id part status` entries. */
  async function formatList(store: DeleteRequestList, tenant?: Tenant): Promise<string> {
    const list = await store.list(tenant);
    return list.map(({ id, part, status }) => `${id} ${part} ${status}`).join(", ");
  }

  test(`${name}: list() returns added requests oldest first, with their parts in order`, async () => {
    const { store } = await setUp();
    assert.deepEqual(await store.list(), []);
    const newer = createRequest(A, "1", 2, 2000);
    const older = createRequest(A, "2", 1, 1000);
    const other = createRequest(B, "3", 1, 1500);
    for (const parts of [newer, older, other]) await store.add(parts);
    assert.deepEqual(await store.list(A), [...older, ...newer]);
    assert.deepEqual(await store.list(), [...older, ...other, ...newer]);
    assert.deepEqual(await store.list("tenant" as Tenant), []);
    await store.close();
  });

  test(`${name}: add() rejects a duplicate id and changes nothing`, async () => {
    const { store } = await setUp(createRequest(A, "0000000a", 2));
    const generation = await store.generation(A);
    await assert.rejects(store.add(createRequest(A, "0000000a", 3, 5)), { name: "BadRequest" });
    assert.deepEqual(await store.list(), createRequest(A, "0000000a", 2));
    assert.equal(await store.generation(A), generation);
    await store.close();
  });

  test(`${name}: process() keeps the first receipt of a part`, async () => {
    const { store } = await setUp(createRequest(A, "a", 3));
    await store.process(A, "a", 1, RECEIPT);
    const [first, second, third] = createRequest(A, "a", 3);
    const want = [first, { ...second, status: "processed", receipt: RECEIPT }, third];
    assert.deepEqual(await store.list(A), want);
    const generation = await store.generation(A);
    await store.process(A, "a", 1, { ...RECEIPT, linesRemoved: 0 });
    assert.deepEqual(await store.list(A), want);
    assert.equal(await store.generation(A), generation);
    await store.close();
  });

  test(`${name}: process() ignores an unknown request or part`, async () => {
    const { store } = await setUp(createRequest(A, "a"));
    await store.process(A, "b", 0, RECEIPT);
    await store.process(A, "a", 1, RECEIPT);
    await store.process(B, "a", 0, RECEIPT);
    assert.equal(await formatList(store), "a 0 received");
    assert.equal(await store.generation(B), "");
    await store.close();
  });

  test(`${name}: cancel() removes only the given request, once`, async () => {
    const { store } = await setUp(
      createRequest(A, "a", 2),
      createRequest(A, "b"),
      createRequest(B, "c"),
    );
    assert.equal(await store.cancel(A, "a"), true);
    assert.equal(await formatList(store), "b 0 received, c 0 received");
    assert.equal(await store.cancel(A, "a"), false);
    assert.equal(await store.cancel(A, "c"), false);
    assert.equal(await store.cancel(A, "nothing"), false);
    assert.equal(await formatList(store), "b 0 received, c 0 received");
    await store.process(A, "a", 0, RECEIPT);
    assert.equal(await formatList(store, A), "b 0 received");
    await store.close();
  });

  test(`${name}: cancel() leaves the parts that are processed`, async () => {
    const { store } = await setUp(createRequest(A, "a", 3), createRequest(A, "b"));
    await store.process(A, "a", 1, RECEIPT);
    assert.equal(await store.cancel(A, "a"), true);
    assert.equal(await formatList(store), "a 1 processed, b 0 received");
    assert.equal(await store.cancel(A, "a"), false);
    await store.process(A, "a", 2, RECEIPT);
    assert.equal(await formatList(store), "a 1 processed, b 0 received");
    await store.process(A, "b", 0, RECEIPT);
    assert.equal(await store.cancel(A, "b"), false);
    assert.equal(await formatList(store), "a 1 processed, b 0 processed");
    await store.close();
  });

  test(`${name}: generation() changes exactly when the tenant's requests change`, async () => {
    const { store } = await setUp();
    assert.equal(await store.generation(A), "");
    const seen = new Set<string>();
    for (const change of [
      () => store.add(createRequest(A, "a", 2)),
      () => store.process(A, "a", 0, RECEIPT),
      () => store.cancel(A, "a"),
      () => store.add(createRequest(A, "b")),
    ]) {
      await change();
      const generation = await store.generation(A);
      assert.match(generation, /^\d{19}$/);
      assert.ok(!seen.has(generation));
      seen.add(generation);
      assert.equal(await store.generation(B), "");
    }
    await store.add(createRequest(B, "c"));
    await store.cancel(A, "nothing");
    assert.ok(seen.has(await store.generation(A)));
    await store.close();
  });

  test(`${name}: all state survives a restart`, async () => {
    const { store, reopen } = await setUp(
      createRequest(A, "a", 2),
      createRequest(A, "b", 2),
      createRequest(B, "c"),
    );
    await store.process(A, "a", 0, RECEIPT);
    await store.cancel(A, "b");
    const list = await store.list();
    const generation = await store.generation(A);
    await store.close();
    const reopened = await reopen();
    assert.deepEqual(await reopened.list(), list);
    assert.equal(await reopened.generation(A), generation);
    assert.equal(await reopened.cancel(A, "b"), false);
    await assert.rejects(reopened.add(createRequest(A, "a")), { name: "BadRequest" });
    await reopened.close();
  });
}
