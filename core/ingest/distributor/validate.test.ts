/** Tests the validation of pushed labels and entries against a tenant's limits. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream, toRowTuples } from "../../../fixtures/push/rows.ts";
import { runStepsSync } from "../../lib/concurrency/steps.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import type { Tenant } from "../../model/tenant.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import { validate } from "./validate.ts";

/** The current time in these tests, 2023-10-28T03:00:00Z. */
const NOW = 1698462000_000000000n;
const HOUR = 3600_000000000n;
const DAY = 24n * HOUR;

function runValidation(
  streams: PushStream[],
  limits: Partial<Limits> = {},
  meter: Meter = NOOP_METER,
) {
  const all = { ...DEFAULT_LIMITS, ...limits };
  return runStepsSync(validate(streams, { tenant: "t" as Tenant, limits: all, now: NOW, meter }));
}

test("validate() rejects with Loki's error texts and keeps the valid entries", () => {
  const check = (
    limits: Partial<Limits>,
    streams: PushStream[],
    expectedError: string | undefined,
    expectedLines: string[],
  ) => {
    const { streams: accepted, rejection } = runValidation(streams, limits);
    assert.equal(rejection?.message, expectedError);
    assert.deepEqual(
      accepted.flatMap((stream) => toRowTuples(stream).map(([, line]) => line)),
      expectedLines,
    );
  };
  const streamWith = (labels: Record<string, string>, ...lines: string[]) =>
    pushStream(
      labels,
      lines.map((line) => [NOW, line]),
    );
  const streamWithLineAt = (time: bigint, line: string) =>
    pushStream({ app: "x" }, [
      [NOW, "good"],
      [time, line],
    ]);

  check({}, [streamWith({ app: "x" }, "a", "b")], undefined, ["a", "b"]);
  check({}, [streamWith({ app: "x" })], undefined, []);
  check({}, [], undefined, []);
  check({}, [streamWith({}, "a")], "error at least one label pair is required per stream", []);
  check(
    { maxLabelNamesPerSeries: 1 },
    [streamWith({ a: "1", b: "2" }, "x"), streamWith({ c: "3" }, "y")],
    `entry for stream '{a="1", b="2"}' has 2 label names; limit 1; see limits_config.max_label_names_per_series`,
    ["y"],
  );
  check({ maxLabelNamesPerSeries: 0 }, [streamWith({ a: "1", b: "2" }, "x")], undefined, ["x"]);
  check(
    { maxLabelNameLength: 3 },
    [streamWith({ abcd: "1" }, "x")],
    `stream '{abcd="1"}' has label name too long: 'abcd'; see limits_config.max_label_name_length`,
    [],
  );
  // The limit is in bytes, and "éé" takes four.
  check(
    { maxLabelValueLength: 3 },
    [streamWith({ a: "éé" }, "x")],
    `stream '{a="éé"}' has label value too long: 'éé'; see limits_config.max_label_value_length`,
    [],
  );
  check({ maxLabelValueLength: 4 }, [streamWith({ a: "éé" }, "x")], undefined, ["x"]);
  check(
    {},
    [
      pushStream(
        [
          ["a", "1"],
          ["a", "2"],
        ],
        [[NOW, "x"]],
      ),
    ],
    `stream '{a="1", a="2"}' has duplicate label name: 'a'`,
    [],
  );
  // By default, entries may be up to seven days old or ten minutes in the future.
  check(
    {},
    [streamWithLineAt(NOW - 8n * DAY, "old")],
    `entry for stream '{app="x"}' has timestamp too old: 2023-10-20T03:00:00Z, oldest acceptable timestamp is: 2023-10-21T03:00:00Z; see reject_old_samples and reject_old_samples_max_age in limits_config`,
    ["good"],
  );
  check({}, [streamWithLineAt(NOW - 7n * DAY, "edge")], undefined, ["good", "edge"]);
  check({ rejectOldSamples: false }, [streamWithLineAt(-5n, "old")], undefined, ["good", "old"]);
  check(
    {},
    [streamWithLineAt(NOW + HOUR, "new")],
    `entry for stream '{app="x"}' has timestamp too new: 2023-10-28T04:00:00Z; see limits_config.creation_grace_period`,
    ["good"],
  );
  check({}, [streamWithLineAt(NOW + HOUR / 6n, "edge")], undefined, ["good", "edge"]);
  check(
    { maxLineSize: 4 },
    [streamWith({ app: "x" }, "four", "fives", "é..")],
    `Max entry size '4' bytes exceeded for stream '{app="x"}' while adding an entry with length '5' bytes; see limits_config.max_line_size`,
    ["four", "é.."],
  );
  check(
    {},
    [
      pushStream({ app: "x" }, [
        [NOW, "a", { k: "v" }],
        [NOW, "b"],
      ]),
    ],
    "stream '{app=\"x\"}' includes structured metadata, but this feature is disallowed. Please see `limits_config.allow_structured_metadata` or contact your Loki administrator to enable it",
    ["b"],
  );
});

test("validate() groups identical error messages and counts each group", () => {
  const stream = pushStream({ app: "x" }, [
    [NOW, "aaaaa"],
    [NOW, "bbbbb"],
    [NOW, "cccccc"],
    [NOW, "d"],
  ]);
  const text = (size: number) =>
    `Max entry size '4' bytes exceeded for stream '{app="x"}' while adding an entry with length '${size}' bytes; see limits_config.max_line_size`;
  assert.equal(
    runValidation([stream], { maxLineSize: 4 }).rejection?.message,
    `2 errors like: ${text(5)}; 1 errors like: ${text(6)}`,
  );
});

test("validate() bounds the message for many rejections", () => {
  const rows = Array.from({ length: 5000 }, (_, row): [bigint, string] => [
    NOW,
    "x".repeat(5 + row),
  ]);
  const message = runValidation([pushStream({ app: "x" }, rows)], { maxLineSize: 4 }).rejection!
    .message;
  // Each line has its own length and thus its own message. Only the first 100 are listed.
  assert.match(message, /; 4900 other errors$/);
  assert.ok(message.length < 20_000);
});

test("structured metadata is accepted if allowed and within its limits", () => {
  const allowed = { allowStructuredMetadata: true };
  const stream = () =>
    pushStream({ app: "x" }, [
      [NOW, "a", { k: "v", l: "w" }],
      [NOW, "b"],
      [NOW, "c", { k: "é" }],
    ]);
  assert.deepEqual(toRowTuples(runValidation([stream()], allowed).streams[0]!), [
    [NOW, "a", { k: "v", l: "w" }],
    [NOW, "b"],
    [NOW, "c", { k: "é" }],
  ]);
  // The lines take 3 bytes, the first row's metadata 4, and the last row's metadata 3.
  assert.equal(runValidation([stream()], allowed).bytes, 3 + 4 + 3);
  const countLimited = runValidation([stream()], {
    ...allowed,
    maxStructuredMetadataEntriesCount: 1,
  });
  assert.match(
    countLimited.rejection!.message,
    /has too many structured metadata labels: '2', limit: '1'/,
  );
  assert.deepEqual(toRowTuples(countLimited.streams[0]!), [
    [NOW, "b"],
    [NOW, "c", { k: "é" }],
  ]);
  const sizeLimited = runValidation([stream()], { ...allowed, maxStructuredMetadataSize: 3 });
  assert.match(
    sizeLimited.rejection!.message,
    /has structured metadata too large: '4' bytes, limit: '3' bytes/,
  );
});

test("max_line_size_truncate truncates long lines", () => {
  const truncating = { maxLineSize: 6, maxLineSizeTruncate: true };
  const stream = () =>
    pushStream({ app: "x" }, [
      [NOW, "123456789"],
      [NOW, "123456"],
    ]);
  const lines = (limits: Partial<Limits>) =>
    toRowTuples(runValidation([stream()], limits).streams[0]!).map(([, line]) => line);
  assert.deepEqual(lines(truncating), ["123456", "123456"]);
  assert.deepEqual(lines({ ...truncating, maxLineSizeTruncateIdentifier: "..." }), [
    "123...",
    "123456",
  ]);
});

test("increment_duplicate_timestamp separates entries with equal timestamps", () => {
  const adjustTimestamps = (rows: [bigint, string][]) =>
    toRowTuples(
      runValidation([pushStream({ app: "x" }, rows)], { incrementDuplicateTimestamp: true })
        .streams[0]!,
    ).map(([time, line]) => [Number(time - NOW), line]);
  assert.deepEqual(
    adjustTimestamps([
      [NOW, "a"],
      [NOW, "b"],
      [NOW, "c"],
      [NOW + 1n, "d"],
      [NOW + 9n, "e"],
    ]),
    [
      [0, "a"],
      [1, "b"],
      [2, "c"],
      // An entry is compared only with the previous one, so "d" keeps its timestamp.
      [1, "d"],
      [9, "e"],
    ],
  );
  assert.deepEqual(
    adjustTimestamps([
      [NOW, "a"],
      [NOW, "a"],
      [NOW, "b"],
      [NOW + 1n, "c"],
    ]),
    [
      [0, "a"],
      [0, "a"],
      [1, "b"],
      [2, "c"],
    ],
  );
});

test("validate() counts discarded lines and bytes", () => {
  const counted: unknown[] = [];
  const meter: Meter = {
    ...NOOP_METER,
    count: (name, add, labels) => counted.push([name, add, labels]),
  };
  runValidation(
    [
      pushStream({ app: "x" }, [
        [NOW - 8n * DAY, "old"],
        [NOW - 9n * DAY, "older"],
      ]),
    ],
    {},
    meter,
  );
  const labels = { reason: "greater_than_max_sample_age", tenant: "t" };
  assert.deepEqual(counted, [
    ["loki_discarded_samples_total", 2, labels],
    ["loki_discarded_bytes_total", 8, labels],
  ]);
});
