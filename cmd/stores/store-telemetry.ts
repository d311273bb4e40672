/** Connects an object store client to the request metrics and the logger. */

import type { RemoteStoreDeps } from "../../core/storage/objstore/open.ts";
import type { ObserveRequest, Operation } from "../../core/storage/objstore/retry.ts";
import type { StoreTelemetry } from "./remote-opener.ts";

/** The operation names in Loki's metrics. */
const OPERATIONS: Readonly<Record<Operation, string>> = {
  get: "GetObject",
  put: "PutObject",
  delete: "DeleteObject",
  list: "List",
};

/**
 * Returns the client's logger, and a callback that records each request in
 * `loki_<kind>_request_duration_seconds`.
 */
export function createStoreTelemetry(
  kind: "s3" | "gcs" | "azure_blob",
  { meter, logger }: StoreTelemetry,
): Pick<RemoteStoreDeps, "observe" | "logger"> {
  const prefix = kind === "s3" ? "S3." : "";
  const observe: ObserveRequest = (operation, status, ms) =>
    meter?.observe(`loki_${kind}_request_duration_seconds`, ms / 1000, {
      operation: prefix + OPERATIONS[operation],
      status_code: String(status),
    });
  return { observe, ...(logger && { logger }) };
}
