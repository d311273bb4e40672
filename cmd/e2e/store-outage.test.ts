/** Tests a server during and after an object store outage. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { failure, MockS3 } from "../../scripts/integration/mock-s3.ts";
import { bucketConfig } from "../testing/bucket-config.ts";
import { inFolder, pushLines, type RunningServer, startServer } from "../testing/process.ts";

interface QueryOutcome {
  readonly status: number;
  readonly lines: readonly string[];
  /** The response's warnings, or its error text if the query failed. */
  readonly warnings: readonly string[];
}

/** Runs a server on an empty bucket, with `fault` active from the start. */
async function withMockS3Server(
  run: (server: RunningServer, s3: MockS3) => Promise<void>,
  { fault = () => undefined }: { fault?: MockS3["fault"] } = {},
): Promise<void> {
  const s3 = await new MockS3("mock").listen();
  s3.fault = fault;
  await s3.makeBucket("logs");
  try {
    await inFolder(async (cwd) => {
      // The last argument is inserted into the `tsdb_shipper` settings.
      const config = bucketConfig(cwd, s3.endpoint, "resync_interval: 1s, ");
      await Bun.write(join(cwd, "config.yaml"), config);
      const server = await startServer(["-config.file=config.yaml"], { cwd });
      try {
        await run(server, s3);
      } finally {
        s3.fault = () => undefined;
        await server.stop();
      }
    });
  } finally {
    await s3.close();
  }
}

async function queryApp(server: RunningServer, app: string): Promise<QueryOutcome> {
  const query = new URLSearchParams({
    query: `{app="${app}"}`,
    direction: "forward",
    strict: "false",
  });
  const response = await fetch(`${server.url}/loki/api/v1/query_range?${query}`);
  if (response.status !== 200) {
    return { status: response.status, lines: [], warnings: [await response.text()] };
  }
  const { data, warnings = [] } = (await response.json()) as {
    data: { result: { values: [string, string][] }[] };
    warnings?: string[];
  };
  const lines = data.result.flatMap(({ values }) => values.map(([, line]) => line));
  return { status: 200, lines, warnings };
}

const push = (server: RunningServer, app: string, line: string) =>
  pushLines(server.url, { app }, [[BigInt(Date.now()) * 1_000_000n, line]]);

const createOutage = (fault: MockS3["fault"]) => ({
  begin: (s3: MockS3): unknown => Object.assign(s3, { fault }),
  end: (s3: MockS3): unknown => Object.assign(s3, { fault: () => undefined }),
});
/** How to begin and end each kind of outage. With the "silence" fault, the mock never responds. */
const OUTAGES: Readonly<Record<string, ReturnType<typeof createOutage>>> = {
  "refuses connections": { begin: (s3) => s3.close(), end: (s3) => s3.listen() },
  hangs: createOutage(() => "silence"),
  "answers after eight seconds": createOutage(async () => void (await Bun.sleep(8000))),
  "responds with 503": createOutage(() => failure(503, "SlowDown")),
  "responds with 500": createOutage(() => failure(500, "InternalError")),
};

for (const [symptom, { begin, end }] of Object.entries(OUTAGES)) {
  test(`while the bucket ${symptom}, pushes and cached queries work, and all data is there after recovery`, async () => {
    await withMockS3Server(async (server, s3) => {
      // "stored" is queried before the outage, which caches its chunk. "unread" is only in the
      // bucket, and "fresh" will be only in memory.
      await push(server, "stored", "one");
      await push(server, "unread", "none yet");
      await fetch(`${server.url}/flush`, { method: "POST" });
      await until("the index is stored", async () =>
        [...s3.buckets.get("logs")!.keys()].some((key) => key.startsWith("index/")),
      );
      assert.deepEqual(await queryApp(server, "stored"), {
        status: 200,
        lines: ["one"],
        warnings: [],
      });

      await begin(s3);
      await push(server, "fresh", "two");
      // Wait until the cached index listing expires. It is fresh for one second here, and is served
      // for another second while it is refreshed.
      await Bun.sleep(2500);
      const fresh = await queryApp(server, "fresh");
      assert.deepEqual([fresh.status, fresh.lines], [200, ["two"]], String(fresh.warnings));
      assert.match(
        fresh.warnings.join(),
        /^the index was last refreshed less than a minute ago: the object store has been unreachable since 20/,
      );
      const labels = await fetch(`${server.url}/loki/api/v1/label/app/values`);
      assert.deepEqual(((await labels.json()) as { data: unknown }).data, [
        "fresh",
        "stored",
        "unread",
      ]);
      // The chunk that the earlier query fetched is still cached.
      assert.deepEqual((await queryApp(server, "stored")).lines, ["one"]);
      const unread = await queryApp(server, "unread");
      assert.deepEqual([unread.status, unread.lines], [200, []]);
      assert.match(unread.warnings.join(), /has been unreachable/);
      for (const [app, status] of Object.entries({ fresh: 200, unread: 500 })) {
        const url = `${server.url}/loki/api/v1/query?query=rate({app="${app}"} |~ "o.*" [1h])`;
        assert.equal((await fetch(url, { headers: { FromAlert: "true" } })).status, status, app);
      }
      await push(server, "fresh", "three");
      assert.deepEqual((await queryApp(server, "fresh")).lines, ["two", "three"]);

      await end(s3);
      await until(
        "the bucket is back",
        async () => (await queryApp(server, "unread")).lines.length > 0,
      );
      assert.deepEqual(await queryApp(server, "stored"), {
        status: 200,
        lines: ["one"],
        warnings: [],
      });
      const recovered = { status: 200, lines: ["two", "three"], warnings: [] };
      assert.deepEqual(await queryApp(server, "fresh"), recovered);
    });
  });
}

test("while the bucket is unavailable from the start, queries fail unless they accept a part", async () => {
  const run = async (server: RunningServer, s3: MockS3) => {
    await push(server, "fresh", "one");
    const first = await queryApp(server, "fresh");
    assert.deepEqual([first.status, first.lines], [200, ["one"]]);
    const strict = await fetch(`${server.url}/loki/api/v1/query_range?query={app="fresh"}`);
    assert.equal(strict.status, 500);
    // The time range that the error names does work.
    const [, time] = /The time range after (\S+) still works/.exec(await strict.text())!;
    const start = new Date(Date.parse(time!) + 1).toISOString();
    const recent = await fetch(`${strict.url}&start=${start}`);
    assert.match(await recent.text(), /"one"/);
    assert.match(first.warnings.join(), /the object store has been unreachable since 20.*Z: /);
    s3.fault = () => undefined;
    await until(
      "the bucket is there",
      async () => (await queryApp(server, "fresh")).warnings.length === 0,
    );
    assert.deepEqual(await queryApp(server, "fresh"), {
      status: 200,
      lines: ["one"],
      warnings: [],
    });
  };
  await withMockS3Server(run, { fault: () => "silence" });
});

test("if the bucket fails after a flush, the newest lines are still returned", () =>
  withMockS3Server(async (server, s3) => {
    const minutesAgo = (minutes: number) => BigInt(Date.now() - 60_000 * minutes) * 1_000_000n;
    await fetch(`${server.url}/loki/api/v1/labels`);
    await pushLines(server.url, { app: "old" }, [[minutesAgo(20), "stored"]]);
    await fetch(`${server.url}/flush`, { method: "POST" });
    await until("the index is stored", async () =>
      [...s3.buckets.get("logs")!.keys()].some((key) => key.startsWith("index/")),
    );
    s3.fault = () => failure(503, "SlowDown");
    await pushLines(server.url, { app: "new" }, [[minutesAgo(5), "in memory"]]);
    const url = `${server.url}/loki/api/v1/query_range?query=${encodeURIComponent('{app=~".+"}')}`;
    assert.match(await (await fetch(`${url}&limit=1`)).text(), /"in memory"/);
  }));
