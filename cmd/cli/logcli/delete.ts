/**
 * `lokits delete create|list|cancel`: manages log deletion requests through a server's delete API.
 */

import type { ArgsDef } from "citty";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { printSeconds } from "../../../core/model/time.ts";
import { Client, withParams } from "../../client/client.ts";
import { parseClientOptions } from "../../client/client-flags.ts";
import { getListField, readResponseJson } from "../../client/response.ts";
import { type Flags, rejectFlags, UsageError } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { STORE_ARGS } from "../query/query-flags.ts";
import { API_ARGS, defineApiCommand } from "./loki-api.ts";

const args: ArgsDef = {
  action: {
    type: "positional",
    description: "create QUERY, list or cancel",
    required: true,
  },
  query: {
    type: "positional",
    description: "With create: the query that selects the lines to delete",
    required: false,
  },
  ...API_ARGS,
  "max-interval": {
    type: "string",
    description: "With create: split the request into ranges of at most this length",
    valueHint: "DURATION",
  },
  "request-id": { type: "string", description: "With cancel: the request ID", valueHint: "ID" },
  force: { type: "boolean", description: "With cancel: even if it is partly processed" },
};

export const command = defineApiCommand({
  description: `Create, list or cancel delete requests on a server

Examples:
  lokits delete create '{app="shop"} |= "card number"' --from 2026-11-01T00:00:00Z --to 2026-11-02T00:00:00Z
  lokits delete list
  lokits delete cancel --request-id 79eefd34`,
  args,
  run,
});

const PATH = "/loki/api/v1/delete";

async function run(flags: Flags): Promise<number> {
  rejectFlags(flags, Object.keys(STORE_ARGS), "here: lokits delete needs a server");
  const [action, query] = flags.positionals;
  if (action !== "cancel") rejectFlags(flags, ["request-id", "force"], "without cancel");
  if (action === "list" || action === "cancel") {
    rejectFlags(flags, ["from", "to", "since", "max-interval"], `with ${action}`);
    if (query !== undefined) throw new UsageError(`unexpected ${query}`);
  }
  switch (action) {
    case "create":
      return await create(flags);
    case "list":
      return await list(flags);
    case "cancel":
      return await cancel(flags);
    default:
      throw new UsageError(`expected create, list or cancel but got "${action ?? ""}"`);
  }
}

async function create(flags: Flags): Promise<number> {
  const [, query] = flags.positionals;
  if (query === undefined)
    throw new UsageError("a query is required to select the lines to delete");
  const now = systemClock.now();
  const { start, end = now } = parseTimeRangeFlags(flags, now);
  if (start === undefined)
    throw new UsageError("a time range is required: add --since, or --from and optionally --to");
  const seconds = (time: bigint) => String(time / 1_000_000_000n);
  const params = new URLSearchParams({ query, start: seconds(start) });
  // Without an end the server takes its own time, which includes the lines of the current second.
  if (flags.wasPassed("to")) params.set("end", seconds(end));
  const interval = flags.text("max-interval");
  if (interval !== undefined) params.set("max_interval", interval);
  // Print the range even with --quiet: times without a zone are read as local, and a misread range
  // would delete the wrong lines.
  console.error(`Deleting from ${printSeconds(start)} to ${printSeconds(end)}`);
  await send(flags, "POST", params);
  await printOutcome(flags, "Delete request created successfully", { query, status: "created" });
  return 0;
}

interface DeleteRequestJson {
  readonly request_id: string;
  readonly query: string;
  /** Unix seconds. */
  readonly start_time: number;
  readonly end_time: number;
  readonly status: string;
}

async function list(flags: Flags): Promise<number> {
  const response = await send(flags, "GET", new URLSearchParams());
  // A server with no delete requests may return null.
  const requests = getListField<DeleteRequestJson>(
    { requests: await readResponseJson(response) },
    "requests",
  );
  if (flags.text("output") === "jsonl") {
    await print(requests.map((request) => JSON.stringify(request)));
    return 0;
  }
  const time = (seconds: number) => printSeconds(BigInt(Math.round(seconds * 1000)) * 1_000_000n);
  const texts = requests.map(({ request_id, query, start_time, end_time, status }) =>
    [
      `Request ID: ${request_id}`,
      `Query: ${query}`,
      `Start Time: ${time(start_time)}`,
      `End Time: ${time(end_time)}`,
      `Status: ${status}`,
      "---",
    ].join("\n"),
  );
  await print([`Found ${requests.length} delete requests:`, ...texts]);
  return 0;
}

async function cancel(flags: Flags): Promise<number> {
  const id = flags.text("request-id");
  if (id === undefined) throw new UsageError("--request-id is required");
  const params = new URLSearchParams({ request_id: id });
  if (flags.isEnabled("force")) params.set("force", "true");
  await send(flags, "DELETE", params);
  await printOutcome(flags, `Delete request ${id} cancelled successfully`, {
    request_id: id,
    status: "cancelled",
  });
  return 0;
}

async function printOutcome(
  flags: Flags,
  text: string,
  object: Record<string, string>,
): Promise<void> {
  await print([flags.text("output") === "jsonl" ? JSON.stringify(object) : text]);
}

async function send(flags: Flags, method: string, params: URLSearchParams): Promise<Response> {
  const client = new Client(parseClientOptions(flags));
  if (!flags.isEnabled("quiet")) client.logRequest(PATH, params);
  return await client.send(withParams(PATH, params), { method }).catch((error: Error) => {
    if (error.message.includes("404 page not found"))
      error.message +=
        "\nDeletes are off on this server. Set compactor.retention_enabled, or start it with\n--retention (0 expires nothing). In a cluster, --addr must reach the compactor.";
    throw error;
  });
}
