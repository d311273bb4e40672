/**
 * The tests that every store of delete requests must pass. A request to delete log lines is stored
 * as parts, each for a slice of its time range. A processed part has a receipt of what was removed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { DeleteReceipt, DeleteRequest } from "../model/delete-request.ts";
import type { Tenant } from "../model/tenant.ts";
import type { DeleteRequestList } from "./delete-requests.ts";

const TENANT_A = "tenant-a" as Tenant;
const TENANT_B = "tenant-b" as Tenant;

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
  function createRequest(
    tenant: Tenant,
    id: string,
    { parts = 1, createdMs = 1_700_000_000_123 } = {},
  ) {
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
    const newer = createRequest(TENANT_A, "1", { parts: 2, createdMs: 2000 });
    const older = createRequest(TENANT_A, "2", { parts: 1, createdMs: 1000 });
    const other = createRequest(TENANT_B, "3", { parts: 1, createdMs: 1500 });
    for (const parts of [newer, older, other]) await store.add(parts);
    assert.deepEqual(await store.list(TENANT_A), [...older, ...newer]);
    assert.deepEqual(await store.list(), [...older, ...other, ...newer]);
    // A prefix of the tenants' IDs must not match them.
    assert.deepEqual(await store.list("tenant" as Tenant), []);
    await store.close();
  });

  test(`${name}: add() rejects a duplicate id and changes nothing`, async () => {
    const { store } = await setUp(createRequest(TENANT_A, "0000000a", { parts: 2 }));
    const generation = await store.generation(TENANT_A);
    await assert.rejects(
      store.add(createRequest(TENANT_A, "0000000a", { parts: 3, createdMs: 5 })),
      { name: "BadRequest" },
    );
    assert.deepEqual(await store.list(), createRequest(TENANT_A, "0000000a", { parts: 2 }));
    assert.equal(await store.generation(TENANT_A), generation);
    await store.close();
  });

  test(`${name}: process() keeps the first receipt of a part`, async () => {
    const { store } = await setUp(createRequest(TENANT_A, "a", { parts: 3 }));
    await store.process(TENANT_A, "a", 1, RECEIPT);
    const [first, second, third] = createRequest(TENANT_A, "a", { parts: 3 });
    const want = [first, { ...second, status: "processed", receipt: RECEIPT }, third];
    assert.deepEqual(await store.list(TENANT_A), want);
    const generation = await store.generation(TENANT_A);
    await store.process(TENANT_A, "a", 1, { ...RECEIPT, linesRemoved: 0 });
    assert.deepEqual(await store.list(TENANT_A), want);
    assert.equal(await store.generation(TENANT_A), generation);
    await store.close();
  });

  test(`${name}: process() ignores an unknown request or part`, async () => {
    const { store } = await setUp(createRequest(TENANT_A, "a"));
    await store.process(TENANT_A, "b", 0, RECEIPT);
    await store.process(TENANT_A, "a", 1, RECEIPT);
    await store.process(TENANT_B, "a", 0, RECEIPT);
    assert.equal(await formatList(store), "a 0 received");
    assert.equal(await store.generation(TENANT_B), "");
    await store.close();
  });

  test(`${name}: cancel() removes only the given request, once`, async () => {
    const { store } = await setUp(
      createRequest(TENANT_A, "a", { parts: 2 }),
      createRequest(TENANT_A, "b"),
      createRequest(TENANT_B, "c"),
    );
    assert.equal(await store.cancel(TENANT_A, "a"), true);
    assert.equal(await formatList(store), "b 0 received, c 0 received");
    assert.equal(await store.cancel(TENANT_A, "a"), false);
    assert.equal(await store.cancel(TENANT_A, "c"), false);
    assert.equal(await store.cancel(TENANT_A, "nothing"), false);
    assert.equal(await formatList(store), "b 0 received, c 0 received");
    // Processing a cancelled request does not bring it back.
    await store.process(TENANT_A, "a", 0, RECEIPT);
    assert.equal(await formatList(store, TENANT_A), "b 0 received");
    await store.close();
  });

  test(`${name}: cancel() leaves the parts that are processed`, async () => {
    const { store } = await setUp(
      createRequest(TENANT_A, "a", { parts: 3 }),
      createRequest(TENANT_A, "b"),
    );
    await store.process(TENANT_A, "a", 1, RECEIPT);
    assert.equal(await store.cancel(TENANT_A, "a"), true);
    assert.equal(await formatList(store), "a 1 processed, b 0 received");
    assert.equal(await store.cancel(TENANT_A, "a"), false);
    // Part 2 was cancelled, so it can no longer be processed.
    await store.process(TENANT_A, "a", 2, RECEIPT);
    assert.equal(await formatList(store), "a 1 processed, b 0 received");
    // A fully processed request has nothing left to cancel.
    await store.process(TENANT_A, "b", 0, RECEIPT);
    assert.equal(await store.cancel(TENANT_A, "b"), false);
    assert.equal(await formatList(store), "a 1 processed, b 0 processed");
    await store.close();
  });

  test(`${name}: generation() changes exactly when the tenant's requests change`, async () => {
    const { store } = await setUp();
    assert.equal(await store.generation(TENANT_A), "");
    const seen = new Set<string>();
    for (const change of [
      () => store.add(createRequest(TENANT_A, "a", { parts: 2 })),
      () => store.process(TENANT_A, "a", 0, RECEIPT),
      () => store.cancel(TENANT_A, "a"),
      () => store.add(createRequest(TENANT_A, "b")),
    ]) {
      await change();
      const generation = await store.generation(TENANT_A);
      // A generation is a Unix time in nanoseconds, which has 19 digits.
      assert.match(generation, /^\d{19}$/);
      assert.ok(!seen.has(generation));
      seen.add(generation);
      assert.equal(await store.generation(TENANT_B), "");
    }
    // Neither another tenant's request nor a failed cancellation changes the generation.
    await store.add(createRequest(TENANT_B, "c"));
    await store.cancel(TENANT_A, "nothing");
    assert.ok(seen.has(await store.generation(TENANT_A)));
    await store.close();
  });

  test(`${name}: all state survives a restart`, async () => {
    const { store, reopen } = await setUp(
      createRequest(TENANT_A, "a", { parts: 2 }),
      createRequest(TENANT_A, "b", { parts: 2 }),
      createRequest(TENANT_B, "c"),
    );
    await store.process(TENANT_A, "a", 0, RECEIPT);
    await store.cancel(TENANT_A, "b");
    const list = await store.list();
    const generation = await store.generation(TENANT_A);
    await store.close();
    const reopened = await reopen();
    assert.deepEqual(await reopened.list(), list);
    assert.equal(await reopened.generation(TENANT_A), generation);
    assert.equal(await reopened.cancel(TENANT_A, "b"), false);
    await assert.rejects(reopened.add(createRequest(TENANT_A, "a")), { name: "BadRequest" });
    await reopened.close();
  });
}
