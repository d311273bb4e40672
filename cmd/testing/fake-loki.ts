/** A stub Loki server that responds through a test's handler and records its requests. */

export interface RecordedRequest {
  readonly method: string;
  readonly path: string;
  /** The raw query string. */
  readonly search: string;
  /** Query and form parameters. */
  readonly params: URLSearchParams;
  readonly headers: Headers;
}

/**
 * Runs a stub server for the duration of `run`, which receives the `--addr URL` arguments and the
 * live list of recorded requests.
 */
export async function withFakeLoki<T>(
  handler: (recorded: RecordedRequest) => Response | Promise<Response>,
  run: (addr: readonly string[], recorded: readonly RecordedRequest[]) => Promise<T>,
): Promise<T> {
  const requests: RecordedRequest[] = [];
  const server = Bun.serve({
    port: 0,
    fetch: async (request) => {
      const { pathname: path, search, searchParams } = new URL(request.url);
      const form = request.method === "POST" ? new URLSearchParams(await request.text()) : [];
      const params = new URLSearchParams([...searchParams, ...form]);
      const recorded = { method: request.method, path, search, params, headers: request.headers };
      requests.push(recorded);
      return handler(recorded);
    },
  });
  try {
    return await run(["--addr", server.url.href.replace(/\/$/, "")], requests);
  } finally {
    await server.stop(true);
  }
}

/**
 * Builds a Loki `streams` response. Each argument is a stream, such as `[{ app: "a" }, [1n,
 * "line"]]`.
 */
export function streamsJson(
  ...streams: readonly (readonly [Record<string, string>, ...(readonly [bigint, string])[]])[]
): Response {
  const result = streams.map(([stream, ...values]) => {
    return { stream, values: values.map(([time, line]) => [String(time), line]) };
  });
  return Response.json({ status: "success", data: { resultType: "streams", result } });
}
