/**
 * Builds the dependencies that all remote object store clients share: clock, randomness, fetch
 * and telemetry.
 */

import type { RemoteStoreDeps } from "../../core/storage/objstore/open.ts";
import { systemFetch } from "../platform/network.ts";
import { runtime } from "../platform/runtime.ts";
import type { StoreTelemetry } from "./remote-opener.ts";
import { createStoreTelemetry } from "./store-telemetry.ts";

export function createRemoteStoreDeps(
  kind: Parameters<typeof createStoreTelemetry>[0],
  telemetry: StoreTelemetry,
) {
  const { clock, random } = runtime;
  return {
    clock,
    random,
    fetch: systemFetch,
    ...createStoreTelemetry(kind, telemetry),
    ...(telemetry.maxAttempts !== undefined && { maxAttempts: telemetry.maxAttempts }),
  } satisfies RemoteStoreDeps;
}
