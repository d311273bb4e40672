/** `lokits tail`: follows a query over WebSocket, comes back after a broken connection, says what was dropped. */

import { type ArgsDef, defineCommand } from "citty";
import { NS_PER_SECOND } from "../../core/model/time.ts";
import { Client, withParams } from "../client/client.ts";
import { CLIENT_ARGS, CLIENT_ENVIRONMENT, CLIENT_REPEATABLE } from "../client/client-flags.ts";
import { withBraces } from "../common/angle-selectors.ts";
import { type Flags, parseFlags, refuseMore, UsageError } from "../common/flags.ts";
import { logToStderr } from "../common/stderr-log.ts";
import { onStop } from "../common/stop-signals.ts";
import { withAdvice } from "../query/advice.ts";
import { LINE_ARGS, LINE_REPEATABLE } from "../query/query-flags.ts";
import { linesOfServer } from "../query/server.ts";
import { runtime } from "../wire/runtime.ts";
import {
  ABNORMAL,
  closeText,
  connectionProblem,
  GOING_AWAY,
  listen,
  NORMAL,
  sleep,
  webSocketBase,
} from "./connection.ts";
import { TailPrinter } from "./tail-printer.ts";

const args: ArgsDef = {
  query: { type: "positional", description: "Log query to follow", required: true },
  ...CLIENT_ARGS,
  limit: {
    type: "string",
    valueHint: "N",
    description: "Number of earlier lines to print first",
    default: "30",
  },
  since: {
    type: "string",
    description: "Maximum age of those lines",
    default: "1h",
    valueHint: "DURATION",
  },
  from: { type: "string", description: "Begin with lines since this time", valueHint: "TIME" },
  "delay-for": {
    type: "string",
    valueHint: "N",
    description: "Seconds that lines are held back for slow senders, 0 to 5",
    default: "0",
  },
  ...LINE_ARGS,
};

export const command = defineCommand({
  meta: {
    name: "tail",
    description: `Follow a query on a server

Examples:
  lokits tail '{app="shop"} |= "error"'
  lokits tail '{namespace="shop"}' --addr http://loki:3100 --output jsonl`,
  },
  args,
  run: ({ rawArgs }) => tail(rawArgs),
});

const PATH = "/loki/api/v1/tail";

/** Broken connections in a row after which we give up. */
const RECONNECTS_MAX = 5;

async function tail(rawArgs: readonly string[]): Promise<number> {
  const flags = parseFlags(rawArgs, {
    args,
    repeatable: [...LINE_REPEATABLE, ...CLIENT_REPEATABLE],
    environment: CLIENT_ENVIRONMENT,
  });
  const [query] = flags.positionals;
  if (query === undefined) throw new UsageError("a query is wanted");
  refuseMore(flags, args);
  return await follow(flags, query).catch((error) => {
    throw withAdvice(error, query);
  });
}

/** Prints lines as they come until Ctrl-C; the exit code. `query --tail` is this too. */
export async function follow(flags: Flags, query: string): Promise<number> {
  if (flags.on("stdin")) throw new UsageError("--stdin is not supported here, only by query");
  const printer = new TailPrinter(flags);
  const params = {
    query: withBraces(query),
    limit: flags.text("limit")!,
    delay_for: flags.text("delay-for")!,
  };
  const stop = new AbortController();
  onStop(["SIGINT"], () => stop.abort());
  const client = new Client(flags);
  let everOpen = false;
  for (let broken = 0; ; ) {
    const target = withParams(PATH, new URLSearchParams({ ...params, start: printer.start }));
    if (broken === 0 && !flags.on("quiet")) logToStderr(webSocketBase(client) + target);
    const closed = await listen(client, target, {
      signal: stop.signal,
      onOpen: async () => {
        if (everOpen && (await catchUp(client, params.query, printer))) broken = 0;
      },
      onFrame: async (text) => {
        broken = 0;
        await printer.show(text);
      },
    });
    if (closed.code === NORMAL || stop.signal.aborted) return 0;
    everOpen ||= closed.opened;
    if (closed.code !== ABNORMAL && closed.code !== GOING_AWAY) {
      throw new Error(`Error reading stream: websocket: ${closeText(closed)}`);
    }
    // A server that was never there is another thing than one that went away.
    const tries = everOpen ? RECONNECTS_MAX : client.retries;
    const reason = closed.opened ? closeText(closed) : await connectionProblem(client, target);
    if (broken++ >= tries) {
      throw new Error(
        everOpen
          ? `no connection after ${RECONNECTS_MAX} tries: ${reason}`
          : `Tailing logs failed: ${reason}`,
      );
    }
    console.error(`Remote websocket connection closed unexpectedly (${reason}). Connecting again.`);
    await sleep(Math.min(1000 * broken, 10_000), stop.signal);
    if (stop.signal.aborted) return 0;
  }
}

/**
 * Asks for all that came while there was no connection: a tail itself begins with a few lines of the past. Says whether
 * there was an answer.
 */
async function catchUp(client: Client, text: string, printer: TailPrinter): Promise<boolean> {
  const userQuery = {
    text,
    at: undefined,
    step: undefined,
    interval: 0n,
    around: undefined,
    explain: undefined,
    limit: Number.POSITIVE_INFINITY,
    batch: BATCH,
    direction: "forward" as const,
  };
  try {
    await printer.catchUp(async (start) => {
      // The server's clock may go before ours.
      const end = runtime.clock.now() + 60n * NS_PER_SECOND;
      return (await linesOfServer(client, { ...userQuery, start, end }, true)).lines;
    });
    return true;
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    console.error(`Lines that came meanwhile may be missing: ${reason}`);
    return false;
  } finally {
    printer.resume();
  }
}

/** Lines of an answer; Loki's limit is 5000 unless it is set. */
const BATCH = 1000;
