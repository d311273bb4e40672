/** Who hears of the requests to a store over the network, as a store's world has it. */
import type { ObserveRequest, Operation } from "../../core/storage/objstore/caller.ts";
import type { RemoteWorld } from "../../core/storage/objstore/open.ts";
import type { Told } from "./remote-opener.ts";

/** Loki's words for the operations, as its metrics have them. */
const OPERATIONS: Readonly<Record<Operation, string>> = {
  get: "GetObject",
  put: "PutObject",
  delete: "DeleteObject",
  list: "List",
};

/** `kind` is in the name of the metric: `loki_s3_request_duration_seconds`. */
export function observed(
  kind: "s3" | "gcs" | "azure_blob",
  { meter, journal }: Told,
): Pick<RemoteWorld, "observe" | "journal"> {
  const prefix = kind === "s3" ? "S3." : "";
  const observe: ObserveRequest = (operation, status, ms) =>
    meter?.observe(`loki_${kind}_request_duration_seconds`, ms / 1000, {
      operation: prefix + OPERATIONS[operation],
      status_code: String(status),
    });
  return { observe, ...(journal && { journal }) };
}
