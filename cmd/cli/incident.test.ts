/** Follows an incident with `alerts` and `outliers`, and completes the labels that it needs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../adapters/runtime/bun/testing/until.ts";
import { prepareShell } from "../testing/completion.ts";
import { skipIfMissing } from "../testing/external-programs.ts";
import { withFakeLoki } from "../testing/fake-loki.ts";
import { lokits, pushLines } from "../testing/process.ts";
import { useSources } from "../testing/three-sources.ts";

/** The lines end a minute ago, because rules are evaluated some seconds in the past. */
const startMs = Date.now() - 3_060_000;
/** For the last five minutes, every second line is an error of version 2. */
const sources = useSources(
  Array.from({ length: 3000 }, (_, n) => {
    const ms = startMs + n * 1000;
    const fields =
      n >= 2700 && n % 2 === 0 ? 'level=error msg="pool exhausted" v=2' : "level=info msg=paid v=1";
    return [BigInt(ms) * 1_000_000n, `ts=${new Date(ms).toISOString()} ${fields}`] as const;
  }),
);

test("alerts lists a firing alert with its query, and fails if a rule does", async () => {
  const alerts = (...flags: string[]) => lokits(["alerts", "--addr", sources.url, ...flags]);
  assert.deepEqual(await alerts(), { code: 0, stdout: "", stderr: "No alerts from 0 rules.\n" });
  const setRule = (name: string, expr: string) =>
    fetch(`${sources.url}/loki/api/v1/rules/shop`, {
      method: "POST",
      headers: { "Content-Type": "application/yaml" },
      body: JSON.stringify({ name, interval: "1s", rules: [{ alert: name, expr }] }),
    });
  await setRule("Errors", 'sum by (app) (count_over_time({app="shop"} |= "pool" [1h])) > 0');
  await until("the alert fires", async () => (await alerts()).stdout !== "");
  const { stdout, code } = await alerts();
  assert.match(stdout, /^firing +\S+ \S+ +Errors +150 +\{app="shop"\}\n {2}.*sum by \(app\)/m);
  assert.equal(code, 0);
  assert.equal(JSON.parse((await alerts("-o", "jsonl")).stdout).labels.app, "shop");
  await setRule("Broken", 'count_over_time({app="shop"} | json [1h]) > 0');
  await until("the rule fails", async () => (await alerts()).code === 1);
  assert.match((await alerts()).stderr, /rule Broken fails/);
});

test("outliers names what is different in a time range, on a server and a bucket", async () => {
  const from = ["--from", new Date(startMs + 2_700_000).toISOString()];
  for (const source of [["--addr", sources.url], sources.store]) {
    const { stdout, stderr } = await lokits(["outliers", "app=shop", ...from, ...source]);
    assert.match(stdout, /^Here: .* 300 lines\nBaseline: .* 2,?700 lines\n/, stderr);
    assert.match(stdout, /^50\.0% +0\.0% .*v="2"/m);
  }
  const { stdout } = await lokits(["outliers", ...from, "-o", "jsonl", ...sources.store]);
  assert.match(stdout, /^\{"type":"field".*"lines":150,"baselineLines":0/m);
  assert.equal((await lokits(["outliers", ...sources.store])).code, 2);
});

/** Runs a shell script in which `lokits` is the program and its completion has been loaded. */
async function complete(shell: string, script: string): Promise<string[]> {
  const run = await prepareShell(shell, sources.folder, { LOKI_ADDR: sources.url });
  let output = "";
  // A busy machine may miss the deadline of one attempt.
  await until("the shell offers something", () => {
    output = run(script).stdout.trim();
    return output !== "";
  });
  return output.split("\n");
}

test("bash completes label names and values, but none that a shell would interpret", async () => {
  await pushLines(sources.url, { app: "$(touch x)" }, [[BigInt(Date.now()) * 1_000_000n, "a"]]);
  await pushLines(sources.url, { peer: "db:5432" }, [[BigInt(Date.now()) * 1_000_000n, "a"]]);
  for (const [words, expected] of [
    ["query ap", "app="],
    ["query app =", "shop"],
    ["tail app = s", "shop"],
    [`series "'{app=\\"s"`, '{app="shop"'],
    ["query peer = db :", "5432"],
    ["labels ap", "app"],
    [`query ${sources.store.join(" ")} filen`, "filename="],
  ] as const) {
    const script = `COMP_WORDS=(lokits ${words}); COMP_CWORD=$((\${#COMP_WORDS[@]} - 1)); _lokits
printf '%s\\n' "\${COMPREPLY[@]}" | grep -v ^--`;
    assert.deepEqual(await complete("bash", script), [expected], words);
  }
});

test("fish completes label values", { skip: skipIfMissing("fish") }, async () => {
  assert.deepEqual(await complete("fish", "complete -C 'lokits query app=s'"), ["app=shop"]);
});

test("completion gives up in silence if the server does not respond", () =>
  withFakeLoki(
    () => new Promise(() => {}),
    async (addr) => {
      const result = await lokits(["completion", "words", "query", ...addr, "app="]);
      assert.deepEqual(result, { code: 0, stdout: "", stderr: "" });
    },
  ));
