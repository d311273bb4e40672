/**
 * The `lokits doctor` check for pending delete requests. Until a request is processed, its lines
 * are only filtered out at query time, so they can reappear after a switch between Loki and lokits.
 */
import type { DeleteRequest } from "../../../core/model/delete-request.ts";
import { NOOP_LOGGER } from "../../../core/ports/logger.ts";
import { openBucketRequests, resolveDeleteRequestStore } from "../../server/compactor/deletes.ts";
import { readLokiDeleteRequests } from "../../server/compactor/loki-deletes.ts";
import type { AppSettings } from "../../server/config.ts";
import { failure, ok, type Probe, warning } from "./probe.ts";

/** The maximum number of request IDs listed in one message. */
const MAX_LISTED_IDS = 10;

export function deletesProbe(settings: AppSettings): Probe {
  return {
    check: "deletes",
    subject: "requests",
    fix: "check compactor.delete_request_store; restore a damaged file from the compactor's disk",
    run: async () => {
      const requests = await openBucketRequests(settings, NOOP_LOGGER);
      const lokitsRequests = await requests.list();
      const lokitsRequestNames = new Set(lokitsRequests.map(requestName));
      const { objects } = await resolveDeleteRequestStore(settings);
      const lokiRequests = (await readLokiDeleteRequests(settings, objects)) ?? [];
      const isRetentionEnabled = settings.loaded.config.bool("compactor.retention_enabled");
      const reportPending = (owner: string, list: readonly DeleteRequest[], fix: string) => {
        const pending = list.filter(({ status }) => status === "received");
        const names = [...new Set(pending.map(requestName))];
        if (names.length === 0) return [];
        const text = `${owner} has pending delete requests (${names.length}): ${names.slice(0, MAX_LISTED_IDS).join(", ")}`;
        if (isRetentionEnabled) return [warning(text, fix)];
        const effect =
          owner === "Loki"
            ? "the deleted lines would reappear"
            : "their lines are hidden, but never removed";
        const message = `${text}; ${effect}`;
        return [failure(message, "set compactor.retention_enabled: true")];
      };
      const results = [
        ...reportPending(
          "Loki",
          lokiRequests.filter((request) => !lokitsRequestNames.has(requestName(request))),
          "stop Loki's compactor before starting the lokits compactor, which takes over the requests",
        ),
        ...reportPending(
          "lokits",
          lokitsRequests,
          "before rolling back to Loki, wait until `lokits delete list` shows them as processed",
        ),
        ...requests
          .listUnreadable()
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
