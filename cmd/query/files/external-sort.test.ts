import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../../core/lib/bytes/text.ts";
import { Random } from "../../../core/sim/random.ts";
import { ExternalSort } from "./external-sort.ts";

test("an external sort equals a sort in memory, whatever the size of its runs", async () => {
  const random = new Random(1);
  for (const runBytes of [1, 5000, 200_000, 1 << 30]) {
    const lines = Array.from({ length: 400 }, (_, index) => ({
      time: BigInt(random.int(-20, 20)),
      rank: -index,
      number: 2 * index,
      text: utf8(random.pick(["", `${index}\né`, `${index}`.repeat(900)])),
    }));
    const sort = new ExternalSort({ runBytes });
    for (const line of lines) {
      sort.add(line);
      await sort.spillIfFull();
    }
    const replay = await sort.finish();
    const found: string[] = [];
    for (let batch = replay.next(); batch !== undefined; batch = replay.next()) {
      const texts = fromUtf8(batch.text).split("\n");
      found.push(...batch.lineNumbers.map((number, index) => `${number}:${texts[index]}`));
    }
    replay.close();
    const expected = lines
      .toReversed()
      .sort((a, b) => Number(a.time - b.time))
      .flatMap(({ number, text }) =>
        fromUtf8(text)
          .split("\n")
          .map((part, index) => `${number + index}:${part}`),
      );
    assert.deepEqual(found, expected);
  }
});
