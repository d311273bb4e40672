/** Opens a server or a bucket for queries. The code for each is loaded only when it is used. */
import { STRICT_HEADER, throwIfIncomplete } from "../../core/model/warnings.ts";
import type { ClientOptions } from "../client/client.ts";
import type { BucketLocation } from "../stores/remote-schema.ts";
import type { Window } from "../terminal/time-flags.ts";
import { type RemoteSource, requireComplete } from "./user-query.ts";

export type RemoteLocation =
  ({ readonly kind: "server" } & ClientOptions) | ({ readonly kind: "bucket" } & BucketLocation);

interface RemoteOptions {
  /** If false, the URL of each request to a server is logged. */
  readonly quiet?: boolean;
  /** If false, an incomplete result has warnings instead of being an error. */
  readonly isStrict?: boolean;
}

/** Throws if the location is invalid or the bucket is missing. */
export async function openRemoteSource(
  location: RemoteLocation,
  { quiet = true, isStrict = true }: RemoteOptions = {},
): Promise<RemoteSource> {
  const source =
    location.kind === "server"
      ? (await import("./server/server.ts")).createServerSource(
          { ...location, headers: { ...location.headers, [STRICT_HEADER]: `${isStrict}` } },
          { quiet },
        )
      : await (await import("./bucket/bucket.ts")).openBucketSource(location);
  if (!isStrict) return source;
  // Buckets only warn, and so do servers that do not know the header.
  return {
    ...source,
    runQuery: async (query) => requireComplete(await source.runQuery(query)),
    async get(path, params, signal) {
      const body = await source.get(path, params, signal);
      throwIfIncomplete((body as { warnings?: string[] }).warnings ?? []);
      return body;
    },
  };
}

/** Returns the `start` and `end` parameters of a metadata request. */
export async function buildWindowParams(
  source: RemoteSource,
  window: Window,
): Promise<URLSearchParams> {
  const { start, end } = await source.resolveWindow(window);
  return new URLSearchParams({ start: String(start), end: String(end) });
}
