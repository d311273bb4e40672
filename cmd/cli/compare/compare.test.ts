/** Tests `lokits compare` against two servers whose data differs in known ways. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inProcessCluster } from "../../testing/in-process-cluster.ts";
import { inFolder, lokits, pushLines } from "../../testing/process.ts";
import type { Comparison } from "./compare-query.ts";

const PANELS = {
  same: 'sum(rate({app="$app"}[$__auto]))',
  missing: '{app="missing"}',
  wrong: 'sum(sum_over_time({app="wrong"} | logfmt | unwrap n [1m]))',
  documented: '{app="wrong"} | logfmt | n=~"7.*"',
  masked: '{app="missing"} | logfmt | n=~"7.*"',
  invalid: "up",
  level: '{app="level"}',
};

const RULES = `kind: ConfigMap
data:
  shop.yaml: |
    groups:
      - name: shop
        rules:
          - {alert: Quiet, expr: 'sum(count_over_time({app="late"}[5m])) > 1000'}
`;

test("a missing line and a wrong value are found, in a range that both servers have", async () => {
  await using first = await inProcessCluster(["all"], { auth_enabled: false });
  await using second = await inProcessCluster(["all"], { auth_enabled: false });
  const [reference, candidate] = [await first.start("all"), await second.start("all")];
  const startMs = Date.now() - 50 * 60_000;
  const lines = Array.from(
    { length: 40 },
    (_, n) => [BigInt(startMs + n * 60_000) * 1_000_000n, `n=${n}`] as const,
  );
  const changed = {
    same: lines,
    missing: lines.filter((_, n) => n !== 7),
    wrong: lines.map(([time, line], n) => [time, n === 7 ? "n=70" : line] as const),
    late: lines.slice(10, 30),
  };
  for (const [app, candidateLines] of Object.entries(changed)) {
    await pushLines(reference, { app }, lines);
    await pushLines(candidate, { app }, candidateLines);
  }
  await pushLines(reference, { app: "level", detected_level: "unknown" }, lines);
  await pushLines(candidate, { app: "level", detected_level: "error" }, lines);
  await inFolder(async (cwd) => {
    const panels = Object.entries(PANELS).map(([title, expr]) => ({ title, targets: [{ expr }] }));
    writeFileSync(join(cwd, "d.json"), `\ufeff${JSON.stringify({ dashboard: { panels } })}`);
    writeFileSync(join(cwd, "rules.yaml"), RULES);
    const run = (...args: string[]) =>
      lokits(["compare", "--reference", reference, "--addr", candidate, "--rate=1000", ...args], {
        cwd,
      });

    const { code, stdout, stderr } = await run("d.json", "--var", "app=same", "-o", "jsonl");
    assert.equal(code, 1, stderr);
    const results: Comparison[] = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.deepEqual(
      results.map(
        ({ status, difference }) =>
          `${status} ${difference?.reference?.slice(-3)} ${difference?.candidate?.slice(-4)}`,
      ),
      [
        "equal undefined undefined",
        "different n=7 undefined",
        "different 7 70",
        "documented n=7 n=70",
        "different n=7 undefined",
        "skipped undefined undefined",
        "documented =39 n=39",
      ],
    );
    assert.match(results[4]!.reason!, /40 lines in the reference and 39/);

    const rules = await run("rules.yaml");
    assert.match(rules.stdout, /^equal +\S+ m?s +\S+ m?s .*Quiet \(without its threshold\)$/m);
    assert.equal(rules.code, 0);
    const empty = await run("rules.yaml", "--to", "2d ago");
    assert.match(`${empty.code} ${empty.stderr}`, /^3 .*no query returned anything/s);
    assert.equal((await run("rules.yaml", "--addr", `${candidate}/wrong`)).code, 3);
    assert.equal((await run("rules.yaml", "--addr", reference)).code, 2);
  });
});
