/**
 * Tests client commands against error responses, broken connections, non-Loki servers and proxies.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createServer, type Server, type Socket } from "node:net";
import { resolve } from "node:path";
import { test } from "node:test";
import { freePort } from "../../scripts/integration/free-port.ts";
import { streamsJson, withFakeLoki } from "../testing/fake-loki.ts";
import { lokits } from "../testing/process.ts";

const LABELS = { status: "success", data: ["a"] };

test("a 503 is retried and each attempt is logged; a 400 is not retried", async () => {
  await withFakeLoki(
    () => new Response("busy", { status: 503 }),
    async (addrFlags, requests) => {
      const [labels, query] = await Promise.all([
        lokits(["labels", ...addrFlags, "-q", "--retries", "1"]),
        lokits(["query", "{}", ...addrFlags, "-q"]),
      ]);
      assert.match(
        labels.stderr,
        /^\S+ \S+ Error response from server: busy \(503\) attempts remaining: 1\nlokits labels: Error response from server: busy \(503\) attempts remaining: 0\nError doing request: run out of attempts while querying the server\n$/,
      );
      assert.match(
        query.stderr,
        /\nQuery failed: run out of attempts while querying the server\n$/,
      );
      // `labels` sends two requests, and `query`, which has no --retries, sends one.
      assert.deepEqual([labels.code, query.code, requests.length], [1, 1, 3]);
    },
  );
  await withFakeLoki(
    () => new Response("no", { status: 400 }),
    async (addrFlags, requests) => {
      const run = await lokits(["stats", "{}", ...addrFlags, "-q", "--retries", "3"]);
      assert.match(run.stderr, /no \(400\) attempts remaining: 0\n/);
      assert.deepEqual([run.code, requests.length], [1, 1]);
    },
  );
});

test("a non-Loki response is reported with an excerpt", async () => {
  const assertFails = async (respond: () => Response, line: string[], expected: RegExp) =>
    await withFakeLoki(respond, async (addrFlags) => {
      const run = await lokits([...line, ...addrFlags, "-q"]);
      assert.match(run.stderr, expected);
      assert.deepEqual([run.code, run.stdout], [1, ""], line.join(" "));
    });
  const page = () =>
    new Response(`<html>\n<body>Sign in</body>${" ".repeat(9)}${"x".repeat(999)}`, {
      headers: { "content-type": "text/html" },
    });
  // The excerpt collapses the page's whitespace and is cut off within the run of x.
  const html =
    /not Loki's JSON but 1\d\d\d characters of text\/html: <html> <body>Sign in<\/body> x{1,180}…; check --addr\n$/;
  const json = (body: unknown) => () => Response.json(body);
  await Promise.all([
    assertFails(page, ["query", "{}"], html),
    assertFails(page, ["labels"], html),
    assertFails(page, ["delete", "list"], html),
    assertFails(
      page,
      ["tail", "{}"],
      /Tailing logs failed: http:\S+ returned 200 instead of a WebSocket upgrade: <html>/,
    ),
    assertFails(json(null), ["query", "{}"], /invalid response: expected "data" with "resultType"/),
    assertFails(
      json({ data: { resultType: "streams", result: 3 } }),
      ["query", "{}"],
      /invalid response: expected "data"/,
    ),
    assertFails(
      json({ data: "x" }),
      ["labels"],
      /invalid response: expected a list "data", got \{"data":"x"\}/,
    ),
    assertFails(json({}), ["stats", "{}"], /invalid response: expected a number "bytes"/),
    assertFails(
      json(LABELS),
      ["volume", "{}"],
      /invalid response: expected "data" with "resultType"/,
    ),
  ]);
});

async function withTcpServer<T>(
  onData: (socket: Socket) => void,
  run: (addrFlags: string[]) => Promise<T>,
) {
  const server: Server = createServer((socket) => {
    socket.on("error", () => {});
    socket.once("data", () => onData(socket));
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  const { port } = server.address() as { port: number };
  try {
    return await run(["--addr", `http://127.0.0.1:${port}`]);
  } finally {
    server.close();
  }
}

test("a broken connection is reported with its request and without Bun's advice", async () => {
  // The server resets the connection, sends invalid HTTP, or ends in the middle of the body.
  const breaks = [
    (socket: Socket) => void socket.resetAndDestroy(),
    (socket: Socket) => void socket.end("\0\0garbage\r\n\r\n"),
    (socket: Socket) => void socket.end('HTTP/1.1 200 OK\r\nContent-Length: 500\r\n\r\n{"status'),
  ];
  for (const breakConnection of breaks) {
    await withTcpServer(breakConnection, async (addrFlags) => {
      const run = await lokits(["labels", ...addrFlags, "-q"]);
      assert.match(
        run.stderr,
        /^lokits labels: ECONNRESET: [^`]+: error sending request Get "http:\S+"\n$/,
      );
      assert.equal(run.code, 1);
    });
  }
  const tail = await lokits(["tail", "{}", "--addr", `http://127.0.0.1:${await freePort()}`, "-q"]);
  assert.match(
    tail.stderr,
    /Tailing logs failed: cannot connect to http:\/\/127.0.0.1:\d+: ECONNREFUSED/,
  );
  assert.equal(tail.code, 1);
});

test("Ctrl-C aborts a hanging request with exit code 130", async () => {
  await withTcpServer(
    () => {},
    async (addrFlags) => {
      const launch = resolve(import.meta.dirname, "../launch.mjs");
      const child = spawn("node", [launch, "labels", ...addrFlags], {
        stdio: ["ignore", "pipe", "pipe"],
      });
      // The first output is the logged request URL, which shows that the command is running.
      child.stderr.once("data", () => child.kill("SIGINT"));
      // Where the program replaces its launcher, the signal ends it. A shell reports that as 130.
      const status = await new Promise((done) =>
        child.once("exit", (code, signal) => done(signal === "SIGINT" ? 130 : code)),
      );
      assert.equal(status, 130);
    },
  );
});

test("credentials on the command line replace those of another kind in the environment", async () => {
  await withFakeLoki(
    () => Response.json(LABELS),
    async (addrFlags, requests) => {
      const run = (env: Record<string, string>, ...flags: string[]) =>
        lokits(["labels", ...addrFlags, ...flags], { env });
      await run({ LOKI_BEARER_TOKEN_FILE: "missing", LOKI_USERNAME: "ada" }, "--bearer-token=tok");
      await run({ LOKI_BEARER_TOKEN: "tok", LOKI_PASSWORD: "pass" }, "--username=ada");
      assert.deepEqual(
        requests.map(({ headers }) => headers.get("authorization")),
        ["Bearer tok", `Basic ${btoa("ada:pass")}`],
      );
    },
  );
});

test("credentials come from flags or the URL and never appear on stderr", async () => {
  await withFakeLoki(
    () => Response.json(LABELS),
    async (addrFlags, requests) => {
      const url = addrFlags[1]!.replace("http://", "http://ada:p%40ss@");
      const runs = [
        await lokits(["labels", "--addr", url]),
        await lokits(["labels", "--username", "ada", ...addrFlags]),
        await lokits(["labels", "--username", "ada", "--password", "ü", ...addrFlags]),
        await lokits(["labels", "--addr", url, "--bearer-token", "tok"]),
      ];
      for (const { code, stderr } of runs)
        assert.deepEqual([code, /p%40ss|p@ss|tok\b/.test(stderr)], [0, false]);
      const basic = (text: string) => `Basic ${Buffer.from(text).toString("base64")}`;
      // A username without a password sends no header, and a token overrides the credentials in the
      // URL.
      assert.deepEqual(
        requests.map(({ headers }) => headers.get("authorization")),
        [basic("ada:p@ss"), null, basic("ada:ü"), "Bearer tok"],
      );
    },
  );
  const expectUsageError = async (...flags: string[]) => {
    const run = await lokits(["labels", ...flags]);
    assert.deepEqual([run.code, run.stdout, /s3cret/.test(run.stderr)], [2, "", false]);
    return run.stderr;
  };
  assert.match(
    await expectUsageError("--header", "a b: s3cret"),
    /"a b" is not a valid header name/,
  );
  assert.match(
    await expectUsageError("--bearer-token", "s3cret\n"),
    /header Authorization contains invalid characters/,
  );
  assert.match(
    await expectUsageError("--proxy-url", "user:s3cret@host"),
    /--proxy-url is not a valid URL/,
  );
  assert.match(await expectUsageError("--addr", "ftp://u:s3cret@host"), /--addr is "ftp:\/\/host"/);
});

test("--proxy-url always applies; proxy variables apply only with --envproxy", async () => {
  const respondWith = (name: string) => () => Response.json({ status: "success", data: [name] });
  await withFakeLoki(respondWith("server"), async ([, server = ""]) => {
    await withFakeLoki(respondWith("proxy"), async ([, proxy = ""], requests) => {
      // 0.0.0.0 reaches this machine but, unlike loopback, does not bypass the proxy.
      const host = `0.0.0.0:${new URL(server).port}`;
      const getResponder = async (noProxy: string, ...flags: string[]) => {
        const env = { HTTP_PROXY: proxy, NO_PROXY: noProxy, no_proxy: "" };
        return (await lokits(["labels", "--addr", `http://${host}`, "-q", ...flags], { env }))
          .stdout;
      };
      assert.equal(await getResponder(""), "server\n");
      assert.equal(await getResponder("", "--envproxy"), "proxy\n");
      assert.equal(requests[0]!.headers.get("host"), host);
      assert.equal(await getResponder("other,0.0.0.0", "--envproxy"), "server\n");
      assert.equal(await getResponder("other,0.0.0.0", "--proxy-url", proxy), "proxy\n");
      assert.equal(requests.length, 2);
    });
  });
});

test("query handles a 100 kB query and a 5 MB line", async () => {
  const line = "ä".repeat(2_500_000);
  await withFakeLoki(
    () => streamsJson([{ a: "b" }, [1n, line]]),
    async (addrFlags, requests) => {
      const query = `{a="${"x".repeat(100_000)}"}`;
      const run = await lokits(["query", query, ...addrFlags, "-q", "-o", "raw"]);
      assert.equal(run.code, 0, run.stderr);
      assert.ok(run.stdout === `${line}\n`);
      const { method, search, params } = requests.at(-1)!;
      // A query that is too long for a URL is sent as a form.
      assert.deepEqual([method, search, params.get("query") === query], ["POST", "", true]);
    },
  );
});

test("a 401 names the flags and variables for credentials, or for the tenant", async () => {
  const credentials = /--username.*LOKI_USERNAME.*--bearer-token.*LOKI_BEARER_TOKEN/;
  const cases: [body: string, args: string[], hint: RegExp][] = [
    ["sign in", ["labels"], credentials],
    ["sign in", ["tail", '{a="b"}'], credentials],
    ["sign in", ["ingest", "--label", "a=b", import.meta.filename], credentials],
    ["no org id", ["labels"], /--org-id.*LOKI_ORG_ID/],
  ];
  for (const [body, args, hint] of cases) {
    await withFakeLoki(
      () => new Response(body, { status: 401 }),
      async (addrFlags) => {
        const run = await lokits([...args, ...addrFlags, "-q"]);
        assert.match(run.stderr, hint);
        assert.equal(run.code, 1);
      },
    );
  }
});
