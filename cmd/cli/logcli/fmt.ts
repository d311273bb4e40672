/** `lokits fmt`: pretty-prints a query from standard input. */

import { text } from "node:stream/consumers";
import type { ArgsDef } from "citty";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { prettyExpr } from "../../../core/logql/syntax/pretty.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { defineFlagCommand } from "../define-command.ts";
import { OUTPUT_ARG } from "../query/query-flags.ts";
import { withLogcliSyntaxHint } from "../query/syntax-hints.ts";

/** The command contacts no server, but accepts logcli's global flags. */
const args: ArgsDef = { output: OUTPUT_ARG, ...CLIENT_ARGS, ...GLOBAL_ARGS };

export const command = defineFlagCommand({
  description: `Format a query from standard input

Examples:
  echo 'sum(rate({app="x"}|json|status>=500[5m]))' | lokits fmt`,
  args,
  run: fmt,
});

async function fmt(flags: Flags): Promise<number> {
  await print([formatQuery((await text(process.stdin)).trim(), flags.text("output"))]);
  return 0;
}

function formatQuery(query: string, output: string | undefined): string {
  try {
    const text = prettyExpr(parseQuery(expandAngleSelectors(query)));
    return output === "jsonl" ? JSON.stringify({ query: text }) : text;
  } catch (error) {
    const reason = error instanceof Error ? error.message : error;
    throw withLogcliSyntaxHint(new Error(`unable to format logql: ${reason}`), query);
  }
}
