import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../core/lib/bytes/text.ts";
import { Random } from "../../core/sim/random.ts";
import { LineSort } from "./line-sort.ts";

test("an external sort equals a sort in memory, whatever the size of its runs", async () => {
  const random = new Random(1);
  for (const runBytes of [1, 5000, 200_000, 1 << 30]) {
    const lines = Array.from({ length: 400 }, (_, index) => ({
      stream: random.int(0, 3),
      time: BigInt(random.int(-20, 20)),
      rank: -index - 1,
      number: 2 * index,
      text: utf8(random.pick(["", `${index}\né`, `${index}`.repeat(900)])),
      metadata: random.pick([undefined, utf8(`id ${index}`)]),
    }));
    const sort = new LineSort({ runBytes });
    for (const line of lines) {
      sort.add(line);
      await sort.pauseIfDue();
    }
    const found = [...sort.finish()].flat();
    sort.close();
    const expected = lines
      .toReversed()
      .sort((a, b) => a.stream - b.stream || Number(a.time - b.time));
    assert.deepEqual(found, expected);
  }
});
