/** Tests the requests that the logcli commands send, including pagination. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type RecordedRequest, streamsJson, withFakeLoki } from "../testing/fake-loki.ts";
import { lokits } from "../testing/process.ts";

const LINE_TIME_NS = 1_795_416_945_000_000_000n; // 2026-11-23T06:55:45Z
const TIME_RANGE_FLAGS = ["--from", "2026-11-23T06:50:00Z", "--to", "2026-11-23T07:00:00Z"];
/** The same window in Unix nanoseconds. */
const TIME_RANGE_PARAMS = { start: "1795416600000000000", end: "1795417200000000000" };

const emptyVectorResponse = () =>
  Response.json({ status: "success", data: { resultType: "vector", result: [] } });

test("each command sends logcli's parameters, sorted as in Go", async () => {
  const matrix = { status: "success", data: { resultType: "matrix", result: [] } };
  await withFakeLoki(
    // Each route gets an empty response of the shape that its command expects.
    ({ path, params }) => {
      if (path.endsWith("query_range") && !params.get("query")!.startsWith("{"))
        return Response.json(matrix);
      if (path.endsWith("query_range")) return streamsJson();
      if (path.endsWith("index/stats"))
        return Response.json({ bytes: 0, chunks: 0, streams: 0, entries: 0 });
      return path.endsWith("query") || path.includes("index")
        ? emptyVectorResponse()
        : Response.json({});
    },
    async (addrFlags, received) => {
      const assertRequest = async (
        args: string[],
        path: string,
        params: Record<string, string>,
      ) => {
        const from = received.length;
        const run = await lokits([...args, ...addrFlags, "-q"]);
        assert.equal(run.code, 0, run.stderr);
        const [request, ...extraRequests] = received.slice(from) as RecordedRequest[];
        assert.deepEqual(
          [request!.method, request!.path, extraRequests.length],
          ["GET", `/loki/api/v1/${path}`, 0],
        );
        const sorted = Object.fromEntries(Object.entries(params).sort());
        assert.equal(request!.search, `?${new URLSearchParams(sorted)}`);
      };
      const selector = '{a="b"}';
      // Here and below, a limit or step that no flag sets is the command's default.
      const logQueryParams = {
        direction: "BACKWARD",
        limit: "30",
        query: selector,
        ...TIME_RANGE_PARAMS,
      };
      await assertRequest(
        ["query", selector, ...TIME_RANGE_FLAGS, "--limit=30"],
        "query_range",
        logQueryParams,
      );
      await assertRequest(
        [
          "query",
          selector,
          ...TIME_RANGE_FLAGS,
          "--forward",
          "--step",
          "1m30s",
          "--interval",
          "500ms",
          "--limit",
          "5000",
        ],
        "query_range",
        // The first request asks for one page, whose default size is 1000 lines.
        { ...logQueryParams, direction: "FORWARD", step: "90", interval: "0.5", limit: "1000" },
      );
      const rate = 'rate({a="b"}[1m])';
      await assertRequest(["query", rate, ...TIME_RANGE_FLAGS, "--step=30s"], "query_range", {
        ...logQueryParams,
        query: rate,
        step: "30",
      });
      await assertRequest(
        ["instant-query", rate, "--now", "2026-11-23T06:55:45Z", "--limit", "7"],
        "query",
        {
          direction: "BACKWARD",
          limit: "7",
          query: rate,
          time: String(LINE_TIME_NS),
        },
      );
      await assertRequest(["instant-query", selector, "--now", String(LINE_TIME_NS)], "query", {
        direction: "BACKWARD",
        limit: "30",
        query: selector,
        time: String(LINE_TIME_NS),
      });
      await assertRequest(["labels", ...TIME_RANGE_FLAGS], "labels", TIME_RANGE_PARAMS);
      await assertRequest(
        ["labels", "ä/b", ...TIME_RANGE_FLAGS],
        "label/%C3%A4%2Fb/values",
        TIME_RANGE_PARAMS,
      );
      await assertRequest(["series", selector, ...TIME_RANGE_FLAGS], "series", {
        match: selector,
        ...TIME_RANGE_PARAMS,
      });
      await assertRequest(["stats", selector, ...TIME_RANGE_FLAGS], "index/stats", {
        query: selector,
        ...TIME_RANGE_PARAMS,
      });
      await assertRequest(["volume", selector, ...TIME_RANGE_FLAGS], "index/volume", {
        limit: "2147483647",
        query: selector,
        ...TIME_RANGE_PARAMS,
      });
      await assertRequest(["volume_range", selector, ...TIME_RANGE_FLAGS], "index/volume_range", {
        limit: "2147483647",
        query: selector,
        step: "3600",
        ...TIME_RANGE_PARAMS,
      });
      await assertRequest(
        ["detected-fields", selector, "f", ...TIME_RANGE_FLAGS],
        "detected_field/f/values",
        {
          limit: "10000",
          line_limit: "1000",
          query: selector,
          step: "10",
          ...TIME_RANGE_PARAMS,
        },
      );
    },
  );
});

/**
 * Returns a handler that serves `count` lines in pages, with `linesPerTimestamp` lines for each timestamp.
 */
function createPagedHandler(
  { count, linesPerTimestamp }: { count: number; linesPerTimestamp: number },
  formatLine = (index: number) => `line ${index}`,
) {
  const times = Array.from(
    { length: count },
    (_, index) => LINE_TIME_NS + BigInt(Math.floor(index / linesPerTimestamp)),
  );
  return ({ params }: RecordedRequest): Response => {
    const start = BigInt(params.get("start")!);
    const end = BigInt(params.get("end")!);
    const found = times
      .map((time, index): [bigint, string] => [time, formatLine(index)])
      .filter(([time]) => time >= start && time < end);
    if (params.get("direction") === "BACKWARD") found.reverse();
    return streamsJson([{ a: "b" }, ...found.slice(0, Number(params.get("limit")))]);
  };
}

test("pagination resumes at the last timestamp without repeating lines", async () => {
  await withFakeLoki(
    createPagedHandler({ count: 20, linesPerTimestamp: 3 }),
    async (addrFlags, received) => {
      for (const direction of [[], ["--forward"]]) {
        const flags = ["--batch", "5", "--limit", "13", "-o", "raw", ...direction];
        const run = await lokits(["query", '{a="b"}', ...addrFlags, ...TIME_RANGE_FLAGS, ...flags]);
        const expected = Array.from({ length: 13 }, (_, index) =>
          direction.length > 0 ? index : 19 - index,
        );
        assert.deepEqual(
          run.stdout.trimEnd().split("\n"),
          expected.map((index) => `line ${index}`),
        );
        assert.equal(
          run.stderr.match(/query_range\?/g)?.length,
          received.length,
          "every request is logged",
        );
        // No request exceeds the batch size.
        assert.ok(received.every(({ params }) => Number(params.get("limit")) <= 5));
        (received as RecordedRequest[]).length = 0;
      }
    },
  );
});

test("identical lines are all printed, also across a page boundary", async () => {
  // Lines share timestamp and text, as after `| drop pid`.
  await withFakeLoki(
    createPagedHandler({ count: 20, linesPerTimestamp: 4 }, () => "started"),
    async (addrFlags) => {
      for (const direction of [[], ["--forward"]]) {
        const flags = ["-q", "--batch", "6", "--limit", "17", "-o", "raw", ...direction];
        const run = await lokits([
          "query",
          '{a="b"} | drop pid',
          ...addrFlags,
          ...TIME_RANGE_FLAGS,
          ...flags,
        ]);
        assert.equal(run.stdout, "started\n".repeat(17), run.stderr);
      }
    },
  );
});

test("a full batch with a single timestamp is printed and then fails with logcli's error", async () => {
  await withFakeLoki(
    createPagedHandler({ count: 9, linesPerTimestamp: 9 }),
    async (addrFlags, received) => {
      const query = ["query", '{a="b"}', ...addrFlags, ...TIME_RANGE_FLAGS, "-q", "-o", "raw"];
      const stuck = await lokits([...query, "--batch", "4", "--limit", "7"]);
      assert.deepEqual([stuck.code, received.length], [1, 1]);
      assert.equal(stuck.stdout, "line 8\nline 7\nline 6\nline 5\n");
      assert.match(
        stuck.stderr,
        /Invalid batch size 4, the next query will have 4 overlapping entries \(.*\)\. Please increase your batch size to at least 5 to account for overlapping entryes/,
      );
      assert.equal((await lokits([...query, "--batch", "4", "--limit", "4"])).code, 0);
    },
  );
});

test("pages received before an error are still printed", async () => {
  const pages = createPagedHandler({ count: 10, linesPerTimestamp: 1 });
  await withFakeLoki(
    // Only the first page ends at the end of the window, so the second request fails.
    (received) =>
      received.params.get("end") === TIME_RANGE_PARAMS.end
        ? pages(received)
        : new Response("gone", { status: 400 }),
    async (addrFlags) => {
      for (const mode of ["default", "raw", "jsonl"]) {
        const flags = ["--batch", "4", "--limit", "9", "-q", "-o", mode];
        const run = await lokits(["query", '{a="b"}', ...addrFlags, ...TIME_RANGE_FLAGS, ...flags]);
        // The four lines of the first page and their final newline split into five parts.
        assert.deepEqual([run.code, run.stdout.split("\n").length], [1, 5], mode);
        assert.match(
          run.stderr,
          /Error response from server: gone \(400\) attempts remaining: 0\n/,
        );
      }
    },
  );
});

test("a query that only the server can parse may return metrics or paginated lines", async () => {
  const series = [{ metric: { a: "b" }, values: [[1795416945, "1"]] }];
  const matrix = { status: "success", data: { resultType: "matrix", result: series } };
  await withFakeLoki(
    () => Response.json(matrix),
    async (addrFlags, received) => {
      const run = await lokits([
        "query",
        'new_rate({a="b"}[1m])',
        ...addrFlags,
        ...TIME_RANGE_FLAGS,
        "-q",
      ]);
      assert.deepEqual(
        [run.stdout, received.length],
        [JSON.stringify(series, null, 2), 1],
        run.stderr,
      );
    },
  );
  await withFakeLoki(
    createPagedHandler({ count: 9, linesPerTimestamp: 1 }),
    async (addrFlags, received) => {
      const flags = ["-q", "-o", "raw", "--batch", "4", "--limit", "6"];
      const run = await lokits([
        "query",
        '{a="b"} | new_stage',
        ...addrFlags,
        ...TIME_RANGE_FLAGS,
        ...flags,
      ]);
      const expected = [8, 7, 6, 5, 4, 3].map((index) => `line ${index}\n`).join("");
      assert.deepEqual([run.stdout, received.length], [expected, 2], run.stderr);
    },
  );
});
