/** Completes label names and values from the server or bucket that a command line names. */

import { msToNs } from "../../../core/model/time.ts";
import { getListField } from "../../client/response.ts";
import { buildWindowParams, openRemoteSource } from "../../query/remote-source.ts";
import { parseFlags } from "../../terminal/flags.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { QUERY_ARGS } from "../query/query-args.ts";
import { parseRemoteLocation } from "../query/query-flags.ts";

/** The shell is blocked meanwhile. */
const TIMEOUT_MS = 1000;
const VALUE_START = /([A-Za-z_]\w*)(?:=~?|![=~])("?)([^\s",]*)$/;
const NAME_START = /(?:^|[\s{<(,-])(\w*)$/;
/** Values come from the logs, and a shell may insert them unquoted. */
const SHELL_SAFE = /^[\p{L}\p{N}_./:@+-]+$/u;

/**
 * Returns each text that may follow the last of `words`, which are the arguments up to the cursor.
 * It returns nothing on any failure, because an error would garble the line that is being typed.
 */
export async function findLabelCandidates(words: readonly string[]): Promise<string[]> {
  // An SDK may go on retrying after a signal has aborted its request.
  setTimeout(() => process.exit(0), TIMEOUT_MS).unref();
  return await fetchCandidates(words).catch(() => []);
}

async function fetchCandidates(words: readonly string[]): Promise<string[]> {
  const flags = parseFlags(words.slice(0, -1), QUERY_ARGS);
  const [command, ...earlierArgs] = flags.positionals;
  const current = words.at(-1) ?? "";
  const [, name, quote = "", typedValue] = VALUE_START.exec(current) ?? [];
  const typed = typedValue ?? NAME_START.exec(current)?.[1];
  // Later arguments are files.
  if (earlierArgs.length > 0 || typed === undefined) return [];
  const source = await openRemoteSource(parseRemoteLocation(flags), { isStrict: false });
  const params = await buildWindowParams(source, parseTimeRangeFlags(flags, msToNs(Date.now())));
  const path = name === undefined ? "labels" : `label/${name}/values`;
  const nameSuffix = command === "labels" ? "" : "=";
  return getListField<string>(await source.get(`/loki/api/v1/${path}`, params), "data")
    .filter((text) => text.startsWith(typed) && SHELL_SAFE.test(text) && !text.startsWith("__"))
    .map((text) => text.slice(typed.length) + (name === undefined ? nameSuffix : quote));
}
