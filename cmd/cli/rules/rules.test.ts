/** Tests the `lokits rules` subcommands from the command line. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { run, skipIfMissing } from "../../testing/external-programs.ts";
import { inFolder, lokits, pushLines, startServer } from "../../testing/process.ts";
import { eventuallyEquals, queryValues, withPrometheus, writeJson } from "./testing/services.ts";

const COUNT = 'sum(count_over_time({app="a"}[1m]))';

test("the unit tests of fixtures/rules pass", async () => {
  const done = await lokits([
    "rules",
    "test",
    join(import.meta.dirname, "../../../fixtures/rules"),
  ]);
  assert.deepEqual(done, { code: 0, stdout: "", stderr: "80 tests passed, 0 failed\n" });
});

test("the manual's example test passes, and a failing test prints the difference", () =>
  inFolder(async (cwd) => {
    const example = (page: string) =>
      /```yaml\n(.*?)```/s.exec(readFileSync(join(import.meta.dirname, page), "utf8"))![1]!;
    writeFileSync(join(cwd, "shop.yaml"), example("../../../docs/alert/alerting.md"));
    writeFileSync(join(cwd, "right.yaml"), example("../../../docs/alert/rule-tools.md"));
    writeFileSync(
      join(cwd, "wrong.yaml"),
      example("../../../docs/alert/rule-tools.md").replace("severity: page", "severity: mail"),
    );
    const { code, stdout, stderr } = await lokits(["rules", "test", "."], { cwd });
    assert.deepEqual([code, stderr], [1, "1 test passed, 1 failed\n"]);
    assert.match(
      stdout,
      /^wrong.yaml:\d+:\d+: .* firing alerts\n +expected: .*"mail".*\n +got: .*"page"/,
    );
  }));

test("check names file, line, column, group and rule of every problem", () =>
  inFolder(async (cwd) => {
    const text =
      'groups:\n- name: g\n  intervall: 1m\n  rules:\n  - alert: A\n    expr: |\n      sum(\n        rate({a="b"} oops [1m]))\n  - {record: a-b, expr: 1}\n- name: g\n';
    writeFileSync(join(cwd, "r.yaml"), text);
    const { code, stdout } = await lokits(["rules", "check", "r.yaml"], { cwd });
    assert.equal(code, 1);
    assert.match(stdout, /^r.yaml:3:3: field intervall not found .*\n +did you mean interval\?$/m);
    assert.match(stdout, /^r.yaml:8:22: could not parse expression for alert 'A' in group 'g'/m);
    assert.match(stdout, /^r.yaml:9:14: group 'g', rule 'a-b': invalid recording rule name/m);
    assert.match(stdout, /^r.yaml:10:3: groupname: "g" is repeated/m);
  }));

test("lint reports valid but suspicious rules, and not correct ones", () =>
  inFolder(async (cwd) => {
    // Each alert is named after a phrase that its warning must contain.
    const suspicious = [
      { alert: "log query", expr: '{app="a"}' },
      { alert: "never seen", expr: COUNT.replace("1m", "5s") },
      { alert: "with bool", expr: `${COUNT} > bool 1` },
      { alert: "never fires", expr: `${COUNT} == 0` },
      { alert: "new alert", expr: COUNT, labels: { v: "{{ $value }}" } },
      { alert: "always empty", expr: `${COUNT} > 1`, annotations: { a: "{{ $labels.app }}" } },
      { alert: "same name", expr: COUNT },
    ];
    // The first rule is correct, and makes the last one a duplicate.
    const rules = [{ alert: "same name", expr: `(${COUNT} or vector(0)) == 0` }, ...suspicious];
    const { code, stdout } = await lokits([
      "rules",
      "lint",
      writeJson(join(cwd, "r.yaml"), { groups: [{ name: "g", rules }] }),
      "-o",
      "jsonl",
    ]);
    const found = stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line));
    assert.deepEqual(
      [code, found.map(({ rule, text }) => text.includes(rule) && rule)],
      [1, suspicious.map(({ alert }) => alert)],
    );
  }));

test("sync applies the changes that diff shows, and deletes other namespaces only with --prune", () =>
  inFolder(async (cwd) => {
    // Each rule's expression contains the number of groups, so "kept" differs between the server's
    // file and the local one.
    const groups = (...names: string[]) => ({
      groups: names.map((name) => ({
        name,
        rules: [{ record: "r", expr: `vector(${names.length})` }],
      })),
    });
    // This is how Kubernetes mounts a ConfigMap.
    const tenant = join(cwd, "lokits-data/rules/fake");
    writeJson(join(tenant, "..2026/other"), groups("o"));
    symlinkSync("..2026", join(tenant, "..data"));
    symlinkSync("..data/other", join(tenant, "other"));
    // The odd group names test escaping in URLs.
    writeJson(join(tenant, "shop.yaml"), groups("kept", "100%/x", ".."));
    writeJson(join(cwd, "mine/shop.yaml"), groups("kept", "new"));
    const server = await startServer([], { cwd });
    const rules = (...args: string[]) =>
      lokits(["rules", ...args, "mine", "--addr", server.url], { cwd });
    try {
      const diff = await rules("diff", "--fail-on-diff");
      assert.equal(diff.code, 1);
      assert.match(
        diff.stdout,
        /^update shop.yaml\/kept\n.*\n +- +expr: vector\(3\)\n.*\n +\+ +expr: vector\(2\)\n/,
      );
      assert.equal(
        (await rules("sync")).stdout,
        "update shop.yaml/kept\ncreate shop.yaml/new\ndelete shop.yaml/100%/x\ndelete shop.yaml/..\n",
      );
      assert.equal((await rules("sync", "--prune")).stdout, "delete other/o\n");
    } finally {
      await server.stop();
    }
  }));

test(
  "promtool and Prometheus accept the output of backfill",
  { skip: skipIfMissing("promtool", "prometheus") },
  () =>
    inFolder(async (cwd) => {
      // The start is a whole minute three hours ago, in Unix seconds.
      const start = Math.floor(Date.now() / 60_000) * 60 - 3 * 3600;
      const expr = 'sum by (note) (count_over_time({app="a"}[1m]))';
      writeJson(join(cwd, "r.yaml"), {
        groups: [
          {
            name: "g",
            rules: [
              { record: "a:lines", expr },
              { record: "two", expr: "1 + 1" },
            ],
          },
        ],
      });
      const server = await startServer([], { cwd });
      const times = [
        "--from",
        new Date(start * 1000).toISOString(),
        "--to",
        new Date((start + 7200) * 1000).toISOString(),
      ];
      const backfill = (...args: string[]) =>
        lokits(["rules", "backfill", "r.yaml", ...times, "--addr", server.url, ...args], { cwd });
      try {
        await pushLines(
          server.url,
          { app: "a", note: 'x"y' },
          [10, 20, 1800, 7190].map((second) => [BigInt(start + second) * 1_000_000_000n, "line"]),
        );
        const { stdout, stderr } = await backfill();
        // `two` has 121 samples: one per minute for two hours, including both ends. The four lines
        // give `a:lines` three more.
        assert.equal(stderr, "124 samples of 2 rules\n");
        assert.deepEqual(
          stdout.match(/^a:lines.*/gm),
          [`2 ${start + 60}`, `1 ${start + 1800}`, `1 ${start + 7200}`].map(
            (end) => `a:lines{note="x\\"y"} ${end}`,
          ),
        );
        writeFileSync(join(cwd, "r.om"), stdout);
        mkdirSync(join(cwd, "blocks"));
        await run("promtool", [
          "tsdb",
          "create-blocks-from",
          "openmetrics",
          join(cwd, "r.om"),
          join(cwd, "blocks"),
        ]);
        await withPrometheus(cwd, async (prometheus) => {
          assert.equal(
            (await backfill("--remote-write", `${prometheus}/api/v1/write`)).stderr,
            stderr,
          );
          await eventuallyEquals(
            () => queryValues(prometheus, "sum_over_time(a:lines[1d]) or count_over_time(two[1d])"),
            ["4", "121"],
          );
        });
      } finally {
        await server.stop();
      }
    }),
);
