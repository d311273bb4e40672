/** Tests `lokits ring` against a distributor and an ingester that find each other by gossip. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { freePort } from "../../../scripts/integration/free-port.ts";
import { eventually } from "../../testing/external-programs.ts";
import {
  inFolder,
  lokits,
  pushLines,
  type RunningServer,
  startServer,
} from "../../testing/process.ts";

const HOST = "127.0.0.1";

test("a distributor finds an ingester, and lokits ring shows both", async () => {
  const started: RunningServer[] = [];
  try {
    await inFolder((cwd) => runScenario(cwd, started));
  } finally {
    for (const { child } of started) child.kill("SIGKILL");
  }
});

async function runScenario(cwd: string, started: RunningServer[]): Promise<void> {
  const ingesterPort = await freePort();
  const distributorPort = await freePort();
  const start = async (target: string, gossipPort: number) => {
    const server = await startServer(
      [
        `-target=${target}`,
        `-ingester.lifecycler.ID=${target}-0`,
        `-log.level=info`,
        `-distributor.ring.instance-id=${target}-0`,
        "-distributor.replication-factor=1",
        `-server.grpc-listen-port=${await freePort()}`,
        "-ingester.min-ready-duration=0s",
        `-ingester.lifecycler.addr=${HOST}`,
        `-distributor.ring.instance-addr=${HOST}`,
        `-memberlist.bind-addr=${HOST}`,
        `-memberlist.bind-port=${gossipPort}`,
        `-memberlist.join=${HOST}:${ingesterPort}`,
        "-memberlist.cluster-label=test",
      ],
      { cwd },
    );
    started.push(server);
    return server;
  };
  const ingester = await start("ingester", ingesterPort);
  const distributor = await start("distributor", distributorPort);
  await eventually(async () => {
    const ring = await fetch(`${distributor.url}/ring`, {
      headers: { Accept: "application/json" },
    });
    // The ring page calls its members "shards".
    const { shards } = (await ring.json()) as { shards: { id: string; state: string }[] };
    assert.deepEqual(
      shards.map(({ id, state }) => `${id} ${state}`),
      ["ingester-0 ACTIVE"],
    );
  });
  await pushLines(distributor.url, { app: "a" }, [[BigInt(Date.now()) * 1_000_000n, "kept"]]);
  const metrics = await (await fetch(`${ingester.url}/metrics`)).text();
  assert.match(metrics, /^loki_ingester_memory_streams\{tenant="fake"\} 1$/m);
  assert.match(await (await fetch(`${distributor.url}/memberlist`)).text(), /collectors\/ring/);

  const runRing = (...args: string[]) =>
    lokits(["ring", "--join", `${HOST}:${distributorPort}`, ...args]);
  const { stdout, stderr } = await runRing("--label", "test");
  // The only ingester has the default 128 tokens and owns the whole ring.
  assert.match(stdout, /^ingester-0 +ACTIVE +127\.0\.0\.1:\d+ +128 +100\.0% +\d+s$/m, stderr);
  assert.match(stdout, /^collectors\/distributor$/m);
  const withoutJson = await runRing("--label", "test", "--no-json");
  assert.match(withoutJson.stdout, /^collectors\/distributor$/m);
  const wrongLabel = await runRing("--label", "other");
  assert.deepEqual([wrongLabel.code, wrongLabel.stdout], [1, ""]);
  assert.match(wrongLabel.stderr, /its cluster has another label/);

  // An ingester that shuts down cleanly leaves the ring.
  assert.equal(await ingester.stop(), 0);
  await eventually(async () => {
    const { stdout } = await runRing("--label", "test", "--json");
    assert.deepEqual(JSON.parse(stdout).rings["collectors/ring"], []);
  });
  assert.equal(await distributor.stop(), 0);
}
