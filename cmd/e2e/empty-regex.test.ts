/** Tests that an empty regular expression filters nothing in a query, and widens no deletion. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Entry } from "../../core/agent/entry.ts";
import { LabelSet } from "../../core/agent/label-set.ts";
import { compileSelector } from "../../core/agent/selector.ts";
import { inFolder, pushLines, startServer } from "../testing/process.ts";
import { toPreviewQuery } from "../ui/state/delete-query.ts";

test("a query finds all lines, while a delete and its preview take those without the label", () =>
  inFolder(async (cwd) => {
    const server = await startServer(["--retention=30d"], { cwd });
    const send = (route: string, query: string, method = "GET") => {
      const start = new Date(Date.now() - 600_000).toISOString();
      const params = new URLSearchParams({ query, start });
      return fetch(`${server.url}/loki/api/v1/${route}?${params}`, { method });
    };
    const find = async (query: string) =>
      (await (await send("query_range", query)).text()).match(/\w+=1/g)?.sort() ?? [];
    try {
      const time = BigInt(Date.now() - 60_000) * 1_000_000n;
      for (const [index, [filter, found, deleted, kept]] of (
        [
          ['a=~""', ["a=1", "b=1"], "b=1", "a=1"],
          ['c="x" or a=~`(?i)()`', ["a=1", "b=1"], "b=1", "a=1"],
          ['a!~""', [], "a=1", "b=1"],
        ] as const
      ).entries()) {
        const selector = `{app="${index}"}`;
        const query = `${selector} | logfmt | ${filter}`;
        await pushLines(server.url, { app: `${index}` }, [
          [time, "a=1"],
          [time + 1n, "b=1"],
        ]);
        assert.deepEqual(await find(query), found);
        assert.doesNotMatch(await (await send("format_query", query)).text(), /\.\*/);
        assert.deepEqual(await find(toPreviewQuery(query)), [deleted]);
        assert.equal((await send("delete", query, "POST")).status, 204);
        assert.deepEqual(await find(selector), [kept]);
      }
      assert.deepEqual(await find('{app="0", app=~""}'), []);
    } finally {
      await server.stop();
    }
  }));

test("the agent's match stage, which can drop lines, takes only those without the label", () => {
  const matches = compileSelector('{app=""} | logfmt | a=~""');
  const entries = ["a=1", "b=1"].map(
    (line) => ({ labels: LabelSet.from([]), line, time: 1n }) as Entry,
  );
  assert.deepEqual(entries.map(matches), [false, true]);
});
