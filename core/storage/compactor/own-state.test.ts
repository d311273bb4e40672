/** What the compactor wrote down for itself, damaged or of a later release: nothing is deleted by mistake, and the rest goes on. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Journal } from "../../ports/logger.ts";
import { runPass } from "./pass.ts";
import { BATCH, PROGRESS, RULES } from "./places.ts";
import { DAY_0, HOUR_MS, World } from "./testing/world.ts";

const NOW = DAY_0 + 41 * DAY_MS;

async function pass(world: World, retention: { enabled?: boolean; confirmed?: boolean } = {}) {
  const errors: string[] = [];
  const journal: Journal = {
    log: (level, message, fields) => {
      if (level === "error") errors.push(`${message}: ${fields?.["err"] ?? fields?.["change"]}`);
    },
  };
  const report = await runPass(world.options(retention, { journal }));
  return { errors, retention: report.retention! };
}

const line = (day: number, text: string) => ({
  tenant: "t",
  labels: { app: "x" },
  lines: [{ timeMs: DAY_0 + day * DAY_MS + HOUR_MS, line: text }],
});

/** Thirty days were kept; the configuration says ten by now. */
async function shortened(): Promise<World> {
  const world = new World({ nowMs: NOW }).limit("t", { retentionPeriodMs: 30 * DAY_MS });
  await world.store([line(20, "old"), line(39, "secret"), line(40, "new")]);
  await pass(world);
  return world.limit("t", { retentionPeriodMs: 10 * DAY_MS });
}

const LATER = /it is of version 2, this release knows 1: it is left alone/;

test("a record of rules that cannot be read keeps everything until it is confirmed, and deletes go on", async () => {
  const sound = fromUtf8((await (await shortened()).objects.get(RULES))!);
  for (const [text, why] of [
    ["", /no JSON/],
    [sound.slice(0, sound.length / 2), /no JSON/],
    ["null", /no object/],
    ['{"tenants":[],"sizeBytes":0}', /tenants: \[\] is no object/],
    ['{"tenants":{"t":{"period":5,"streams":[]}},"sizeBytes":0}', /periodMs is undefined/],
    [sound.replace("2592", "1592"), /its checksum is/],
    ['{"version":2,"rules":[{"tenant":"*","keep":"744h"}]}', LATER],
  ] as const) {
    assert.notEqual(text, sound);
    const world = await shortened();
    await world.objects.put(RULES, utf8(text));
    await world.delete({
      tenant: "t",
      id: "1",
      query: '{app="x"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
    await world.clock.advance(25 * HOUR_MS);
    const { errors, retention } = await pass(world);
    assert.equal(errors.length, 1, text);
    assert.match(errors[0]!, why);
    assert.equal(retention.withheld.total.lines, 1);
    assert.equal(retention.finished.length, 1);
    assert.equal((await world.lines()).length, 2);
    assert.equal(fromUtf8((await world.objects.get(RULES))!), text);

    const { errors: still } = await pass(world, { confirmed: true });
    assert.equal(still.length, why === LATER ? 1 : 0);
    assert.equal((await world.lines()).length, why === LATER ? 2 : 1);
  }
});

test("deletes go on where what is known of their run is damaged, and wait for a later release's", async () => {
  for (const [key, text, done] of [
    [BATCH, "", 1],
    [BATCH, '{"requests":"t/1/0"}', 1],
    [`${PROGRESS}1700000000000-0123456789abcdef`, '{"chunk":7}\n\0\n', 1],
    [BATCH, '{"version":2,"runs":[]}', 0],
  ] as const) {
    const world = new World({ nowMs: NOW }).limit("t", { retentionPeriodMs: 30 * DAY_MS });
    await world.store([line(1, "old"), line(39, "secret"), line(40, "new")]);
    await world.delete({
      tenant: "t",
      id: "1",
      query: '{app="x"} |= "secret"',
      startMs: 0,
      endMs: NOW,
    });
    await world.clock.advance(25 * HOUR_MS);
    await world.objects.put(key, utf8(text));
    const { errors, retention } = await pass(world);
    assert.ok(errors.length > 0);
    assert.equal(retention.finished.length, done, text);
    // Retention is not kept up by it.
    assert.equal((await world.lines()).length, done === 1 ? 1 : 2);
  }
});
