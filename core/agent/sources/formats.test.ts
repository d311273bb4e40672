/** Tests the syslog, journal export and Docker decoders with input split at arbitrary points. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { Random } from "../../sim/random.ts";
import { DockerLogs } from "./docker-logs.ts";
import { JournalExport } from "./journal-export.ts";
import { SyslogFrames } from "./syslog-frames.ts";
import { parseSyslog } from "./syslog-message.ts";

/** Decodes a text, and asserts that the result is the same for every chunk size. */
function decodeInChunks<T>(
  createDecoder: () => { add(chunk: Uint8Array): Iterable<T>; end?(): Iterable<T> },
  text: string,
): T[] {
  const bytes = utf8(text);
  const [whole, ...others] = [bytes.length, 1, 2, 7, 64].map((size) => {
    const reader = createDecoder();
    const found = [] as T[];
    for (let offset = 0; offset < bytes.length; offset += size)
      found.push(...reader.add(bytes.subarray(offset, offset + size)));
    return [...found, ...(reader.end?.() ?? [])];
  });
  for (const other of others) assert.deepEqual(other, whole);
  return whole!;
}

test("parseSyslog() parses RFC 5424 and RFC 3164", () => {
  const parseTimeAsOne = () => 1n;
  const assertFields = (message: string, expectedFields: string) => {
    const { labels, data, time, text } = parseSyslog(message, parseTimeAsOne)!;
    const values = [...labels, ...data].map(([, value]) => value);
    assert.equal([...values, time, text].join("|"), expectedFields);
  };
  assertFields(
    "<34>1 2003-10-11T22:14:15.003Z host su - ID47 - \ufefffailed",
    "critical|auth|host|su|ID47|1065910455003000000|failed",
  );
  assertFields(
    '<165>1 - - - 87 - [a b="x\\]\\"\\n"][c d=""] two\nlines',
    'notice|local4|87|x]"\\n|||two\nlines',
  );
  assertFields("<14>1 - - - - - -", "informational|user||");
  // With unterminated structured data, everything after the priority is text.
  assertFields('<14>1 - - - - - [a b="open', 'informational|user||1 - - - - - [a b="open');
  assertFields("<34>Oct  1 22:14:15 host su[12]: a: b", "critical|auth|host|su|12|1|a: b");
  assertFields("<34>Oct 11 22:14:15 su: no host", "critical|auth|su|1|no host");
  assertFields("<13>Feb  5 17:32:18 10.0.0.99 no tag", "notice|user|10.0.0.99|1|no tag");
  assertFields("<0>no head", "emergency|kern||no head");
  for (const text of ["", "text", "<192>x", "<>x"])
    assert.equal(
      parseSyslog(text, () => 1n),
      undefined,
    );
});

test("SyslogFrames handles octet counts and newlines, and truncates long messages", () => {
  // This message has 100 bytes. It is sent with a length prefix and then with a newline, and both
  // are cut to the limit of 20.
  const long = `<1>${"x".repeat(97)}`;
  assert.deepEqual(
    decodeInChunks(() => new SyslogFrames(20), `7 <1>ä\nb<2>c\r\n\n100 ${long}${long}\n<3>d`),
    ["<1>ä\nb", "<2>c", long.slice(0, 20), long.slice(0, 20), "<3>d"],
  );
  assert.deepEqual(SyslogFrames.splitDatagram(utf8("<1>a\n b\0"), 20), ["<1>a\n b"]);
  assert.deepEqual(SyslogFrames.splitDatagram(utf8("<1>a\n<1>b"), 20), ["<1>a", "<1>b"]);
});

test("without a limit, SyslogFrames yields all of a long message, in pieces of whole characters", () => {
  const random = new Random(1);
  for (const size of [12_000, 249_996, 249_998, 250_000, 700_000]) {
    const message = `<1>${"é".repeat(size / 2)}`;
    const bytes = utf8(`${size + 3} ${message}${message}\n<2>next\n${message}`);
    const frames = new SyslogFrames(0);
    const pieces: string[] = [];
    for (let start = 0; start < bytes.length;)
      pieces.push(...frames.add(bytes.subarray(start, (start += random.int(1, 100_000)))));
    pieces.push(...frames.end());
    assert.ok(pieces.join("") === `${message}${message}<2>next${message}`);
    assert.equal(pieces.length, 1 + 3 * Math.ceil((size + 3) / 249_999));
  }
});

test("JournalExport decodes text and binary fields, and withholds an incomplete entry", () => {
  const entries = decodeInChunks(
    () => new JournalExport(),
    // `M` is a binary field of four bytes. The last entry lacks its closing empty line.
    "A=b=c\nM\n\x04\0\0\0\0\0\0\0a\n\nb\n\nA=\n\nA=cut\n",
  );
  assert.deepEqual(
    entries.map((entry) => Object.fromEntries(entry)),
    [{ A: "b=c", M: "a\n\nb" }, { A: "" }],
  );
});

test("DockerLogs joins the parts of long lines, in frames and from a terminal", () => {
  const time = "1970-01-01T00:00:00.000000005Z ";
  // Builds a frame for stdout (1) or stderr (2). The last header byte is the payload size.
  const frame = (stream: number, text: string) =>
    String.fromCharCode(stream, 0, 0, 0, 0, 0, 0, time.length + text.length) + time + text;
  const lines = (text: string) =>
    decodeInChunks(() => new DockerLogs(), text).map((line) => Object.values(line).join(" "));
  assert.deepEqual(lines(frame(1, "a") + frame(2, "e\n") + frame(1, "b\n")), [
    "stderr 5 e",
    "stdout 5 ab",
  ]);
  // Docker splits a line after 16 KiB, and repeats the timestamp before the next part.
  const part = "x".repeat(16 << 10);
  assert.deepEqual(lines(`${time}${part}${time}y\r\n${time}z`), [
    `stdout 5 ${part}y`,
    "stdout 5 z",
  ]);
  // A character that was cut in two makes the part longer. The program's own time stays.
  const own = "1970-01-01T00:00:00.000000009Z ";
  assert.deepEqual(lines(`${time}${part}\ufffd${time}\ufffd${own}\r\n`), [
    `stdout 5 ${part}\ufffd\ufffd${own}`,
  ]);
  assert.throws(() => lines(`${frame(1, "a\n")}no frame at all`), /not a valid Docker log frame/);
});

test("DockerLogs joins a line from Podman 4, whose times have whole seconds", () => {
  const time = "1970-01-01T00:00:05Z ";
  const parts = [`${time}ts=${time}\x1b[1m${time}a`, "b", "c"];
  const response = `${parts.map((part) => time + part).join("")}\r\n`;
  assert.deepEqual(
    decodeInChunks(() => new DockerLogs({ isPodman: true }), response),
    [{ stream: "stdout", time: 5_000_000_000n, text: parts.join("") }],
  );
});

test("DockerLogs joins the writes of a line from Podman, which have times of their own", () => {
  const [first, second, earlier] = [5, 6, 4].map((ns) => `1970-01-01T00:00:00.00000000${ns}Z `);
  const parts = [`${first}at ${earlier}... `, `${second}done\n`];
  const frames = parts.map((part) => String.fromCharCode(1, 0, 0, 0, 0, 0, 0, part.length) + part);
  for (const response of [parts, frames])
    assert.deepEqual(
      decodeInChunks(() => new DockerLogs({ isPodman: true }), response.join("")),
      [{ stream: "stdout", time: 5n, text: `at ${earlier}... done` }],
    );
});
