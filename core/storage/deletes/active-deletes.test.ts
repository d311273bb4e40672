/**
 * Tests the cache of delete requests that queries use: reloading, invalidation and store failures.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { DeleteRequest, UnreadableDeleteRequest } from "../../model/delete-request.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Tenant } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import { MemberClock } from "../../sim/member-clock.ts";
import { ActiveDeletes } from "./active-deletes.ts";

const [TENANT, DISABLED_TENANT] = ["a", "off"] as [Tenant, Tenant];

function createRequest(tenant: Tenant, overrides: Partial<DeleteRequest> = {}): DeleteRequest {
  return {
    tenant,
    id: "1",
    part: 0,
    query: '{a="b"}',
    startMs: 0,
    endMs: 9,
    createdMs: 0,
    status: "received",
    ...overrides,
  };
}

/** Creates the cache over a fake request store, which a test controls through `store`. */
function setUp() {
  const clock = new SimClock();
  const ownClock = new MemberClock(clock);
  const store = {
    requests: [] as DeleteRequest[],
    unreadable: [] as UnreadableDeleteRequest[],
    loadCount: 0,
    isFailing: false,
  };
  const limits = {
    forTenant: (tenant: Tenant) => ({
      ...DEFAULT_LIMITS,
      deletionMode: tenant === DISABLED_TENANT ? ("disabled" as const) : ("filter-only" as const),
    }),
  };
  const requests = {
    list: async () => {
      store.loadCount++;
      if (store.isFailing) throw new Unavailable("no answer");
      return [...store.requests];
    },
    listUnreadable: () => store.unreadable,
  };
  const deps = { requests, limits, clock: ownClock, logger: NOOP_LOGGER, meter: NOOP_METER };
  return { store, clock, ownClock, active: new ActiveDeletes({ ...deps }) };
}

test("getFilter() is undefined for tenants without requests, and for those that may not delete", async () => {
  const { store, active } = setUp();
  store.requests = [createRequest(TENANT), createRequest(DISABLED_TENANT)];
  assert.ok((await active.getFilter(TENANT)) !== undefined);
  assert.equal(await active.getFilter("other" as Tenant), undefined);
  assert.equal(await active.getFilter(DISABLED_TENANT), undefined);
  assert.equal(store.loadCount, 1);
});

test("listProblems() reports only the tenant's corrupt and unparsable requests", async () => {
  const { store, active } = setUp();
  store.requests = [{ ...createRequest(TENANT), query: '{app="a"} | later_stage' }];
  store.unreadable = [TENANT, DISABLED_TENANT].map((tenant) => ({
    tenant,
    id: "x",
    why: `${tenant} is damaged`,
  }));
  const [damaged, unparsable, ...otherProblems] = await active.listProblems(TENANT);
  assert.equal(damaged, `${TENANT} is damaged`);
  assert.match(unparsable!, /^delete request .*parse error/);
  assert.deepEqual([otherProblems, await active.listProblems("other" as Tenant)], [[], []]);
  assert.deepEqual(await active.listProblems(DISABLED_TENANT), []);
});

test("the list is reloaded periodically, and unchanged requests are not recompiled", async () => {
  const { store, clock, active } = setUp();
  store.requests = [createRequest(TENANT)];
  const filter = await active.getFilter(TENANT);
  // The list stays fresh for 10 seconds.
  await clock.advance(9_000);
  assert.equal(await active.getFilter(TENANT), filter);
  assert.equal(store.loadCount, 1);
  await clock.advance(2_000);
  // The reload runs in the background, so this query may still use the previous list.
  store.requests = [createRequest(TENANT), createRequest(TENANT, { id: "2" })];
  await active.getFilter(TENANT);
  await settle();
  assert.equal(store.loadCount, 2);
  const newer = await active.getFilter(TENANT);
  assert.notEqual(newer, filter);
  // Reloading the same requests keeps the compiled filter.
  await clock.advance(11_000);
  await active.getFilter(TENANT);
  await settle();
  assert.equal(await active.getFilter(TENANT), newer);
  // After a long idle period, the query waits for the reload.
  await clock.advance(120_000);
  store.requests = [];
  assert.equal(await active.getFilter(TENANT), undefined);
});

test("changed(): the next query waits for a list that was read after the change", async () => {
  const { store, active } = setUp();
  assert.equal(await active.getFilter(TENANT), undefined);
  const queryBeforeChanges = active.getFilter(TENANT);
  store.requests = [createRequest(TENANT)];
  active.changed();
  const queryBetweenChanges = active.getFilter(TENANT);
  store.requests = [createRequest(TENANT), createRequest(TENANT, { id: "2" })];
  active.changed();
  await queryBeforeChanges;
  await queryBetweenChanges;
  assert.equal((await active.listActive(TENANT)).length, 2);
  store.requests = [];
  active.changed();
  assert.equal(await active.getFilter(TENANT), undefined);
});

test("a jump of the clock does not shorten the hour in which a processed request filters", async () => {
  const { store, clock, ownClock, active } = setUp();
  const counts = { linesMatched: 0, linesRemoved: 0, chunksRemoved: 0, chunksRewritten: 0 };
  const receipt = { processedMs: clock.nowMs(), ...counts };
  store.requests = [createRequest(TENANT, { status: "processed", receipt })];
  await active.getFilter(TENANT);
  ownClock.skewMs = 1e12;
  await clock.advance(50 * 60_000);
  assert.ok((await active.getFilter(TENANT)) !== undefined);
  await clock.advance(11 * 60_000);
  assert.equal(await active.getFilter(TENANT), undefined);
});

test("a processed request keeps filtering for an hour, for readers with a stale index", async () => {
  const { store, clock, active } = setUp();
  const receipt = {
    processedMs: clock.nowMs(),
    linesMatched: 1,
    linesRemoved: 1,
    chunksRemoved: 1,
    chunksRewritten: 0,
  };
  store.requests = [createRequest(TENANT, { status: "processed", receipt })];
  assert.equal((await active.listActive(TENANT)).length, 1);
  assert.deepEqual(active.pending(), []);
  await clock.advance(3_600_000);
  assert.equal((await active.listActive(TENANT)).length, 0);
});

test("pending() returns the cached list and reloads it in the background", async () => {
  const { store, clock, active } = setUp();
  store.requests = [createRequest(TENANT)];
  assert.deepEqual(active.pending(), []);
  await settle();
  assert.equal(active.pending().length, 1);
  store.requests = [];
  await clock.advance(3_600_000);
  // This call only starts the reload.
  active.pending();
  await settle();
  assert.deepEqual(active.pending(), []);
  // A failed reload keeps the cached list and does not throw.
  store.isFailing = true;
  await clock.advance(3_600_000);
  active.pending();
  await settle();
  assert.deepEqual(active.pending(), []);
});

test("queries fail if the list was never loaded, and fall back to a stale one otherwise", async () => {
  const { store, clock, active } = setUp();
  store.isFailing = true;
  await assert.rejects(active.getFilter(TENANT), { name: "Unavailable" });
  store.isFailing = false;
  store.requests = [createRequest(TENANT)];
  assert.ok((await active.getFilter(TENANT)) !== undefined);
  store.isFailing = true;
  // The first age causes a background reload, and the second a blocking one.
  for (const ms of [11_000, 600_000]) {
    await clock.advance(ms);
    assert.ok((await active.getFilter(TENANT)) !== undefined);
    await settle();
  }
});

test("after a local change, queries fail rather than use a list without the new request", async () => {
  const { store, active } = setUp();
  assert.equal(await active.getFilter(TENANT), undefined);
  store.requests = [createRequest(TENANT)];
  active.changed();
  store.isFailing = true;
  await assert.rejects(active.getFilter(TENANT), { name: "Unavailable" });
  store.isFailing = false;
  assert.ok((await active.getFilter(TENANT)) !== undefined);
});
