/** Tests the conversion of log file encodings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { asUtf8 } from "./encoding.ts";

/** Decodes input that arrives `readSize` bytes at a time. */
async function decode(bytes: Uint8Array, readSize: number, named?: string): Promise<string> {
  let offset = 0;
  const stream = await asUtf8(
    {
      read(into) {
        const size = Math.min(readSize, into.length, bytes.length - offset);
        into.set(bytes.subarray(offset, offset + size));
        offset += size;
        return size;
      },
      close() {},
    },
    named,
  );
  const into = new Uint8Array(100);
  const found: number[] = [];
  for (let size = await stream.read(into); size > 0; size = await stream.read(into))
    found.push(...into.subarray(0, size));
  return fromUtf8(Uint8Array.from(found));
}

function utf16(text: string, isBigEndian: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let index = 0; index < text.length; index++)
    view.setUint16(2 * index, text.charCodeAt(index), !isBigEndian);
  return new Uint8Array(view.buffer);
}

test("UTF-8 and UTF-16 are decoded by their byte order mark, or else by name", async () => {
  const text = `2026-12-18 10:00:00 ERROR José 😀\n${"second line\n".repeat(200)}`;
  for (const readSize of [1, 7, 1024, 1 << 16]) {
    const assertDecoded = async (bytes: Uint8Array, expected = text, named?: string) =>
      assert.ok((await decode(bytes, readSize, named)) === expected, `${readSize}`);
    await assertDecoded(utf8(text));
    await assertDecoded(utf8(`\ufeff${text}`));
    for (const isBigEndian of [false, true]) {
      await assertDecoded(utf16(`\ufeff${text}`, isBigEndian));
      await assertDecoded(utf16(`\ufeff${text}`, isBigEndian), text, "latin1");
      await assertDecoded(utf16(text, isBigEndian), text, isBigEndian ? "utf-16be" : "utf-16le");
    }
    await assertDecoded(Uint8Array.of(0x93, 0xfa, 0x96, 0x7b, 0x0a), "日本\n", "shift_jis");
    await assertDecoded(utf8(text.replaceAll("\n", "\r\n")), text.replaceAll("\n", "\r\n"));
    await assertDecoded(Uint8Array.of(), "");
    await assertDecoded(utf8("a"), "a");
  }
});

test("detection does not wait for more input after a short first line", async () => {
  let reads = 0;
  const read = (into: Uint8Array) => {
    // The bytes are "x\n".
    into.set([0x78, 0x0a]);
    reads++;
    return 2;
  };
  await asUtf8({ read, close: () => {} });
  assert.equal(reads, 1);
});
