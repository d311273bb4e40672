/**
 * Tests the shared-memory snapshots of a growing symbol table that are passed to worker threads.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeSharedSymbols, shareSymbols } from "./shared-symbols.ts";

test("a shared snapshot is unaffected by symbols added later", () => {
  const symbols: string[] = [];
  const snapshots = Array.from({ length: 60 }, (_, round) => {
    for (let at = 0; at < round; at++)
      symbols.push(["", "é😀", "x".repeat(200)][at] ?? `${round}.${at}`);
    return { want: [...symbols], shared: shareSymbols(symbols) };
  });
  for (const { want: expected, shared } of snapshots)
    assert.deepEqual(decodeSharedSymbols(structuredClone(shared)), expected);
  assert.equal(shareSymbols(symbols), snapshots.at(-1)!.shared);
  assert.ok(
    new Set(snapshots.map(({ shared }) => shared.bytes.buffer)).size < snapshots.length / 2,
  );
});
