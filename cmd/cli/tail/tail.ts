/**
 * `lokits tail`: follows a query over WebSocket, reconnects after failures and reports dropped
 * lines.
 */

import { existsSync, statSync } from "node:fs";
import { type ArgsDef, defineCommand } from "citty";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { NS_PER_SECOND } from "../../../core/model/time.ts";
import { STRICT_HEADER } from "../../../core/model/warnings.ts";
import { Client, withParams } from "../../client/client.ts";
import { CLIENT_ARGS, parseClientOptions } from "../../client/client-flags.ts";
import { onStop } from "../../platform/stop-signals.ts";
import { parseSearchInput, translateForRemote } from "../../query/search-syntax.ts";
import { fetchLines } from "../../query/server/server.ts";
import { buildUnlimitedQuery } from "../../query/user-query.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import { type Flags, parseFlags, rejectExtraArgs, UsageError } from "../../terminal/flags.ts";
import { logToStderr, warn } from "../../terminal/stderr-log.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { SCREEN_LINES } from "../query/query-args.ts";
import { LINE_FORMAT_ARGS, STRICT_ARG } from "../query/query-flags.ts";
import { withSyntaxHint } from "../query/syntax-hints.ts";
import {
  CLOSE_ABNORMAL,
  CLOSE_GOING_AWAY,
  CLOSE_NORMAL,
  diagnoseConnection,
  formatClose,
  receiveFrames,
  webSocketBase,
} from "./connection.ts";
import { TailPrinter } from "./tail-printer.ts";

const args: ArgsDef = {
  query: { type: "positional", description: "Search or log query to follow", required: true },
  ...CLIENT_ARGS,
  limit: {
    type: "string",
    valueHint: "N",
    description: `Number of earlier lines to print first: ${SCREEN_LINES}, or all with --since or --from`,
  },
  since: {
    type: "string",
    description: "Maximum age of those lines",
    default: "1h",
    valueHint: "DURATION",
  },
  from: { type: "string", description: "Start from this time", valueHint: "TIME" },
  "delay-for": {
    type: "string",
    valueHint: "N",
    description: "Seconds to wait for late lines, 0 to 5",
    default: "0",
  },
  strict: STRICT_ARG,
  ...LINE_FORMAT_ARGS,
};

export const command = defineCommand({
  meta: {
    name: "tail",
    description: `Follow a query on a server

Examples:
  lokits tail 'level=error (timeout OR refused)'
  lokits tail '{app="shop"} |= "error"'
  lokits tail '{namespace="shop"}' --addr http://loki:3100 --output jsonl`,
  },
  args,
  run: ({ rawArgs }) => tail(rawArgs),
});

const PATH = "/loki/api/v1/tail";

/** Maximum consecutive reconnects. */
const MAX_RECONNECTS = 5;

async function tail(rawArgs: readonly string[]): Promise<number> {
  const flags = parseFlags(rawArgs, args);
  const [query] = flags.positionals;
  if (query === undefined) throw new UsageError("a query is required");
  const file = flags.positionals.find((text) => existsSync(text) && statSync(text).isFile());
  if (file !== undefined)
    warn(`tail searches a server; to follow the file, run: lokits query --follow '' ${file}`);
  rejectExtraArgs(flags, args);
  const window = parseTimeRangeFlags(flags, systemClock.now());
  const server = { kind: "server", ...parseClientOptions(flags) } as const;
  const logql = await translateForRemote(parseSearchInput(query), server, { window });
  return await follow(flags, logql).catch((error) => {
    throw withSyntaxHint(error, logql);
  });
}

/** Prints lines until Ctrl-C and returns the exit code. `query --tail` uses this too. */
export async function follow(flags: Flags, query: string): Promise<number> {
  if (flags.isEnabled("stdin"))
    throw new UsageError("--stdin is not supported here, only by query");
  const printer = new TailPrinter(flags, query);
  const params = {
    query: expandAngleSelectors(query),
    limit: String(flags.integer("limit") || SCREEN_LINES),
    delay_for: flags.text("delay-for")!,
  };
  const stop = new AbortController();
  onStop(["SIGINT"], () => stop.abort());
  const server = parseClientOptions(flags);
  const headers = { ...server.headers, [STRICT_HEADER]: `${flags.isEnabled("strict")}` };
  const client = new Client({ ...server, headers });
  // A tail replays only a few lines, so the others of a requested range must be queried.
  const printsWholeRange = flags.wasPassed("limit")
    ? flags.integer("limit") === 0
    : flags.wasPassed("from") || flags.wasPassed("since");
  let hasConnected = false;
  // Each iteration is one connection. A frame or a successful catch-up resets the count of
  // failures.
  for (let failures = 0; ;) {
    const target = withParams(PATH, new URLSearchParams({ ...params, start: printer.startParam }));
    // As with other requests, a terminal is spared the URL.
    if (failures === 0 && !flags.isEnabled("quiet") && !process.stderr.isTTY)
      logToStderr(webSocketBase(client) + target);
    const closed = await receiveFrames(client, target, {
      signal: stop.signal,
      onOpen: async () => {
        const hasGap = hasConnected || printsWholeRange;
        if (hasGap && (await catchUp(client, params.query, printer))) failures = 0;
      },
      onFrame: async (text) => {
        failures = 0;
        await printer.printFrame(text);
      },
    });
    if (closed.code === CLOSE_NORMAL || stop.signal.aborted) return 0;
    hasConnected ||= closed.opened;
    // Only a lost connection or a server that is shutting down is worth a reconnect.
    if (closed.code !== CLOSE_ABNORMAL && closed.code !== CLOSE_GOING_AWAY) {
      throw new Error(`Error reading stream: websocket: ${formatClose(closed)}`);
    }
    // The first connection is retried only as often as --retries allows.
    const maxRetries = hasConnected ? MAX_RECONNECTS : client.retries;
    const reason = closed.opened ? formatClose(closed) : await diagnoseConnection(client, target);
    if (failures++ >= maxRetries) {
      throw new Error(
        hasConnected
          ? `no connection after ${MAX_RECONNECTS} attempts: ${reason}`
          : `Tailing logs failed: ${reason}`,
      );
    }
    console.error(`Remote websocket connection closed unexpectedly (${reason}). Connecting again.`);
    await systemClock.sleep(Math.min(1000 * failures, 10_000), stop.signal);
    if (stop.signal.aborted) return 0;
  }
}

/**
 * Queries the lines missed while disconnected, since a new tail replays only a few. Returns whether
 * the query succeeded.
 */
async function catchUp(client: Client, text: string, printer: TailPrinter): Promise<boolean> {
  const userQuery = { ...buildUnlimitedQuery(text, {}), categorize: false };
  try {
    await printer.catchUp(async (start) => {
      // The server's clock may be ahead of ours.
      const end = systemClock.now() + 60n * NS_PER_SECOND;
      return (await fetchLines(client, { ...userQuery, start, end }, { quiet: true })).lines;
    });
    return true;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    console.error(`Lines sent while disconnected may be missing: ${reason}`);
    return false;
  } finally {
    printer.expectReplayedLines();
  }
}
