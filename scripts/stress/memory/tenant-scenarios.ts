/** Times one tenant's small queries beside 100 heavy ones of another. It needs an idle machine. */
import assert from "node:assert/strict";
import { expectOk } from "../../harness/api.ts";
import type { Scenario } from "../../harness/scenario.ts";
import type { Testbed } from "../../harness/testbed.ts";
import { Ledger, pushWithRetries } from "./client.ts";

const SPLIT_ROLES = ["ingester-0", "distributor", "querier", "query-frontend"];

export const TENANT_SCENARIOS: readonly Scenario[] = [
  { name: "busy-tenant", isShort: false, run: (testbed) => busyTenant(testbed, ["all"]) },
  {
    name: "busy-tenant-cluster",
    isShort: false,
    run: (testbed) => busyTenant(testbed, SPLIT_ROLES),
  },
];

const HEAVY_CLIENTS = 100;
const HEAVY_PUSHES = 30;
const SECONDS = 6;
const MAX_MS = 1000;

async function busyTenant(testbed: Testbed, roles: readonly string[]): Promise<void> {
  const cluster = await testbed.start(roles, { auth_enabled: true });
  const writeUrl = cluster.url(roles.includes("distributor") ? "distributor" : "all");
  const readUrl = cluster.url(roles.at(-1)!);
  const ledger = new Ledger({
    streams: 20,
    streamsPerPush: 20,
    linesPerStream: 250,
    paddingBytes: 150,
  });
  for (const tenant of ["small", ...Array(HEAVY_PUSHES * testbed.options.scale).fill("big")])
    await pushWithRetries(writeUrl, ledger.nextBody(), { "X-Scope-OrgID": tenant });

  const done = new AbortController();
  const send = (tenant: string, endpoint: string, query: string) =>
    fetch(`${readUrl}/loki/api/v1/${endpoint}?${new URLSearchParams({ query })}`, {
      headers: { "X-Scope-OrgID": tenant },
      signal: done.signal,
    });
  const timeSmallQuery = async () => {
    const startMs = performance.now();
    const text = await expectOk(send("small", "query_range", '{job="ledger"}'));
    assert.match(text, /n=\d+ level=/);
    return Math.round(performance.now() - startMs);
  };
  await timeSmallQuery();
  const aloneMs = await timeSmallQuery();

  // Each heavy query differs from the others, so that no cache can answer it.
  let sent = 0;
  const sendHeavyQuery = async () => {
    const stages = `logfmt | line_format "{{.body}} ${sent++}" |~ "[a-f]{5}.*[0-9]x"`;
    const response = await send(
      "big",
      "query",
      `sum(count_over_time({job="ledger"} | ${stages} [10m]))`,
    );
    const text = await response.text();
    assert.ok(response.ok || response.status === 429, text);
  };
  const clients = Array.from({ length: HEAVY_CLIENTS }, () =>
    testbed.repeat(2 * SECONDS, 100, sendHeavyQuery),
  );
  const timesMs: number[] = [];
  const probing = testbed.repeat(SECONDS, 200, async () => timesMs.push(await timeSmallQuery()));
  await Promise.race([probing, Promise.all(clients)]).finally(() => done.abort());
  timesMs.sort((a, b) => a - b);
  const longestMs = timesMs.at(-1)!;
  console.log(
    `  alone ${aloneMs} ms; beside them, median ${timesMs[timesMs.length >> 1]} ms and longest ${longestMs} ms of ${timesMs.length}`,
  );
  assert.ok(longestMs < MAX_MS, `a small query took ${longestMs} ms`);
}
