/** Delete requests that are not processed yet. Their lines are only hidden, so a change of compactor can bring them back. */
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { deleteRequestStore, openBucketRequests } from "../../server/compactor/deletes.ts";
import { readLokiDeleteRequests } from "../../server/compactor/loki-deletes.ts";
import type { AppSettings } from "../../server/config.ts";
import { failure, ok, type Probe, warning } from "./probe.ts";

const SHOWN_MAX = 10;

export function deletesProbe(settings: AppSettings): Probe {
  return {
    check: "deletes",
    subject: "requests",
    fix: "check compactor.delete_request_store; restore a damaged file from the compactor's disk",
    run: async () => {
      const requests = await openBucketRequests(settings, NOOP_LOGGER);
      const ownRequests = await requests.list();
      const known = new Set(ownRequests.map(requestName));
      const lokiRequests =
        (await readLokiDeleteRequests(settings, (await deleteRequestStore(settings)).objects)) ??
        [];
      const isApplied = settings.loaded.config.bool("compactor.retention_enabled");
      const report = (owner: string, list: readonly DeleteRequest[], fix: string) => {
        const names = [
          ...new Set(list.filter(({ status }) => status === "received").map(requestName)),
        ];
        if (names.length === 0) return [];
        const text = `${owner} has pending delete requests (${names.length}): ${names.slice(0, SHOWN_MAX).join(", ")}`;
        return [
          isApplied
            ? warning(text, fix)
            : failure(
                `${text}; the deleted lines would reappear`,
                "set compactor.retention_enabled: true",
              ),
        ];
      };
      const results = [
        ...report(
          "Loki",
          lokiRequests.filter((request) => !known.has(requestName(request))),
          "stop Loki's compactor before starting the lokits compactor, which takes over the requests",
        ),
        ...report(
          "lokits",
          ownRequests,
          "before rolling back to Loki, wait until `lokits delete list` shows them as processed",
        ),
        ...requests
          .unread()
          .map(({ why }) =>
            failure(
              `a request cannot be read: ${why}`,
              "restore the object, or remove it and create the request again",
            ),
          ),
      ];
      return results.length === 0 ? [ok("none is pending")] : results;
    },
  };
}

function requestName({ tenant, id }: DeleteRequest): string {
  return `${tenant}/${id}`;
}
