/** Tests the cases in which lokits deliberately behaves differently from logcli, Loki's CLI. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withFakeLoki } from "../../testing/fake-loki.ts";
import { lokits } from "../../testing/process.ts";

test("--since counts back from --to and accepts days, unlike in logcli", async () => {
  await withFakeLoki(
    () => Response.json({ status: "success", data: [] }),
    async (addrFlags, requests) => {
      const to = ["--to", "2023-11-14T22:50:00Z"];
      assert.equal((await lokits(["labels", ...addrFlags, ...to, "--since", "10m"])).code, 0);
      assert.equal((await lokits(["labels", ...addrFlags, ...to, "--since", "1d"])).code, 0);
      // This is the --to time in Unix seconds.
      const end = 1_700_002_200;
      const starts = requests.map(({ params }) => Number(params.get("start")) / 1e9);
      assert.deepEqual(starts, [end - 600, end - 86_400]);
    },
  );
});

test("a scalar's timestamp is printed in seconds, where logcli prints milliseconds", async () => {
  // Loki 2.9.1 sends milliseconds, so both units must be accepted.
  for (const time of [1_700_002_200, 1_700_002_200_000]) {
    await withFakeLoki(
      () =>
        Response.json({
          status: "success",
          data: { resultType: "scalar", result: [time, "2"] },
        }),
      async (addrFlags) => {
        const { stdout } = await lokits(["instant-query", "1+1", "-q", ...addrFlags]);
        assert.deepEqual(JSON.parse(stdout), [1_700_002_200, "2"]);
      },
    );
  }
});

test("a 400 response is not retried, unlike in logcli", async () => {
  await withFakeLoki(
    () => new Response("parse error at line 1", { status: 400 }),
    async (addrFlags, requests) => {
      const { code } = await lokits(["query", '{app="x"}', "--retries", "3", ...addrFlags]);
      assert.equal(code, 1);
      assert.equal(requests.length, 1);
    },
  );
});
