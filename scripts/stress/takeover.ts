/**
 * Hands one disk from this checkout to Loki or an earlier release after a clean stop, and back after a
 * kill. Every program must return every acknowledged line with its metadata. In the end, the others
 * must find all lines in the bucket alone.
 */
import assert from "node:assert/strict";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import type { Program, TestCluster } from "../../cmd/testing/cluster.ts";
import { parseCheckpoint, parseSegmentNames } from "../../core/storage/wal/layout.ts";
import { Loki } from "../bench/fleet/subjects.ts";
import { expectOk, type PushStream, push, runQuery } from "../harness/api.ts";
import { openCheckout } from "../harness/checkout.ts";
import { Ledger } from "../harness/ledger.ts";
import { defineScenario } from "../harness/scenario.ts";
import { baseSettings, HOST } from "../harness/settings.ts";

const FLAGS = { loki: "", previous: "" };
const STREAMS = 2000;
/** The streams are pushed and read in this many groups. */
const GROUPS = 20;
const LINES_PER_PUSH = 5;
const LINE_BYTES = 500;
const METADATA_VALUES = 3;
const SETTINGS = {
  ingester: { wal: { checkpoint_duration: "10s" } },
  // A key that only Loki 3 has gives lokits its defaults, so that all programs add the same labels.
  limits_config: { max_entries_limit_per_query: 0, discover_log_levels: true },
};

export const scenario = defineScenario("disk", FLAGS, async (testbed, flags) => {
  const others: [name: string, program: Program][] = [];
  if (flags.loki) others.push(["Loki", new Loki(flags.loki).program]);
  if (flags.previous) others.push([flags.previous, await openCheckout(flags.previous)]);
  assert.ok(others.length > 0, "name another program with --loki PROGRAM or --previous CHECKOUT");
  const server = await testbed.launch({
    settings: SETTINGS,
    configure: (name, { folder, getAddress }) => {
      const { port } = getAddress(name);
      const memberlist = { bind_addr: [HOST], bind_port: port + 2 };
      return { ...baseSettings({ folder }, port), memberlist };
    },
  });
  const current = server.program;
  const client = new Client(server, join(testbed.folder, "wal"));

  async function handOver(name: string, program: Program, whileDown?: () => void): Promise<void> {
    server.program = program;
    await server.restart("all", "SIGKILL", whileDown);
    await client.verify(name);
  }

  for (const [name, program] of others) {
    await client.pushAroundCheckpoint();
    // The others cannot read this checkout's parts, so it must store their lines.
    assert.equal(await server.end("all"), 0);
    await handOver(name, program);
    await client.pushAroundCheckpoint();
    await handOver("this checkout", current);
  }
  assert.equal(await server.end("all"), 0);
  for (const [name, program] of others) {
    await handOver(`${name}, on the bucket alone`, program, () => {
      for (const entry of readdirSync(testbed.folder))
        if (entry !== "bucket" && !entry.startsWith("all"))
          rmSync(join(testbed.folder, entry), { recursive: true });
    });
  }
});

class Client {
  readonly #server: TestCluster;
  readonly #walFolder: string;
  readonly #ledger = new Ledger(LINE_BYTES);
  readonly #startMs = Date.now();
  #repeatedPush: readonly PushStream[] = [];

  constructor(server: TestCluster, walFolder: string) {
    this.#server = server;
    this.#walFolder = walFolder;
  }

  /** Leaves lines both in a checkpoint and in the segments after it. */
  async pushAroundCheckpoint(): Promise<void> {
    await this.#pushRound();
    const segments = parseSegmentNames(readdirSync(this.#walFolder));
    const lastSegment = Math.max(...segments.map(({ index }) => index));
    await until("a checkpoint has the pushed lines", () =>
      readdirSync(this.#walFolder)
        .map(parseCheckpoint)
        .some((found) => found !== undefined && !found.partial && found.index >= lastSegment),
    );
    await this.#pushRound();
  }

  /** First repeats a recent push, as an agent does whose connection broke. */
  async verify(name: string): Promise<void> {
    await expectOk(push(this.#url, this.#repeatedPush));
    const range = { start: `${this.#startMs - 1}000000`, end: `${Date.now() + 1000}000000` };
    const lines: string[] = [];
    for (let group = 0; group < GROUPS; group++) {
      const parameters = { query: `{group="${group}"}`, limit: `${this.#ledger.sent}`, ...range };
      for (const { stream, values } of await runQuery(this.#url, "query_range", parameters)) {
        for (const [, line] of values) {
          assert.equal(stream["remainder"], getMetadata(line).remainder, `${name}: line ${line}`);
          lines.push(line);
        }
      }
    }
    assert.deepEqual(this.#ledger.compare(lines), { lost: 0, spurious: 0 }, name);
    console.log(`  ${name}: ${lines.length} lines, none lost or doubled`);
  }

  get #url(): string {
    return this.#server.url("all");
  }

  async #pushRound(): Promise<void> {
    for (let group = 0; group < GROUPS; group++) {
      const streams = Array.from({ length: STREAMS / GROUPS }, (_, pod) => ({
        stream: { group: `${group}`, pod: `${pod}` },
        values: this.#ledger
          .createEntries(LINES_PER_PUSH, Date.now())
          .map(([time, line]) => [time!, line!, getMetadata(line!)] as const),
      }));
      await expectOk(push(this.#url, streams));
      this.#ledger.acknowledge(streams);
      // Repeating the very last push would hide the loss of the WAL's last record.
      if (group === 0) this.#repeatedPush = streams;
    }
  }
}

function getMetadata(line: string) {
  return { remainder: `${Number(line) % METADATA_VALUES}` };
}
