/**
 * Runs the commands of docs/deploy/cluster.md on MinIO: one server moves to a bucket, grows to three,
 * loses one and shrinks again, while a sender retries. At each stage, the acknowledged lines must
 * come back exactly, a pending delete request must hide its line, and each alert must arrive once.
 */
import assert from "node:assert/strict";
import { CLUSTER_PAGE } from "../check/manual/cluster-page.ts";
import { runPage } from "../check/manual/run-page.ts";
import { expectOk, type PushStream, push, runQuery } from "../harness/api.ts";
import { Ledger } from "../harness/ledger.ts";
import { defineScenario } from "../harness/scenario.ts";

/** Enough for every member to evaluate some. */
const GROUPS = 12;
const STREAMS = 20;
const MAX_LINES = 10_000_000;
/** It only ends a run that hangs. */
const TIMEOUT_MS = 30 * 60_000;

/** The stage that has been reached before the first block of the page that has the text. */
const STAGES = {
  "compact migrate": "disk",
  "openssl rand": "bucket",
  "order shipped": "three",
  "member 3 & third=$!\nuntil": "killed",
  "kill $first $second": "rejoined",
};

export const scenario = defineScenario("page", {}, async (testbed) => {
  const { endpoint, keys } = await testbed.startMinio();
  const user = new User(testbed.signal);
  using helper = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    routes: {
      "/webhook": async (request) => user.receive(await request.json()),
      "/stage/:name": async (request) => {
        const { name } = request.params;
        return await user.check(name, await request.text()).then(
          () => new Response(),
          (error) => new Response(`${name}: ${error}`, { status: 500 }),
        );
      },
    },
  });
  const reach = (stage: string) =>
    `curl -sS --fail-with-body -d $LOKI_ADDR ${helper.url}stage/${stage} >&2`;
  const at = Object.entries(STAGES).map(([text, stage]) => [text, reach(stage)]);
  await runPage("docs/deploy/cluster.md", {
    before: `${CLUSTER_PAGE.before}
export AWS_ACCESS_KEY_ID=${keys.accessKeyId} AWS_SECRET_ACCESS_KEY=${keys.secretAccessKey}
export LOKITS_RULER_WEBHOOK_URL=${helper.url}webhook LOKITS_VALIDATION_MAX_ENTRIES_LIMIT=${MAX_LINES}
trap 'cp *.log ${testbed.folder}; kill -9 $(jobs -p)' EXIT
bucket='logs?endpoint=${endpoint}&region=us-east-1'`,
    at: { ...CLUSTER_PAGE.at, ...Object.fromEntries(at) },
    after: reach("shrunk"),
    edit: (script) => CLUSTER_PAGE.edit(script).replace(/^store=.*/m, 'store="s3://$bucket"'),
    timeoutMs: TIMEOUT_MS,
  });
});

class User {
  readonly #signal: AbortSignal;
  readonly #ledger = new Ledger(100);
  /** Each notification, as `status group stage`. */
  readonly #received: string[] = [];
  readonly #expected: string[] = [];
  #url = "";
  #retries = 0;
  /** Set if the sender has got a response that it must not retry. */
  #failure: unknown;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  receive(alerts: readonly { endsAt: string; labels: Record<string, string> }[]): Response {
    for (const { endsAt, labels } of alerts) {
      const status = Date.parse(endsAt) > Date.now() ? "firing" : "resolved";
      this.#received.push(`${status} ${labels["alertname"]} ${labels["stage"]}`);
    }
    return new Response();
  }

  async check(stage: string, url: string): Promise<void> {
    if (this.#url === "") await this.#begin(url);
    const acknowledged = this.#ledger.acknowledged;
    await this.#until(() => this.#ledger.acknowledged > acknowledged);
    await this.#send([
      { stream: { app: "events", stage }, values: [[`${Date.now()}000000`, stage]] },
    ]);
    for (let group = 0; group < GROUPS; group++)
      this.#expected.push(`firing Group${group} ${stage}`);
    await this.#until(() => this.#received.length >= this.#expected.length);
    // By then, a second ruler would have sent its notifications, and the first has saved its own.
    for (let round = 0; round < 2; round++) await this.#waitForEvaluations();
    assert.deepEqual(this.#received.toSorted(), this.#expected.toSorted());

    const expected = this.#ledger.acknowledged;
    const outcome = this.#ledger.compare(await this.#read("ledger"), expected);
    assert.deepEqual(outcome, { lost: 0, spurious: 0 });
    const requests = JSON.parse(await expectOk(fetch(`${url}/loki/api/v1/delete`)));
    assert.deepEqual(
      requests.map(({ status }: { status: string }) => status),
      ["received"],
    );
    assert.deepEqual(await this.#read("private"), ["kept"]);
    console.log(
      `  ${stage}: ${expected} lines, ${this.#retries} retries, ${this.#received.length} alerts`,
    );
  }

  async #begin(url: string): Promise<void> {
    this.#url = url;
    for (let group = 0; group < GROUPS; group++) {
      const expr = 'sum by (stage) (count_over_time({app="events"}[1h]))';
      const rules = [{ alert: `Group${group}`, expr }];
      const body = JSON.stringify({ name: `group-${group}`, interval: "1s", rules });
      const headers = { "Content-Type": "application/yaml" };
      await expectOk(fetch(`${url}/loki/api/v1/rules/growth`, { method: "POST", headers, body }));
    }
    const values = ["deleted", "kept"].map((line) => [`${Date.now() - 60_000}000000`, line]);
    await this.#send([{ stream: { app: "private" }, values }]);
    const query = new URLSearchParams({
      query: '{app="private"} |= "deleted"',
      start: "1000000000",
    });
    await expectOk(fetch(`${url}/loki/api/v1/delete?${query}`, { method: "POST" }));
    this.#keepSending().catch((error) => (this.#failure = error));
  }

  async #keepSending(): Promise<void> {
    while (!this.#signal.aborted) {
      const streams = Array.from({ length: STREAMS }, (_, pod) => ({
        stream: { app: "ledger", pod: `${pod}` },
        values: this.#ledger.createEntries(2, Date.now()),
      }));
      await this.#send(streams);
      this.#ledger.acknowledge(streams);
      await Bun.sleep(100);
    }
  }

  /** Tries the three addresses in turn, as a shipper behind a load balancer does. */
  async #send(streams: readonly PushStream[]): Promise<void> {
    for (let attempt = this.#ledger.sent; !this.#signal.aborted; attempt++, this.#retries++) {
      const url = this.#url.replace("127.0.0.1", `127.0.0.${1 + (attempt % 3)}`);
      const response = await push(url, streams).catch(() => undefined);
      if (response?.ok) return;
      if (response && response.status < 500 && response.status !== 429)
        throw new Error(`a push got ${response.status}: ${await response.text()}`);
      await Bun.sleep(50);
    }
  }

  async #read(app: string): Promise<string[]> {
    const parameters = { query: `{app="${app}"}`, since: "1h", limit: `${MAX_LINES}` };
    const rows = await runQuery(this.#url, "query_range", parameters);
    return rows.flatMap(({ values }) => values.map(([, line]) => line));
  }

  async #waitForEvaluations(): Promise<void> {
    const sinceMs = Date.now();
    await this.#until(async () => {
      const response = await fetch(`${this.#url}/prometheus/api/v1/rules`);
      if (!response.ok) return false;
      const { data } = (await response.json()) as {
        data: { groups: { lastEvaluation: string }[] };
      };
      const fresh = data.groups.filter((group) => Date.parse(group.lastEvaluation) > sinceMs);
      return fresh.length === GROUPS;
    });
  }

  async #until(condition: () => boolean | Promise<boolean>): Promise<void> {
    while (!(await condition())) {
      if (this.#failure) throw this.#failure;
      this.#signal.throwIfAborted();
      await Bun.sleep(200);
    }
  }
}
