/**
 * Tests that the engine gives the responses that were recorded from Loki 2.9.1 and 3.7.6, for the
 * same queries over the same lines. The lines are held in a plain list, so no storage is involved.
 * Requests that need no execution, such as labels, are omitted.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Answer,
  diffWithRecording,
  RECORDED_AT,
  type Recorded,
  readCorpus,
  recordedGroups,
  resultToJson,
} from "../../../fixtures/logql/recorded.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import { newScanStats } from "../../model/stats.ts";
import { MemoryScanner } from "./scan/memory-scanner.ts";
import { createStoppedClock, evaluate } from "./testing/evaluate.ts";
import { parseInstantParams, parseRangeParams } from "./testing/http-params.ts";

const CLOCK = createStoppedClock(RECORDED_AT);

for (const [file, withMetadata] of [
  ["answers.json", false],
  ["answers-3x.json", true],
] as const) {
  for (const [group, requests] of recordedGroups(file)) {
    test(`${file}: the queries of ${group} match Loki's responses`, {
      timeout: 120_000,
    }, async () => {
      const scanner = getScanner(withMetadata);
      const failed: string[] = [];
      for (const request of requests) {
        const difference = diffWithRecording(request, await handleRequest(request, scanner));
        if (difference !== null) {
          failed.push(`${request.id} ${request.params["query"]}\n   ${difference}`);
        }
      }
      const passed = requests.length - failed.length;
      assert.equal(failed.length, 0, `${passed}/${requests.length}\n${failed.join("\n")}`);
    });
  }
}

const scanners = new Map<boolean, MemoryScanner>();

function getScanner(withMetadata: boolean): MemoryScanner {
  const cached = scanners.get(withMetadata);
  if (cached !== undefined) return cached;
  const scanner = new MemoryScanner(readCorpus(withMetadata), { blockRows: 500 });
  scanners.set(withMetadata, scanner);
  return scanner;
}

async function handleRequest(request: Recorded, scanner: MemoryScanner): Promise<Answer> {
  const limits: Limits = { ...DEFAULT_LIMITS, maxQueryLengthMs: 0 };
  try {
    const instant = request.path.endsWith("/query");
    const params = (instant ? parseInstantParams : parseRangeParams)(
      request.params,
      RECORDED_AT,
      limits,
    );
    // Loki's frontend checks the number of steps before it parses the query, so the check also
    // applies to log queries.
    if (!instant && (params.end - params.start) / params.step > 11_000n) {
      throw new BadRequest(
        "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step parameter",
      );
    }
    const expr = parseQuery(request.params["query"] ?? "");
    if (expr.kind === "log" && params.limit > limits.maxEntriesLimitPerQuery) {
      throw new BadRequest(
        `max entries limit per query exceeded, limit > max_entries_limit (${params.limit} > ${limits.maxEntriesLimitPerQuery})`,
      );
    }
    const result = await evaluate(expr, params, {
      scanner,
      clock: CLOCK,
      stats: newScanStats(),
      memory: unlimitedMemory(),
    });
    return { status: 200, body: { status: "success", data: resultToJson(result) } };
  } catch (error) {
    if (!(error instanceof BadRequest)) return { status: 500, body: String(error) };
    return { status: error.status, body: error.message };
  }
}
