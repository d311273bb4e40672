import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { asUtf8 } from "./encoding.ts";

/** What a text becomes that comes in pieces of so many bytes. */
async function given(bytes: Uint8Array, piece: number): Promise<string> {
  let at = 0;
  const stream = await asUtf8({
    read(into) {
      const size = Math.min(piece, into.length, bytes.length - at);
      into.set(bytes.subarray(at, at + size));
      at += size;
      return size;
    },
    close() {},
  });
  const into = new Uint8Array(100);
  const found: number[] = [];
  for (let size = await stream.read(into); size > 0; size = await stream.read(into))
    found.push(...into.subarray(0, size));
  return fromUtf8(Uint8Array.from(found));
}

function utf16(text: string, isBig: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let index = 0; index < text.length; index++)
    view.setUint16(2 * index, text.charCodeAt(index), !isBig);
  return new Uint8Array(view.buffer);
}

test("texts are read as they are written: UTF-16 either way, with and without a mark, old ends of lines", async () => {
  const text = `2026-12-18 10:00:00 ERROR José 😀\n${"second line\n".repeat(200)}`;
  for (const piece of [1, 7, 1024, 1 << 16]) {
    const f = async (bytes: Uint8Array, want = text) =>
      assert.ok((await given(bytes, piece)) === want, `${piece}`);
    await f(utf8(text));
    await f(utf8(`\ufeff${text}`));
    for (const isBig of [false, true]) {
      await f(utf16(`\ufeff${text}`, isBig));
      if (piece >= 1024) await f(utf16(text, isBig));
    }
    if (piece >= 1024) await f(utf8(text.replaceAll("\n", "\r")));
    await f(utf8(text.replaceAll("\n", "\r\n")), text.replaceAll("\n", "\r\n"));
    await f(Uint8Array.of(), "");
    await f(utf8("a"), "a");
  }
});

test("a short first line of a pipe does not wait for more", async () => {
  let reads = 0;
  const read = (into: Uint8Array) => {
    into.set([0x78, 0x0a]);
    reads++;
    return 2;
  };
  await asUtf8({ read, close: () => {} });
  assert.equal(reads, 1);
});
