/** Loki's answers to requests for rules, Grafana's among them, and to wrong files. Differences: fixtures/ruler/README.md. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import {
  type RecordedAnswer,
  recorded,
  withEscapedLinks,
  withTokens,
} from "../../fixtures/ruler/recorded.ts";
import { World } from "../../fixtures/ruler/world.ts";
import { fromUtf8, toHex } from "../bytes/text.ts";

interface Step extends RecordedAnswer {
  readonly method: string;
  readonly path: string;
  readonly send?: string;
  readonly headers?: Record<string, string | null>;
  readonly wait_ms?: number;
}

interface Recorded {
  readonly name: string;
  readonly tenant: string;
  readonly steps?: Step[];
  readonly objects?: Record<string, string>;
  readonly config?: string;
  readonly posts?: { path: string; headers: object; body: string }[];
}

const KEPT = "          keep_firing_for: 5m\n";

/** What holds of our answer where it is not Loki's, by the list's name and the request. */
const BETTER: readonly [RegExp, (ours: RecordedAnswer, theirs: RecordedAnswer) => void][] = [
  [/refused GET/, (ours, theirs) => assert.equal(ours.body, theirs.body + KEPT)],
  [
    /\?type=alert$/,
    ({ body }) => assert.deepEqual(body.match(/alerting|recording/g), ["alerting"]),
  ],
  [/file\[\]=x$/, ({ body }) => assert.deepEqual(JSON.parse(body).data.groups, [])],
  [/odd names.* \/prometheus/, ({ body }) => assert.equal(JSON.parse(body).data.groups.length, 11)],
  [/\/%2E|POST .*\/a%2Fb$/, ({ status }) => assert.equal(status, 404)],
];

const RECORDS = recorded<Recorded[]>("api");

for (const { name, tenant: usual, steps, objects } of RECORDS.filter((record) => record.steps)) {
  // Grafana edits through the old prefix, which has the same routes.
  for (const prefix of ["/loki/api/v1/rules", "/api/prom/rules"]) {
    test(`as Loki, at ${prefix}: ${name}`, async () => {
      const world = new World();
      const { ask } = await world.start({ inBucket: true });
      for (const { method, path, send, headers, wait_ms, ...theirs } of steps!) {
        if (wait_ms !== undefined) {
          await world.clock.advance(wait_ms);
          continue;
        }
        const { "X-Scope-OrgID": tenant = usual } = headers ?? {};
        const ours = await ask(method, path.replace("/loki/api/v1/rules", prefix), {
          body: send,
          tenant,
        });
        const what = `${name} ${method} ${path}`;
        const better = BETTER.find(([pattern]) => pattern.test(what))?.[1];
        if (better !== undefined) better(ours, theirs);
        else
          assert.deepEqual(
            { what, ...ours, body: withTokens(ours.body, theirs.body) },
            { what, ...theirs },
          );
      }
      const stored: Record<string, string> = {};
      for await (const { key } of world.objects.list("rules/"))
        stored[key] = toHex((await world.objects.get(key))!);
      if (objects !== undefined) assert.deepEqual(stored, objects);
    });
  }
}

test("as Loki: version 2, external labels, the data source, relabelling", async () => {
  const { config, posts } = RECORDS.find((record) => record.posts)!;
  const world = new World({ from: -11.5 });
  const ext = "{{ $externalLabels.region }} {{ $externalLabels }} {{ externalURL }}";
  const rules = [
    {
      alert: "Shown",
      expr: "vector(1) > 0",
      labels: { keep: "y", secret: "s", sev: "own" },
      annotations: { ext },
    },
    { alert: "Muted", expr: "vector(1) > 0" },
  ];
  world.files.set("v2/r.yaml", JSON.stringify({ groups: [{ name: "g", rules }] }));
  await world.start({ ruler: parse(config!) });
  await world.until(12);
  const [early, ...ours] = world.to("am.test");
  assert.equal(early!.at, -11, "the one that Loki dropped");
  assert.deepEqual(
    ours.map(({ url, headers, body }, at) => [
      new URL(url).pathname,
      headers,
      withTokens(fromUtf8(body), withEscapedLinks(posts![at]!.body)),
    ]),
    posts!.map(({ path, headers, body }) => [path, headers, withEscapedLinks(body)]),
  );
});

interface WrongFile {
  readonly name: string;
  readonly file: string;
  readonly log: string[];
  readonly groups_at_work: string[];
  readonly loki_api: RecordedAnswer;
}

for (const { name, file, log, groups_at_work, loki_api } of recorded<WrongFile[]>("wrong-files")) {
  test(`as Loki, a file with ${name}`, async () => {
    const world = new World();
    world.files.set(
      "t-wrong/good.yaml",
      "groups:\n- name: good\n  rules:\n  - alert: Good\n    expr: vector(1) > 0\n",
    );
    world.files.set("t-wrong/wrong.yaml", file);
    const { ask } = await world.start();
    const get = (path: string) => ask("GET", path, { tenant: "t-wrong" });
    // The words of a syntax error are those of the YAML library.
    const plain = (text: string) => text.replace(/(yaml: line) \d+: .*/, "$1");
    const ours = await get("/loki/api/v1/rules");
    const body = plain(loki_api.body) + (file.includes("keep_firing_for") ? KEPT : "");
    assert.deepEqual({ ...ours, body: plain(ours.body) }, { ...loki_api, body });
    const groups: { file: string; name: string }[] = JSON.parse(
      (await get("/prometheus/api/v1/rules")).body,
    ).data.groups;
    assert.deepEqual(
      groups.map((group) => `${group.file};${group.name}`),
      groups_at_work,
    );
    assert.deepEqual(
      world.log.flatMap(({ err }) => (err ? [plain(`err=${JSON.stringify(err)}`)] : [])),
      log.map(plain),
    );
  });
}
