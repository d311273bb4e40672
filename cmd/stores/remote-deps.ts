/**
 * Builds the dependencies that all remote object store clients share: clock, randomness, fetch
 * and telemetry.
 */

import type { RemoteStoreDeps } from "../../core/storage/objstore/open.ts";
import type { ObserveRequest, Operation } from "../../core/storage/objstore/retry.ts";
import { systemFetch } from "../platform/network.ts";
import { runtime } from "../platform/runtime.ts";
import type { StoreTelemetry } from "./remote-opener.ts";

/** The operation names in Loki's metrics. */
const OPERATIONS: Readonly<Record<Operation, string>> = {
  get: "GetObject",
  put: "PutObject",
  delete: "DeleteObject",
  list: "List",
};

/** Each request is recorded in `loki_<kind>_request_duration_seconds`. */
export function createRemoteStoreDeps(
  kind: "s3" | "gcs" | "azure_blob",
  { meter, logger, maxAttempts }: StoreTelemetry,
) {
  const { clock, random } = runtime;
  const prefix = kind === "s3" ? "S3." : "";
  const observe: ObserveRequest = (operation, status, ms) =>
    meter?.observe(`loki_${kind}_request_duration_seconds`, ms / 1000, {
      operation: prefix + OPERATIONS[operation],
      status_code: String(status),
    });
  return {
    clock,
    random,
    fetch: systemFetch,
    observe,
    ...(logger && { logger }),
    ...(maxAttempts !== undefined && { maxAttempts }),
  } satisfies RemoteStoreDeps;
}
