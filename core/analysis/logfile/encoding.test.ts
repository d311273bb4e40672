/** Tests the conversion of log file encodings and line endings. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { asUtf8 } from "./encoding.ts";

/** Decodes input that arrives `readSize` bytes at a time. */
async function decode(bytes: Uint8Array, readSize: number): Promise<string> {
  let offset = 0;
  const stream = await asUtf8({
    read(into) {
      const size = Math.min(readSize, into.length, bytes.length - offset);
      into.set(bytes.subarray(offset, offset + size));
      offset += size;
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

function utf16(text: string, isBigEndian: boolean): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let index = 0; index < text.length; index++)
    view.setUint16(2 * index, text.charCodeAt(index), !isBigEndian);
  return new Uint8Array(view.buffer);
}

test("UTF-8 and UTF-16 are decoded with or without a BOM, and CR line endings are converted", async () => {
  const text = `2026-12-18 10:00:00 ERROR José 😀\n${"second line\n".repeat(200)}`;
  for (const readSize of [1, 7, 1024, 1 << 16]) {
    const assertDecoded = async (bytes: Uint8Array, expected = text) =>
      assert.ok((await decode(bytes, readSize)) === expected, `${readSize}`);
    await assertDecoded(utf8(text));
    await assertDecoded(utf8(`\ufeff${text}`));
    for (const isBigEndian of [false, true]) {
      await assertDecoded(utf16(`\ufeff${text}`, isBigEndian));
      // Without a BOM, detection counts zero bytes in the first reads, so only large reads are
      // tested.
      if (readSize >= 1024) await assertDecoded(utf16(text, isBigEndian));
    }
    if (readSize >= 1024) await assertDecoded(utf8(text.replaceAll("\n", "\r")));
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

test("CRs before the first LF are not treated as line endings, for any read size", async () => {
  for (const text of ["first\r\na\rb\r\n", `${"10%\r".repeat(400)}done\na\rb\n`])
    for (const readSize of [1, 6, 1024]) assert.equal(await decode(utf8(text), readSize), text);
  // Here the first LF lies beyond the 64 KiB used for detection, so only the CRs after it are kept.
  assert.ok(
    (await decode(utf8(`${"10%\r".repeat(20_000)}done\na\rb\n`), 999)).endsWith("\na\rb\n"),
  );
});
