/** Tests when a querier that cannot list the index may still call its result complete. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Pods } from "./testing/pods.ts";

test("an old listing suffices until the ingesters that cover for it have changed", async () => {
  const pods = await new Pods().start();
  await pods.push(9);
  await pods.assertFinds("metric");
  pods.members[0]!.unreadable = "everything";
  await pods.wait(130_000);
  await pods.assertFinds("metric");
  await pods.run(pods.cluster.stop(pods.members[1]!));
  await assert.rejects(
    pods.query("metric"),
    /incomplete: the index was last refreshed 2 minutes ago[^(;]*\(affects lines up to /,
  );
});
