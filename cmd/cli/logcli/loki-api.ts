/**
 * The backend of the metadata commands (labels, series, stats, volume): a server over HTTP, or a
 * bucket served by the same routes in this process.
 */

import type { ArgsDef, CommandDef } from "citty";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { buildWindowParams, openRemoteSource } from "../../query/remote-source.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { reportOmissions } from "../../terminal/omissions.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { defineFlagCommand, type FlagCommand } from "../define-command.ts";
import { reportIncomplete } from "../query/exit-code.ts";
import {
  OUTPUT_ARG,
  parseRemoteLocation,
  STORE_ARGS,
  STRICT_ARG,
  TIME_RANGE_ARGS,
} from "../query/query-flags.ts";
import { withLogcliSyntaxHint } from "../query/syntax-hints.ts";

export interface LokiApi {
  /**
   * Returns the parsed JSON body, or throws with the message of an error response. Unless `params`
   * has a range, that of the flags is added: by default the last hour of a server, or a whole bucket.
   */
  get(path: string, params?: Readonly<Record<string, string>>): Promise<unknown>;
  /** Prints the warnings of all responses, and returns the exit code. */
  finish(): number;
}

/** Flags shared by the metadata commands. */
export const API_ARGS: ArgsDef = {
  ...CLIENT_ARGS,
  ...STORE_ARGS,
  ...TIME_RANGE_ARGS,
  output: OUTPUT_ARG,
  strict: STRICT_ARG,
  ...GLOBAL_ARGS,
};

/** Defines a command whose arguments may have selectors in angle brackets. */
export function defineApiCommand({ run, ...command }: FlagCommand): CommandDef {
  return defineFlagCommand({
    ...command,
    run: (flags) => run({ ...flags, positionals: flags.positionals.map(expandAngleSelectors) }),
  });
}

/**
 * Opens the bucket given by --store or --config.file, or else a client for the server. Query parse
 * errors get a syntax hint.
 */
export async function openApi(flags: Flags): Promise<LokiApi> {
  if (flags.isEnabled("stdin"))
    throw new UsageError("--stdin is not supported here, only by query");
  const source = await openRemoteSource(parseRemoteLocation(flags), {
    quiet: flags.isEnabled("quiet"),
    isStrict: false,
  });
  const warnings = new Set<string>();
  reportOmissions(flags, { hasDefaultRange: source.kind === "server" });
  const range = await buildWindowParams(source, parseTimeRangeFlags(flags, systemClock.now()));
  const get: LokiApi["get"] = async (path, values) => {
    const params = new URLSearchParams({ ...Object.fromEntries(range), ...values });
    try {
      const body = await source.get(path, params);
      for (const warning of (body as { warnings?: string[] }).warnings ?? []) warnings.add(warning);
      return body;
    } catch (error) {
      const queries = ["query", "match", "match[]"].flatMap((name) => params.getAll(name));
      throw withLogcliSyntaxHint(error, ...queries);
    }
  };
  return {
    get,

    finish() {
      for (const warning of warnings) console.error(`warning: ${warning}`);
      return reportIncomplete(flags, [...warnings]) ? 1 : 0;
    },
  };
}
