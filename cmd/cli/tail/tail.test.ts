/** Tests `tail` against scripted WebSocket servers and a restarting server. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { resolve } from "node:path";
import { test } from "node:test";
import type { ServerWebSocket } from "bun";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { freePort } from "../../../scripts/integration/free-port.ts";
import { streamsJson } from "../../testing/fake-loki.ts";
import { inFolder, lokits, pushLines, startServer } from "../../testing/process.ts";

const LINE_TIME_NS = 1_795_416_945_000_000_000n; // 2026-11-23T06:55:45Z

interface TailConnection {
  readonly socket: ServerWebSocket<URL>;
  readonly params: URLSearchParams;
}

/**
 * Runs a WebSocket server that calls the first callback for each new connection, with its
 * zero-based index. `respondToQuery` handles plain HTTP requests.
 */
async function withTailServer<T>(
  onConnect: (opened: TailConnection, index: number) => void,
  run: (addrFlags: string[], opened: TailConnection[]) => Promise<T>,
  respondToQuery = (_params: URLSearchParams) => new Response("no", { status: 400 }),
): Promise<T> {
  const all: TailConnection[] = [];
  const server = Bun.serve<URL>({
    port: 0,
    fetch: (request, upgrading) => {
      const data = new URL(request.url);
      return upgrading.upgrade(request, { data }) ? undefined : respondToQuery(data.searchParams);
    },
    websocket: {
      open: (socket) => {
        const opened = { socket, params: socket.data.searchParams };
        all.push(opened);
        onConnect(opened, all.length - 1);
      },
      message: () => {},
    },
  });
  try {
    return await run(["--addr", server.url.href.replace(/\/$/, "")], all);
  } finally {
    await server.stop(true);
  }
}

const frame = (...lines: [bigint, string][]) =>
  JSON.stringify({
    streams: [{ stream: { a: "b" }, values: lines.map(([time, line]) => [String(time), line]) }],
    dropped_entries: null,
  });

test("tail sends logcli's parameters, prints all labels and resumes at the last timestamp after a disconnect", async () => {
  const onConnect = ({ socket }: TailConnection, index: number) => {
    if (index === 0) {
      // The last two entries are identical, as happens when a query drops the metadata that
      // distinguished them.
      socket.send(
        frame([LINE_TIME_NS, " one "], [LINE_TIME_NS + 1n, "two"], [LINE_TIME_NS + 1n, "two"]),
      );
      setTimeout(() => socket.terminate(), 100);
    } else {
      const dropped_entries = [{ timestamp: "2026-11-23T06:55:46Z", labels: { a: "lost" } }];
      socket.send(JSON.stringify({ streams: null, dropped_entries }));
      const two: [bigint, string] = [LINE_TIME_NS + 1n, "two"];
      // Two copies of "two" were already printed, so only the third is new.
      socket.send(frame(two, two, two, [LINE_TIME_NS + 1n, "other"], [LINE_TIME_NS + 2n, "three"]));
      socket.close(1011, "enough");
    }
  };
  await withTailServer(onConnect, async (addrFlags, opened) => {
    const flags = [
      "--from",
      String(LINE_TIME_NS - 5n),
      "--limit",
      "7",
      "--delay-for",
      "2",
      "-z",
      "UTC",
    ];
    const run = await lokits([
      "query",
      "--tail",
      '{a="b"}',
      ...addrFlags,
      ...flags,
      "--exclude-label",
      "x",
    ]);
    const line = (text: string) => `2026-11-23T06:55:45Z {a="b"} ${text}\n`;
    assert.equal(run.stdout, ["one", "two", "two", "two", "other", "three"].map(line).join(""));
    const expectedParams = {
      delay_for: "2",
      limit: "7",
      query: '{a="b"}',
      start: String(LINE_TIME_NS - 5n),
    };
    assert.equal(String(opened[0]!.params), String(new URLSearchParams(expectedParams)));
    assert.equal(opened[1]!.params.get("start"), String(LINE_TIME_NS + 1n));
    assert.match(run.stderr, /^\S+ \S+ ws:\/\/\S+\/loki\/api\/v1\/tail\?delay_for=2&/);
    for (const pattern of [
      /\nRemote websocket connection closed unexpectedly \(close 1006 \(abnormal closure\).*\)\. Connecting again\.\n/,
      /\nServer dropped following entries due to slow client\n2026-11-23T06:55:46Z \{a="lost"\}\n/,
      /Ignoring labels key: x\n/,
      /Error reading stream: websocket: close 1011 \(internal server error\): enough\n$/,
    ])
      assert.match(run.stderr, pattern);
    assert.equal(run.code, 1);
  });
});

test("tail prints each missed line once when catching up takes several pages", async () => {
  const missed = Array.from({ length: 1500 }, (_, index) => {
    return [LINE_TIME_NS + BigInt(index), `line ${index}`] as const;
  });
  const respondLikeLoki = (params: URLSearchParams) => {
    const limit = Number(params.get("limit"));
    if (limit === 0) return new Response("limit must be positive", { status: 400 });
    const entries = missed.filter(([time]) => time >= BigInt(params.get("start")!));
    return streamsJson([{ a: "b" }, ...entries.slice(0, limit)]);
  };
  // Close code 1001 (going away) causes a reconnect, and 1000 ends the command.
  const { stdout } = await withTailServer(
    ({ socket }, index) => socket.close(index === 0 ? 1001 : 1000),
    (addrFlags) => lokits(["tail", '{a="b"}', ...addrFlags, `--from=${LINE_TIME_NS}`, "-o", "raw"]),
    respondLikeLoki,
  );
  const printed = stdout.trimEnd().split("\n");
  assert.equal(printed.length, missed.length);
  assert.deepEqual(
    printed,
    missed.map(([, line]) => line),
  );
});

for (const signal of ["SIGKILL", "SIGTERM"] as const) {
  test(`after ${signal} and a server restart, tail prints every missed line once, regardless of --limit`, async () => {
    await inFolder(async (cwd) => {
      const first = await startServer([], { cwd });
      const port = `-server.http-listen-port=${new URL(first.url).port}`;
      const startNs = BigInt(Date.now()) * 1_000_000n;
      const push = (url: string, app: string, from: number, count: number) =>
        pushLines(
          url,
          { app },
          Array.from({ length: count }, (_, index) => {
            const number = from + index;
            return [startNs + BigInt(number), `${app} ${number}`] as const;
          }),
        );
      await push(first.url, "a", 0, 20);
      const args = ["tail", '{app=~".+"}', "--addr", first.url, "-o", "raw", "--limit", "10", "-q"];
      const tail = spawn("node", [resolve(import.meta.dirname, "../../launch.mjs"), ...args]);
      let text = "";
      tail.stdout.on("data", (bytes: Buffer) => (text += bytes.toString()));
      await until("the initial lines are printed", () => text.includes("a 19"));
      await first.stop(signal);
      const second = await startServer([port], { cwd });
      // Simulate a slow sender: the lines of stream b are older than the last line that tail
      // printed.
      await push(second.url, "b", 15, 3);
      await push(second.url, "a", 20, 2500);
      await until("the lines pushed during the disconnect are printed", () =>
        text.includes("a 2519"),
      );
      await push(second.url, "a", 2520, 5);
      await until("new live lines are printed", () => text.includes("a 2524"));
      tail.kill("SIGINT");
      await second.stop();
      const lines = text.trimEnd().split("\n");
      // --limit 10 skips the first ten of the 20 initial lines, which leaves lines 10 to 2524.
      const expected = [
        ...Array.from({ length: 2515 }, (_, index) => `a ${10 + index}`),
        "b 15",
        "b 16",
        "b 17",
      ];
      assert.deepEqual(lines.sort(), expected.sort());
    });
  });
}

/** Sends SIGINT once the output satisfies `ready`, and returns the exit code. */
async function runAndInterrupt(args: string[], ready: (text: string) => boolean): Promise<number> {
  const launch = resolve(import.meta.dirname, "../../launch.mjs");
  const child: ChildProcess = spawn("node", [launch, ...args]);
  let text = "";
  let sent = false;
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on("data", (bytes: Buffer) => {
      text += bytes.toString();
      if (!sent && ready(text)) sent = child.kill("SIGINT");
    });
  }
  return await new Promise((done) => child.once("exit", (code) => done(code ?? -1)));
}

test("Ctrl-C closes the socket normally and exits with 0, also between reconnects", async () => {
  const closeCodes: number[] = [];
  const server = Bun.serve({
    port: 0,
    fetch: (request, upgrading) =>
      upgrading.upgrade(request) ? undefined : new Response("no", { status: 400 }),
    websocket: {
      open: (socket) => void socket.send(frame([LINE_TIME_NS, "one"])),
      message: () => {},
      close: (_, code) => void closeCodes.push(code),
    },
  });
  try {
    const addrFlags = ["--addr", server.url.href.replace(/\/$/, "")];
    assert.equal(
      await runAndInterrupt(["tail", "{}", ...addrFlags], (text) => text.includes("one")),
      0,
    );
    assert.deepEqual(closeCodes, [1000]);
  } finally {
    await server.stop(true);
  }
  const unreachableArgs = [
    "tail",
    "{}",
    "--addr",
    `http://127.0.0.1:${await freePort()}`,
    "--retries",
    "9",
  ];
  assert.equal(
    await runAndInterrupt(unreachableArgs, (text) => text.includes("Connecting again")),
    0,
  );
});

test("tail reports an invalid frame, a rejected upgrade and --stdin", async () => {
  await withTailServer(
    ({ socket }) => void socket.send("<html>"),
    async (addrFlags) => {
      const run = await lokits(["tail", "{}", ...addrFlags, "-q"]);
      assert.deepEqual([run.code, run.stdout], [1, ""]);
      assert.match(run.stderr, /^lokits tail: a tail frame is not valid JSON: <html>\n$/);
    },
  );
  const rejecting = Bun.serve({ port: 0, fetch: () => new Response("no org id", { status: 401 }) });
  try {
    const run = await lokits(["tail", "{}", "--addr", rejecting.url.href, "-q"]);
    assert.match(
      run.stderr,
      /Tailing logs failed: \S+ returned 401 instead of a WebSocket upgrade: no org id\nname the tenant with --org-id \(LOKI_ORG_ID\)\n$/,
    );
    assert.equal(run.code, 1);
  } finally {
    await rejecting.stop(true);
  }
  const stdin = await lokits(["query", "-t", "{}", "--stdin"]);
  assert.deepEqual([stdin.code, /piped input is always followed/.test(stdin.stderr)], [2, true]);
});
