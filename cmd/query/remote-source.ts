/** Opens a server or a bucket for queries. The code for each is loaded only when it is used. */
import type { ClientOptions } from "../client/client.ts";
import type { BucketLocation } from "../stores/remote-schema.ts";
import type { Window } from "../terminal/time-flags.ts";
import type { RemoteSource } from "./user-query.ts";

export type RemoteLocation =
  | ({ readonly kind: "server" } & ClientOptions)
  | ({ readonly kind: "bucket" } & BucketLocation);

/**
 * Throws if the location is invalid or the bucket is missing. Unless `quiet`, the URL of each
 * request to a server is logged.
 */
export async function openRemoteSource(
  location: RemoteLocation,
  { quiet = true } = {},
): Promise<RemoteSource> {
  return location.kind === "server"
    ? (await import("./server/server.ts")).createServerSource(location, { quiet })
    : await (await import("./bucket/bucket.ts")).openBucketSource(location);
}

/** Returns the `start` and `end` parameters of a metadata request. */
export async function buildWindowParams(
  source: RemoteSource,
  window: Window,
): Promise<URLSearchParams> {
  const { start, end } = await source.resolveWindow(window);
  return new URLSearchParams({ start: String(start), end: String(end) });
}
