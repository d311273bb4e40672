import assert from "node:assert/strict";
import { test } from "node:test";
import { sharedSymbols, symbolsOf } from "./shared-symbols.ts";

test("symbols that grow reach another thread as they were when they were shared", () => {
  const symbols: string[] = [];
  const given = Array.from({ length: 60 }, (_, round) => {
    for (let at = 0; at < round; at++)
      symbols.push(["", "é😀", "x".repeat(200)][at] ?? `${round}.${at}`);
    return { want: [...symbols], shared: sharedSymbols(symbols) };
  });
  for (const { want, shared } of given) assert.deepEqual(symbolsOf(structuredClone(shared)), want);
  assert.equal(sharedSymbols(symbols), given.at(-1)!.shared);
  assert.ok(new Set(given.map(({ shared }) => shared.bytes.buffer)).size < given.length / 2);
});
