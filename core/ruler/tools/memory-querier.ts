/**
 * Answers the queries of a rule's unit test. It runs the real query engine over the test's input
 * lines, held in memory, so that no server or storage is needed.
 */

import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { labelsKey } from "../../lib/labels/labels.ts";
import { compileMatcher, matchesAll } from "../../lib/labels/matcher.ts";
import type { Entry } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { Bug } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogSource, StreamSpans } from "../../ports/log-source.ts";
import { Querier } from "../../query/engine/querier.ts";
import { blockOf } from "../../query/engine/scan/memory-scanner.ts";
import type { RunQuery } from "../evaluation/queries.ts";

export interface InputLine extends Entry {
  readonly labels: Labels;
}

export function createMemoryQuerier(lines: readonly InputLine[], clock: Clock): RunQuery {
  const byStream = Map.groupBy(lines, ({ labels }) => labelsKey(labels));
  const all = [...byStream.values()].map(toStreamSpans);
  const unsupported = () =>
    Promise.reject(new Bug("index queries are not supported in rule tests"));
  const source: LogSource = {
    streams: async ({ matchers }) => {
      const compiled = matchers.map(compileMatcher);
      return all.filter(({ stream }) => matchesAll(compiled, stream.labels));
    },
    labelNames: unsupported,
    labelValues: unsupported,
    series: unsupported,
    volume: unsupported,
  };
  const limits = { ...DEFAULT_LIMITS, maxQueryBytesRead: 0, maxQuerierBytesRead: 0 };
  const querier = new Querier({
    sources: [source],
    limits: { forTenant: () => limits },
    clock,
  });
  return async (tenant, request) =>
    (await querier.prepare([tenant], request).run(new AbortController().signal)).result;
}

function toStreamSpans(lines: InputLine[]): StreamSpans {
  const { labels } = lines[0]!;
  const block = blockOf(lines.sort((a, b) => Number(a.time - b.time)));
  const bounds = { minTime: lines[0]!.time, maxTime: lines.at(-1)!.time, bytes: block.text.length };
  const open = async () => [{ ...bounds, rows: block.rows, read: () => block }];
  return {
    stream: { labels, fingerprint: fingerprint(labels) },
    spans: [{ kind: "memory", ...bounds, open }],
  };
}
