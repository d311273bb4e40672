/**
 * Tests the `/debug/pprof` routes with a fake profiler. The responses are gzipped protobuf in Go's
 * pprof format, which the helpers below decode into readable stacks.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { createTestApp, sendRequest, TEXT_CONTENT_TYPE } from "../../../fixtures/http/test-app.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ProtoReader } from "../../lib/bytes/proto.ts";
import type { CpuProfile, Profiler } from "../../ports/profiler.ts";
import { SimClock } from "../../sim/clock.ts";
import { encodePprof } from "../telemetry/pprof.ts";

const PARSE_LINE_12 = { name: "parse", file: "/x/parse.ts", line: 12 };
const PARSE_LINE_14 = { name: "parse", file: "/x/parse.ts", line: 14 };
const SERVE_FRAME = { name: "serve", file: "/x/serve.ts", line: 3 };
const STACKS = [
  { frames: [PARSE_LINE_12, SERVE_FRAME], count: 2 },
  { frames: [PARSE_LINE_14, SERVE_FRAME], count: 300 },
];

// The field numbers of profile.proto, repeated here so that the encoder's are checked.
const PROFILE = {
  sampleType: 1,
  sample: 2,
  location: 4,
  function: 5,
  stringTable: 6,
  time: 9,
  duration: 10,
  periodType: 11,
  period: 12,
};
const VALUE_TYPE = { type: 1, unit: 2 };
const SAMPLE = { locationIds: 1, values: 2 };
const LOCATION = { id: 1, line: 4 };
const LINE = { functionId: 1, lineNumber: 2 };
const FUNCTION = { id: 1, name: 2, systemName: 3, file: 4 };

function setup(overrides: Partial<Profiler> = {}) {
  const clock = new SimClock(5_000_000_000n);
  const calls: unknown[] = [];
  const profiler: Profiler = {
    async cpu(ms) {
      calls.push(ms);
      await clock.advance(ms);
      return { periodUs: 10_000, stacks: STACKS };
    },
    async heap(options) {
      calls.push(options);
      return {
        sizes: { heapSize: 4096, objectCount: 9 },
        objects: [
          ["Array", 2],
          ["string", 7],
        ],
      };
    },
    ...overrides,
  };
  const commandLine = ["lokits", "serve", "-target=all"];
  return { app: createTestApp({ profiler, commandLine, clock }), calls };
}

/** Decodes a protobuf message into raw values by field number. */
function decodeFields(bytes: Uint8Array): Map<number, (number | Uint8Array)[]> {
  const fields = new Map<number, (number | Uint8Array)[]>();
  const reader = new ProtoReader(bytes);
  while (reader.next()) {
    const values = fields.get(reader.number) ?? [];
    // Wire type 0 is a varint.
    values.push(reader.wireType === 0 ? reader.uint() : reader.bytes());
    fields.set(reader.number, values);
  }
  return fields;
}

function decodePacked(packed: number | Uint8Array | undefined): number[] {
  const numbers: number[] = [];
  const cursor = new ByteCursor(packed as Uint8Array);
  while (cursor.remaining > 0) numbers.push(cursor.uvarint());
  return numbers;
}

/**
 * Decodes a pprof profile. Frames are formatted as `parse /x/parse.ts:12`.
 */
function decodeProfile(bytes: Uint8Array) {
  const profile = decodeFields(bytes);
  const strings = profile
    .get(PROFILE.stringTable)!
    .map((text) => new TextDecoder().decode(text as Uint8Array));
  const readMessages = (field: number) =>
    (profile.get(field) ?? []).map((message) => decodeFields(message as Uint8Array));
  // A field that is left out is 0.
  const readNumber = (fields: ReturnType<typeof decodeFields>, field: number) =>
    Number(fields.get(field)?.[0] ?? 0);
  const functions = new Map(
    readMessages(PROFILE.function).map((fields) => [readNumber(fields, FUNCTION.id), fields]),
  );
  const locations = new Map(
    readMessages(PROFILE.location).map((fields) => [readNumber(fields, LOCATION.id), fields]),
  );
  const formatLocation = (id: number) => {
    const line = decodeFields(locations.get(id)!.get(LOCATION.line)![0] as Uint8Array);
    const functionFields = functions.get(readNumber(line, LINE.functionId))!;
    assert.equal(
      readNumber(functionFields, FUNCTION.name),
      readNumber(functionFields, FUNCTION.systemName),
    );
    const name = strings[readNumber(functionFields, FUNCTION.name)];
    const file = strings[readNumber(functionFields, FUNCTION.file)];
    return `${name} ${file}:${readNumber(line, LINE.lineNumber)}`;
  };
  const valueType = (fields: ReturnType<typeof decodeFields>) =>
    `${strings[readNumber(fields, VALUE_TYPE.type)]}/${strings[readNumber(fields, VALUE_TYPE.unit)]}`;
  // The format requires the string table to begin with the empty string.
  assert.equal(strings[0], "");
  return {
    types: readMessages(PROFILE.sampleType).map(valueType),
    samples: readMessages(PROFILE.sample).map((fields) => ({
      stack: decodePacked(fields.get(SAMPLE.locationIds)?.[0]).map(formatLocation),
      values: decodePacked(fields.get(SAMPLE.values)?.[0]),
    })),
    functions: functions.size,
    time: readNumber(profile, PROFILE.time),
    duration: readNumber(profile, PROFILE.duration),
    periodType: readMessages(PROFILE.periodType).map(valueType),
    period: readNumber(profile, PROFILE.period),
  };
}

async function fetchProfile(app: ReturnType<typeof createTestApp>, path: string) {
  const response = await app.request(path);
  assert.equal(response.status, 200, path);
  assert.equal(response.headers.get("content-type"), "application/octet-stream");
  assert.equal(response.headers.get("x-content-type-options"), "nosniff");
  return decodeProfile(new Uint8Array(gunzipSync(new Uint8Array(await response.arrayBuffer()))));
}

test("the CPU profile reports samples and time per stack", async () => {
  const { app, calls } = setup();
  // The values are the sample count and its CPU time, at 10 ms per sample. Both `parse` frames
  // share one function.
  assert.deepEqual(await fetchProfile(app, "/debug/pprof/profile?seconds=2"), {
    types: ["samples/count", "cpu/nanoseconds"],
    samples: [
      { stack: ["parse /x/parse.ts:12", "serve /x/serve.ts:3"], values: [2, 20_000_000] },
      { stack: ["parse /x/parse.ts:14", "serve /x/serve.ts:3"], values: [300, 3_000_000_000] },
    ],
    functions: 2,
    time: 5_000_000_000,
    duration: 2_000_000_000,
    periodType: ["cpu/nanoseconds"],
    period: 10_000_000,
  });
  assert.deepEqual(calls, [2000]);
});

test("the CPU profile duration defaults to 30 seconds and is limited to 600", async () => {
  const { app, calls } = setup();
  for (const query of [
    "",
    "?seconds=",
    "?seconds=x",
    "?seconds=0",
    "?seconds=-1",
    "?seconds=1.5",
  ]) {
    await fetchProfile(app, `/debug/pprof/profile${query}`);
  }
  assert.deepEqual(calls, Array(6).fill(30_000));
  await fetchProfile(app, "/debug/pprof/profile?seconds=600");
  const text = "seconds must be at most 600, got 601\n";
  assert.deepEqual(await sendRequest(app, "/debug/pprof/profile?seconds=601"), {
    status: 400,
    type: TEXT_CONTENT_TYPE,
    text,
  });
});

test("only one CPU profile runs at a time, and a failure does not block the next", async () => {
  const runs: { finish(profile: CpuProfile): void; fail(error: Error): void }[] = [];
  const cpu = () =>
    new Promise<CpuProfile>((finish, fail) => {
      runs.push({ finish, fail });
    });
  const waitForRuns = async (count: number) => {
    while (runs.length < count) await new Promise((resolve) => setTimeout(resolve));
  };
  const { app } = setup({ cpu });
  const first = sendRequest(app, "/debug/pprof/profile");
  await waitForRuns(1);
  const text = "Could not enable CPU profiling: cpu profiling already in use\n";
  assert.deepEqual(await sendRequest(app, "/debug/pprof/profile"), {
    status: 500,
    type: TEXT_CONTENT_TYPE,
    text,
  });
  runs[0]!.fail(new Error("no"));
  assert.equal((await first).status, 500);
  const second = fetchProfile(app, "/debug/pprof/profile");
  await waitForRuns(2);
  runs[1]!.finish({ periodUs: 1, stacks: [] });
  assert.deepEqual((await second).samples, []);
});

test("the heap profile counts objects by type, most frequent first", async () => {
  const { app, calls } = setup();
  const { types, samples } = await fetchProfile(app, "/debug/pprof/heap");
  assert.deepEqual(types, ["inuse_objects/count"]);
  assert.deepEqual(samples, [
    { stack: ["string :0"], values: [7] },
    { stack: ["Array :0"], values: [2] },
  ]);
  const text = "heapSize 4096\nobjectCount 9\n\nstring 7\nArray 2\n";
  assert.deepEqual(await sendRequest(app, "/debug/pprof/heap?debug=1&gc=1"), {
    status: 200,
    type: TEXT_CONTENT_TYPE,
    text,
  });
  assert.deepEqual(calls, [{ collect: false }, { collect: true }]);
});

test("cmdline returns the arguments separated by NUL, as in Go", async () => {
  const expected = { status: 200, type: TEXT_CONTENT_TYPE, text: "lokits\0serve\0-target=all" };
  assert.deepEqual(await sendRequest(setup().app, "/debug/pprof/cmdline"), expected);
});

test("Go-only profiles get 501 and unknown profiles 404", async () => {
  const { app } = setup();
  for (const name of ["allocs", "block", "goroutine", "mutex", "symbol", "threadcreate", "trace"]) {
    const { status, type, text } = await sendRequest(app, `/debug/pprof/${name}`);
    assert.deepEqual([status, type], [501, TEXT_CONTENT_TYPE], name);
    // The message must give a reason of at least 20 characters.
    assert.match(text, new RegExp(`^no profile ${name}: .{20,}\\n$`));
  }
  for (const method of ["GET", "POST"]) {
    assert.equal((await sendRequest(app, "/debug/fgprof", { method })).status, 501);
  }
  for (const name of ["x", "constructor", "__proto__"]) {
    assert.deepEqual(await sendRequest(app, `/debug/pprof/${name}`), {
      status: 404,
      type: TEXT_CONTENT_TYPE,
      text: "Unknown profile\n",
    });
  }
  assert.equal((await sendRequest(app, "/debug/pprof/heap", { method: "POST" })).status, 405);
  // Without a profiler the routes do not exist.
  assert.equal((await sendRequest(createTestApp(), "/debug/pprof/")).status, 404);
  const { status, type, text: page } = await sendRequest(app, "/debug/pprof/");
  assert.deepEqual([status, type], [200, "text/html; charset=utf-8"]);
  for (const name of ["cmdline", "heap", "profile"]) assert.ok(page.includes(`href="${name}"`));
});

test("encodePprof() deduplicates its string table", () => {
  const samples = [{ frames: [SERVE_FRAME], values: [1] }];
  const bytes = encodePprof({ types: [["cpu", "cpu"]], samples, time: 1n });
  const strings = decodeFields(bytes).get(PROFILE.stringTable)!;
  const texts = strings.map((text) => new TextDecoder().decode(text as Uint8Array));
  assert.deepEqual(texts, ["", "cpu", "serve", "/x/serve.ts"]);
});
