/** Converts library options to command-line flags. */

import { parseQueryFlags } from "../cli/query/query-args.ts";
import type { Flags } from "../terminal/flags.ts";
import type { Time, WindowOptions } from "./types.d.ts";

/** Option values by flag name; undefined if unset. */
export type Options = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

/**
 * Throws UsageError for invalid options. Variables such as LOKI_BEARER_TOKEN are ignored, since
 * they may be meant for another server.
 */
export function toFlags(options: Options): Flags {
  const argv = Object.entries(options).flatMap(([name, value]) => {
    if (typeof value === "boolean") return value ? [`--${name}`] : [];
    return [value ?? []].flat().map((text) => `--${name}=${text}`);
  });
  return parseQueryFlags(argv, {});
}

export function windowOptions({ from, to, since }: WindowOptions): Options {
  return { from: formatTimeOption(from), to: formatTimeOption(to), since };
}

export function formatTimeOption(time: Time | undefined): string | undefined {
  return time instanceof Date ? time.toISOString() : time;
}
