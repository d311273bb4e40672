/** Tests that queries wait until the ingester has replayed its WAL. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { settle } from "../../sim/clock.ts";
import { afterReplay } from "./replayed-source.ts";

const SELECT = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 1n };

test("a query waits for the replay unless it is cancelled", async () => {
  let resolve!: () => void;
  const replayed = new Promise<void>((done) => (resolve = done));
  const inner = { labelNames: async () => ["app"] } as Partial<LogSource> as LogSource;
  const source = afterReplay(inner, replayed);
  const patient = new AbortController();
  const impatient = new AbortController();
  const results: string[] = [];
  const query = (name: string, signal: AbortSignal) =>
    source.labelNames({ ...SELECT, signal }).then(
      (names) => results.push(`${name}: ${names}`),
      (error) => results.push(`${name}: ${error.message}`),
    );
  void query("patient", patient.signal);
  void query("impatient", impatient.signal);
  await settle();
  assert.deepEqual(results, []);
  impatient.abort(new Error("enough"));
  await settle();
  assert.deepEqual(results, ["impatient: enough"]);
  resolve();
  await settle();
  assert.deepEqual(results, ["impatient: enough", "patient: app"]);
});
