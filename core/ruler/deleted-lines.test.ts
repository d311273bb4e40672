import assert from "node:assert/strict";
import { test } from "node:test";
import { lineAt, World } from "../../fixtures/ruler/world.ts";
import { fromUtf8 } from "../bytes/text.ts";

test("after a delete request, sample lines are neither saved nor sent again", async () => {
  const world = new World().rules({
    alert: "A",
    expr: 'sum by (app) (count_over_time({app=~".+"}[1h])) > 0',
    keep_firing_for: "1h",
    annotations: {
      lines: "{{ .Lines | toUpper }}",
      summary: "unchanged",
      lokits_sample_lines: "5",
    },
  });
  const kept = lineAt(-1, { app: "b" }, "harmless");
  world.lines([lineAt(-2, { app: "a" }, "secret"), lineAt(-2, { app: "b" }, "secret"), kept]);
  let generation = "";
  await world.start({ deletes: { generation: async () => generation } });
  const savedAndSent = async () => {
    let saved = "";
    for await (const { key } of world.objects.list("lokits/alerts/"))
      saved += fromUtf8((await world.objects.get(key))!);
    return [saved, JSON.stringify(world.alerts())];
  };
  await world.until(3);
  for (const text of await savedAndSent()) assert.match(text, /SECRET/);
  world.lines([kept]);
  generation = "1";
  world.posts.length = 0;
  await world.until(12);
  for (const text of await savedAndSent()) {
    assert.doesNotMatch(text, /secret/i);
    assert.match(text, /removed after a delete request.*unchanged.*HARMLESS/);
  }
});
