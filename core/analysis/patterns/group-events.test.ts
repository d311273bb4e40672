import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { createRegexBuilder, groupEvents } from "./group-events.ts";
import { toLinePrefix } from "./group-lines.ts";

async function listRegexes(lines: readonly string[]): Promise<string[]> {
  const events = lines.map((line) => toLinePrefix(utf8(line)));
  const groups = await groupEvents(events, { step: async () => {} });
  return groups.map(createRegexBuilder(groups));
}

test("a message has one pattern on all days, whose regex also matches the days to come", async () => {
  for (const dates of [
    ["[Sun Dec 04 04:47:44 2005]", "[Mon Dec 05 04:47:44 2005]", "[Tue Jan 03 04:47:44 2006]"],
    ["Nov 30 06:55:46", "Dec 10 06:55:46", "Jan 11 06:55:46"],
  ]) {
    const lines = dates.map((date) => `${date} worker 7 is ready`);
    const regexes = await listRegexes(lines.slice(0, 2));
    assert.equal(regexes.length, 1);
    for (const line of lines) assert.match(line, new RegExp(regexes[0]!));
  }
});

test("the regex of a pattern with numbers is short", async () => {
  const lines = Array.from({ length: 10 }, (_, n) => `12:00:0${n} paid ${n}.50`);
  assert.deepEqual(await listRegexes(lines), [String.raw`^\d+:\d+:\d+ paid [\d.-]+$`]);
});
