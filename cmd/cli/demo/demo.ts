/**
 * `lokits demo`: writes an hour of sample logs to a local bucket and prints example queries for
 * them.
 */

import { readdir } from "node:fs/promises";
import type { ArgsDef } from "citty";
import { nsToMs } from "../../../core/model/time.ts";
import { runtime } from "../../platform/runtime.ts";
import { StoreSink } from "../../stores/import/sinks.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { writeStdout } from "../../terminal/output.ts";
import { defineFlagCommand } from "../define-command.ts";
import { generateShopLogs } from "./shop-logs.ts";

const DEFAULT_FOLDER = "lokits-demo";

const args: ArgsDef = {
  folder: {
    type: "positional",
    description: `Directory to create (default ${DEFAULT_FOLDER})`,
    required: false,
  },
  serve: { type: "boolean", description: "Show the demo in the web UI of a temporary server" },
  listen: {
    type: "string",
    valueHint: "[HOST:]PORT",
    description: "Address for --serve; a free local port by default",
  },
};

export const command = defineFlagCommand({
  description: `Generate an hour of sample logs and print queries to try

The directory is a bucket in Loki's format; no server is needed. Remove it when you are done.

Examples:
  lokits demo --serve
  lokits demo
  lokits demo /tmp/shop`,
  args,
  run: demo,
});

async function demo(flags: Flags): Promise<number> {
  const { positionals } = flags;
  if (flags.isEnabled("serve")) {
    if (positionals.length > 0)
      throw new UsageError("--serve takes no folder; lokits serve --store FOLDER serves one");
    // Port 0 selects a free port.
    return await (await import("./demo-server.ts")).serveDemo(flags.text("listen") || "0");
  }
  if (flags.text("listen")) throw new UsageError("--listen needs --serve");
  const folder = positionals[0] ?? DEFAULT_FOLDER;
  if (!(await isEmptyOrMissing(folder))) {
    throw new Error(`${folder} is not empty; remove it or choose another directory`);
  }
  const sink = await StoreSink.open({ store: folder, config: undefined, tenant: undefined });
  const streams = generateShopLogs(nsToMs(runtime.clock.now()));
  await sink.send({ streams });
  await sink.close();
  const lines = streams.reduce((sum, { entries }) => sum + entries.length, 0);
  await writeStdout(
    `${lines} lines of sample shop logs for the last hour are in ${folder}. Try these queries:\n\n${formatSuggestions(folder)}\n# To see it in the web UI: lokits demo --serve\n`,
  );
  return 0;
}

async function isEmptyOrMissing(folder: string): Promise<boolean> {
  try {
    return (await readdir(folder)).length === 0;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return true;
    throw error;
  }
}

/** The suggested queries, each with the question that it answers. */
const QUESTIONS: readonly (readonly [question: string, query: string])[] = [
  [
    "Which service has errors, and since when?",
    `'sum by (app) (count_over_time({app=~".+"} |= "error" [5m]))' --step 5m`,
  ],
  ["What are the errors?", `'{app="payments"} | json | level != "info"' --forward --limit 3`],
  ["What happened to one order?", `'{namespace="shop"} |= "A-1420"' --forward`],
  [
    "How slow are the requests?",
    `'quantile_over_time(0.95, {app="web"} | json | unwrap took_ms [5m]) by (path)' --step 5m`,
  ],
  ["What was logged around the first warning?", `'{app="payments"} |= "has expired"' -C 2`],
];

function formatSuggestions(folder: string): string {
  // Quote the folder for the shell unless all its characters are safe.
  const store = /^[\w./-]+$/.test(folder) ? folder : `'${folder.replaceAll("'", "'\\''")}'`;
  return QUESTIONS.map(
    ([question, query]) => `# ${question}\nlokits query ${query} --store ${store}\n`,
  ).join("\n");
}
