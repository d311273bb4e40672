/** Tests query output: terminals, colours, closed pipes, full disks and notes on stderr. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, openSync } from "node:fs";
import { resolve } from "node:path";
import { test } from "node:test";
import { skipIfMissing } from "../../testing/external-programs.ts";
import { streamsJson, withFakeLoki } from "../../testing/fake-loki.ts";
import { lokits } from "../../testing/process.ts";

const LINE_TIME_NS = 1_795_416_945_000_000_000n; // 2026-11-23T06:55:45Z
const TIME_RANGE_FLAGS = ["--from", "2026-11-23T06:50:00Z", "--to", "2026-11-23T07:00:00Z"];
const LAUNCH = resolve(import.meta.dirname, "../../launch.mjs");

/** A reference implementation of 32-bit FNV-1. */
function fnv1(text: string): number {
  let hash = 0x811c9dc5;
  for (const byte of new TextEncoder().encode(text))
    hash = (Math.imul(hash, 0x01000193) ^ byte) >>> 0;
  return hash;
}

/** Runs a command on a pseudo-terminal and returns its raw output. */
async function onTerminal(args: string[], env: Record<string, string> = {}): Promise<string> {
  const line = ["node", LAUNCH, ...args].map((word) => `'${word.replaceAll("'", "'\\''")}'`);
  const { NO_COLOR: _, ...outer } = process.env;
  const child = spawn("script", ["-qec", line.join(" "), "/dev/null"], {
    env: { ...outer, ...env },
    stdio: ["ignore", "pipe", "inherit"],
  });
  let text = "";
  child.stdout!.on("data", (bytes: Buffer) => {
    text += bytes.toString();
  });
  await once(child, "close");
  return text.replaceAll("\r\n", "\n");
}

test("colour needs a terminal without NO_COLOR, and --colored-output colours by label set", {
  skip: skipIfMissing("script"),
}, async () => {
  const one = { c: "one" };
  const two = { c: "two" };
  await withFakeLoki(
    () => streamsJson([one, [LINE_TIME_NS + 1n, "x"]], [two, [LINE_TIME_NS, "y"]]),
    async (addrFlags) => {
      const query = [
        "query",
        "{}",
        ...addrFlags,
        ...TIME_RANGE_FLAGS,
        "-z",
        "UTC",
        "-q",
        "--limit",
        "2",
        "-o",
        "default",
      ];
      const stamp = "2026-11-23T06:55:45Z";
      const text = (paintedOne: string, paintedTwo: string) =>
        `\x1b[34m${stamp}\x1b[0m ${paintedOne} x\n\x1b[34m${stamp}\x1b[0m ${paintedTwo} y\n`;
      const paint = (code: number, label: string) => `\x1b[${code}m${label}\x1b[0m`;
      const labelsOne = '{c="one"}';
      const labelsTwo = '{c="two"}';
      // By default, timestamps are blue (34) and labels are red (31).
      assert.equal(await onTerminal(query), text(paint(31, labelsOne), paint(31, labelsTwo)));
      // hi-cyan, cyan, hi-green, green, hi-magenta, magenta, hi-yellow, yellow, hi-red, red.
      const codes = [96, 36, 92, 32, 95, 35, 93, 33, 91, 31];
      const paintByHash = (label: string) => paint(codes[fnv1(label) % 10]!, label);
      assert.equal(
        await onTerminal([...query, "--colored-output"]),
        text(paintByHash(labelsOne), paintByHash(labelsTwo)),
      );
      const plain = `${stamp} ${labelsOne} x\n${stamp} ${labelsTwo} y\n`;
      assert.equal(await onTerminal([...query, "--colored-output"], { NO_COLOR: "1" }), plain);
      // Piped output has no colour even without NO_COLOR.
      const { NO_COLOR: outer } = process.env;
      delete process.env["NO_COLOR"];
      assert.equal((await lokits([...query, "--colored-output"])).stdout, plain);
      if (outer !== undefined) process.env["NO_COLOR"] = outer;
    },
  );
});

test("default output trims exactly the whitespace of Go's TrimSpace", async () => {
  await withFakeLoki(
    // Unlike JavaScript, Go trims U+0085 but keeps U+FEFF. Neither trims U+200B.
    () => streamsJson([{ a: "b" }, [LINE_TIME_NS, "\u0085\u3000\t\ufeffline\u200b \n\u0085"]]),
    async (addrFlags) => {
      const query = [
        "query",
        "{}",
        ...addrFlags,
        ...TIME_RANGE_FLAGS,
        "-z",
        "UTC",
        "-q",
        "--no-labels",
      ];
      assert.equal((await lokits(query)).stdout, "2026-11-23T06:55:45Z \ufeffline\u200b\n");
    },
  );
});

test("label filters are noted once on stderr, except with --quiet", async () => {
  await withFakeLoki(
    () => streamsJson([{ a: "b", c: "d" }, [LINE_TIME_NS, "x"]]),
    async (addrFlags) => {
      const query = ["query", "{}", ...addrFlags, ...TIME_RANGE_FLAGS];
      const two = await lokits([...query, "--exclude-label=a", "--exclude-label=z"]);
      assert.match(two.stderr, /\n\S+ \S+ Common labels: .*\n\S+ \S+ Ignoring labels key: a,z\n$/);
      const only = await lokits([...query, "--include-label", "c"]);
      assert.match(only.stderr, /\n\S+ \S+ Print only labels key: c\n$/);
      assert.equal((await lokits([...query, "--include-label", "c", "-q"])).stderr, "");
    },
  );
});

/**
 * Commands with their stub server responses. They cover large output, small output and a command
 * that needs no server.
 */
const COMMANDS: readonly (readonly [string[], unknown])[] = [
  [["labels"], { data: Array.from({ length: 50_000 }, (_, index) => `label_${index}`) }],
  [["volume", "{}"], { data: { resultType: "vector", result: [{ metric: {}, value: [1, "2"] }] } }],
  [["query", "rate({}[1m])"], { data: { resultType: "matrix", result: [] } }],
  [["man"], undefined],
];

test("a closed pipe ends a command quietly, and a full disk is an error", async () => {
  const runs = COMMANDS.map(async ([line, response]) => {
    await withFakeLoki(
      () => Response.json(response ?? {}),
      async (addrFlags) => {
        const args = [LAUNCH, ...line, ...(response === undefined ? [] : [...addrFlags, "-q"])];
        const closedPipe = spawn("node", args, { stdio: ["ignore", "pipe", "pipe"] });
        closedPipe.stdout.destroy();
        let errorText = "";
        closedPipe.stderr.on("data", (bytes: Buffer) => {
          errorText += bytes.toString();
        });
        const [code] = await once(closedPipe, "close");
        assert.deepEqual([code, errorText], [0, ""], line.join(" "));
        if (!existsSync("/dev/full")) return;
        const full = spawn("node", args, { stdio: ["ignore", openSync("/dev/full", "w"), "pipe"] });
        full.stderr!.on("data", (bytes: Buffer) => {
          errorText += bytes.toString();
        });
        const [status] = await once(full, "close");
        const expected = /^lokits [a-z -]+: cannot write to stdout: ENOSPC: [^\n]*\n$/;
        assert.deepEqual(
          [status, expected.test(errorText)],
          [1, true],
          `${line.join(" ")}: ${errorText}`,
        );
      },
    );
  });
  await Promise.all(runs);
});

test("labels without a value are printed as the server sent them", async () => {
  // `logfmt x="y"` adds an empty label to lines without `y`, and responses include it.
  await withFakeLoki(
    () =>
      streamsJson(
        [{ a: "b", x: "" }, [LINE_TIME_NS + 1n, "one"]],
        [{ a: "b" }, [LINE_TIME_NS, "two"]],
      ),
    async (addrFlags) => {
      const query = ["query", "{}", ...addrFlags, ...TIME_RANGE_FLAGS, "-z", "UTC", "--limit", "2"];
      const { stdout } = await lokits([...query, "-qojsonl"]);
      const sets = stdout
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line).labels);
      assert.deepEqual(sets, [{ a: "b", x: "" }, { a: "b" }]);
      const defaultOutput = await lokits(query);
      assert.match(defaultOutput.stderr, /Common labels: \{a="b"\}\n/);
      assert.match(defaultOutput.stdout, /Z \{x=""\} one\n.*Z \{\} +two\n$/);
    },
  );
});

test("--output jsonl prints one object per line for every command", async () => {
  const assertJsonl = async (line: string[], response: unknown, expected: string, stderr = /^$/) =>
    await withFakeLoki(
      () =>
        response === undefined ? new Response(null, { status: 204 }) : Response.json(response),
      async (addrFlags) => {
        const run = await lokits([...line, ...addrFlags, "-qojsonl"], { stdin: '{a="b"}|="c"' });
        assert.deepEqual([run.stdout, run.code], [`${expected}\n`, 0], line.join());
        assert.match(run.stderr, stderr, line.join());
      },
    );
  // Loki sends a scalar's timestamp in milliseconds, and all others in seconds.
  const scalar = { data: { resultType: "scalar", result: [1795416945000, "3"] } };
  await Promise.all([
    assertJsonl(["labels"], { data: ["a"] }, '{"label":"a"}'),
    assertJsonl(["series", "{}"], { data: [{ a: "b" }] }, '{"a":"b"}'),
    assertJsonl(
      ["series", "{}", "--analyze-labels"],
      { data: [{ a: "b" }] },
      '{"label":"a","values":1,"streams":1}',
    ),
    assertJsonl(
      ["stats", "{}"],
      { bytes: 1, chunks: 2, streams: 3, entries: 4 },
      '{"bytes":1,"chunks":2,"streams":3,"entries":4}',
    ),
    assertJsonl(["instant-query", "3"], scalar, '{"timestamp":1795416945,"value":"3"}'),
    assertJsonl(["fmt"], {}, '{"query":"{a=\\"b\\"} |= \\"c\\""}'),
    assertJsonl(
      ["delete", "create", "{}", "--since", "1h"],
      undefined,
      '{"query":"{}","status":"created"}',
      /^Deleting from \S+Z to \S+Z\n$/,
    ),
    assertJsonl(
      ["delete", "cancel", "--request-id", "x"],
      undefined,
      '{"request_id":"x","status":"cancelled"}',
    ),
  ]);
});

test("unlimited and parallel queries omit common labels too", async () => {
  await withFakeLoki(
    () =>
      streamsJson(
        [{ app: "a", pod: "x" }, [LINE_TIME_NS + 1n, "one"]],
        [{ app: "a" }, [LINE_TIME_NS, "two"]],
      ),
    async (addrFlags) => {
      const query = ["query", '{app="a"}', ...addrFlags, ...TIME_RANGE_FLAGS, "-q", "-z", "UTC"];
      const lines = '2026-11-23T06:55:45Z {pod="x"} one\n2026-11-23T06:55:45Z {}        two\n';
      assert.equal((await lokits([...query, "--limit", "0"])).stdout, lines);
      assert.equal((await lokits([...query, "--parallel-max-workers", "2"])).stdout, lines);
    },
  );
});

test("a page's label width includes the line that overlaps the previous page", async () => {
  const wide = { app: "a", pod: "long-name" };
  const none = { app: "a" };
  await withFakeLoki(
    ({ params }) => {
      const first = streamsJson(
        [wide, [LINE_TIME_NS + 2n, "three"]],
        [none, [LINE_TIME_NS + 3n, "four"]],
      );
      const second = streamsJson(
        [wide, [LINE_TIME_NS + 2n, "three"]],
        [none, [LINE_TIME_NS + 1n, "two"]],
      );
      // The second request ends just after "three", the oldest line of the first page.
      return params.get("end") === String(LINE_TIME_NS + 3n) ? second : first;
    },
    async (addrFlags) => {
      const query = ["query", '{app="a"}', ...addrFlags, ...TIME_RANGE_FLAGS, "-q", "-z", "UTC"];
      const { stdout } = await lokits([...query, "--batch", "2", "--limit", "3"]);
      assert.deepEqual(
        // The first 21 characters are the timestamp and a space.
        stdout.split("\n").map((line) => line.slice(21)),
        ["{}                four", '{pod="long-name"} three', "{}                two", ""],
      );
    },
  );
});

test("extra arguments are rejected, but labels accepts a selector after the name", async () => {
  await withFakeLoki(
    () => Response.json({ status: "success", data: ["2"] }),
    async (addrFlags, requests) => {
      const selector = '{type="Res"}';
      assert.equal((await lokits(["labels", "idn", selector, ...addrFlags])).stdout, "2\n");
      assert.equal(requests[0]!.params.get("query"), selector);
      for (const words of [
        ["labels", "idn", selector],
        ["series", selector],
        ["stats", selector],
        ["volume", selector],
        ["volume_range", selector],
        ["tail", selector],
        ["fmt"],
      ]) {
        const { code, stderr } = await lokits([...words, "more", ...addrFlags]);
        assert.deepEqual([code, stderr], [2, `lokits ${words[0]}: unexpected more, try --help\n`]);
      }
      assert.equal(requests.length, 1);
    },
  );
});

test(
  "a terminal gets the server's error without the URL and the count of attempts",
  { skip: skipIfMissing("script") },
  () =>
    withFakeLoki(
      () => new Response("bad query", { status: 400 }),
      async (addrFlags) => {
        const shown = await onTerminal(["query", '{app="a"}', ...addrFlags], { NO_COLOR: "1" });
        assert.equal(shown.trim(), "lokits query: Error response from server: bad query (400)");
      },
    ),
);
