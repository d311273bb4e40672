/** `lokits fmt`: the query of standard input, laid out for people. */

import { type ArgsDef, defineCommand } from "citty";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { prettyExpr } from "../../core/logql/syntax/pretty.ts";
import { withBraces } from "../common/angle-selectors.ts";
import { parseFlags, refuseMore } from "../common/flags.ts";
import { print } from "../common/output.ts";
import { withAdvice } from "../query/advice.ts";
import { OUTPUT_ARG } from "../query/query-flags.ts";
import { CLIENT_ARGS, CLIENT_REPEATABLE, GLOBAL_ARGS } from "./client-flags.ts";

/** No server is asked, but what logcli takes for every command is taken. */
const args: ArgsDef = { output: OUTPUT_ARG, ...CLIENT_ARGS, ...GLOBAL_ARGS };

export const command = defineCommand({
  meta: {
    name: "fmt",
    description: `Format a query from standard input

Examples:
  echo 'sum(rate({app="x"}|json|status>=500[5m]))' | lokits fmt`,
  },
  args,
  run: ({ rawArgs }) => fmt(rawArgs),
});

async function fmt(rawArgs: readonly string[]): Promise<number> {
  const flags = parseFlags(rawArgs, { args, repeatable: CLIENT_REPEATABLE });
  refuseMore(flags, args);
  const pieces: Buffer[] = [];
  for await (const piece of process.stdin) pieces.push(piece as Buffer);
  await print([lineOf(Buffer.concat(pieces).toString().trim(), flags.text("output"))]);
  return 0;
}

function lineOf(query: string, output: string | undefined): string {
  try {
    const text = prettyExpr(parseQuery(withBraces(query)));
    return output === "jsonl" ? JSON.stringify({ query: text }) : text;
  } catch (error) {
    const reason = error instanceof Error ? error.message : error;
    throw withAdvice(new Error(`unable to format logql: ${reason}`), query);
  }
}
