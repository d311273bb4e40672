/** Tests that exports are read as records, and that other input is left alone or reported. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../sim/random.ts";
import { EXPORT_WRITERS, generateEvents, readExport } from "./testing/generated-exports.ts";

const EVENT = '{"time":"2024-05-14T09:30:07Z","id":1234567890123456789,"msg":"a  b"}';
const read = (text: string) => readExport(text, new Random(1), { maxReadBytes: 1 << 20 });

for (const [name, write] of Object.entries(EXPORT_WRITERS)) {
  test(`${name}: each generated event is a record with its time, level and fields`, async () => {
    const random = new Random(name.length);
    for (let round = 0; round < 12; round++) {
      const events = generateEvents(random);
      const text = write(events, random);
      const { records, reader } = await readExport(text, random, {
        firstReadBytes: random.int(200, 400),
      });
      const found = records.map(({ ms, level, json }, index) => {
        const fields = JSON.parse(json);
        const msg = name.endsWith("access log") ? events[index]!.msg : fields.msg;
        assert.equal(level === "error", Number(fields.status) >= 500, text);
        return { ms, status: Number(fields.status), msg };
      });
      assert.deepEqual(found, events, text);
      assert.deepEqual([reader.listWarnings(), reader.unknownFormat], [[], undefined], text);
    }
  });
}

test("a split record keeps its digits, and inherits the strings of its batch", async () => {
  const { records } = await read(`{"logGroup": "g", "count": 1, "events": [ ${EVENT} ]}`);
  assert.deepEqual(
    records.map(({ line }) => line),
    [`${EVENT.slice(0, -1)},"logGroup":"g"}`],
  );
});

test("a document may have comments, trailing commas and text around it", async () => {
  const { records } = await read(
    `// saved\n{"events":[${EVENT.replace("}", ", }")},],}\n[INFO] done`,
  );
  assert.deepEqual(
    records.map(({ line }) => line),
    ["// saved", EVENT, "[INFO] done"],
  );
});

test("ordinary logs that resemble exports are read line by line", async () => {
  for (const text of [
    `{"level":"info","events":[${EVENT}]}\n${EVENT}`,
    `{"events":[${EVENT}],"time":"2024-05-14T09:30:07Z"}\n${EVENT}`,
    `{"order":1,"items":[{"date":"2024-05-14T09:30:07Z"}]}\n{"order":2}`,
    `{"msg":"cut\n${EVENT}`,
    `["app",${EVENT}]\n["app",${EVENT}]`,
    '["09:30:07","started"]\n["09:30:08","ready"]',
    "[] started\n[] ready",
    "[[main]] started\n{} ready",
    "Starting, please wait\n2024-05-14 09:30:07,123 INFO ready",
    "wrong time zone set\nusing the default one",
    "ERROR no database\ntime,value\n2024-05-14 09:30:07,1",
  ]) {
    const { records, reader } = await read(text);
    assert.deepEqual(
      records.map(({ line }) => line),
      text.split("\n"),
    );
    assert.deepEqual([reader.records, reader.unknownFormat], [undefined, undefined], text);
  }
});

test("a stray quote in CSV does not swallow the following records", async () => {
  const rows = ['"open', '5" disk', '"b"', '"never closed', "c"].map(
    (text) => `1715679007,${text}`,
  );
  const { records } = await read(["time,message", ...rows].join("\n"));
  assert.deepEqual(
    records.map(({ line }) => line),
    rows,
  );
});

test("a document that is cut off anywhere after a record is reported", async () => {
  const text = `{"events":[${EVENT},${EVENT}]}`;
  for (let end = text.indexOf("}") + 1; end < text.length; end++) {
    const { records, reader } = await read(text.slice(0, end));
    assert.equal(records[0]!.line, EVENT);
    assert.match(reader.listWarnings().join(), /cut off or invalid/);
  }
});

test("input without recognisable records is reported", async () => {
  for (const text of [
    '{"rows":[["a",1],["b",2]]}',
    '{\n  "events": [oops]\n}',
    '[{"a":1},{"a":2}]',
    JSON.stringify([EVENT, EVENT]),
    JSON.stringify(["started", EVENT], undefined, 4),
    "<Events><Event/></Events>",
  ])
    assert.notEqual((await read(text)).reader.unknownFormat, undefined, text);
  await assert.rejects(read("PAR1\0\0\x01"), /not UTF-8 text.*--plain/);
  const { reader } = await read(`{"events":[${EVENT}]}\n{"events":[],"late":[${EVENT}]}`);
  assert.match(reader.listWarnings().join(), /records under "late" were not read/);
});

test("a record that is too large or too deep is rejected", async () => {
  const large = "x".repeat(17 << 20);
  await assert.rejects(
    read(`[{"msg":"${large}"}]`),
    /record 1 of export is larger than 16 MiB; --plain/,
  );
  await assert.rejects(read(`[${EVENT},${"[".repeat(1e6)}`), /record 2 .* more than 128 levels/);
  await assert.rejects(read(`time,message\n1715679007,"${large}\nx\n`), /not closed within 16 MiB/);
});
