/** Sends backfilled samples to the `--remote-write` endpoint. */
import type { ArgsDef } from "citty";
import type { MatrixSeries } from "../../../core/model/result.ts";
import type { Point } from "../../../core/ruler/evaluation/context.ts";
import { deliver, type Endpoint, parseEndpoint } from "../../../core/ruler/send/endpoint.ts";
import {
  encodeWriteRequest,
  WRITE_HEADERS,
} from "../../../core/ruler/send/remote-write-request.ts";
import { rulerNetwork } from "../../server/ruler/ruler-network.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";

export const REMOTE_WRITE_ARGS: ArgsDef = {
  "remote-write": {
    type: "string",
    valueHint: "URL",
    description: "Send the samples there and print none; user and password may be in it",
  },
  "remote-write-token-file": {
    type: "string",
    valueHint: "FILE",
    description: "Bearer token for it",
  },
};

const SAMPLES_MAX = 2000;
const ATTEMPTS_MAX = 5;

/** Returns undefined if the flag is not set. */
export function createRemoteWriter(
  flags: Flags,
): ((series: AsyncIterable<MatrixSeries>) => Promise<void>) | undefined {
  if (flags.text("remote-write") === undefined) return undefined;
  const endpoint = parseEndpointFlags(flags);
  const network = rulerNetwork();
  const tenant = flags.text("org-id");
  const headers = { ...WRITE_HEADERS, ...(tenant && { "x-scope-orgid": tenant }) };
  const send = async (points: readonly Point[]) => {
    const request = {
      headers,
      body: encodeWriteRequest(points),
      signal: new AbortController().signal,
    };
    for (let attempt = 1; ; attempt++) {
      const failure = await deliver(endpoint, request, network);
      if (failure === undefined) return;
      const hint = /out of (bounds|order)|too old/.test(failure.text)
        ? "; Prometheus takes old samples only within its out_of_order_time_window"
        : "";
      if (!failure.isRetryable || attempt === ATTEMPTS_MAX)
        throw new Error(
          `remote write at ${new Date(points[0]!.timeMs).toISOString()}: ${failure.text}${hint}`,
        );
      await network.clock.sleep(125 * 2 ** attempt);
    }
  };
  return async (series) => {
    const points: Point[] = [];
    for await (const { labels, times, values } of series) {
      points.push(...times.map((timeMs, at) => ({ labels, timeMs, value: values[at]! })));
      while (points.length >= SAMPLES_MAX) await send(points.splice(0, SAMPLES_MAX));
    }
    if (points.length > 0) await send(points);
  };
}

function parseEndpointFlags(flags: Flags): Endpoint {
  const http = { bearer_token_file: flags.text("remote-write-token-file") ?? "" };
  try {
    return parseEndpoint(flags.text("remote-write")!, { http, timeoutMs: 30_000 });
  } catch (error) {
    throw new UsageError(`--remote-write: ${(error as Error).message}`);
  }
}
