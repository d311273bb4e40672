/**
 * `lokits mcp`: runs a Model Context Protocol (MCP) server on stdio, which gives AI assistants
 * read-only access to logs.
 */

import type { ArgsDef } from "citty";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { UsageError } from "../../terminal/flags.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import { defineFlagCommand } from "../define-command.ts";
import {
  ENCODING_ARG,
  parseRemoteLocation,
  readsBucket,
  STORE_ARGS,
  STRICT_ARG,
  TIME_FIELD_ARG,
  TIME_FORMAT_ARG,
} from "../query/query-flags.ts";

const args: ArgsDef = {
  files: {
    type: "positional",
    description: "Files, folders or archives that the client may read",
    required: false,
  },
  ...STORE_ARGS,
  ...CLIENT_ARGS,
  strict: STRICT_ARG,
  "time-format": TIME_FORMAT_ARG,
  encoding: ENCODING_ARG,
  "timestamp-field": TIME_FIELD_ARG,
  timezone: GLOBAL_ARGS["timezone"]!,
};

export const command = defineFlagCommand({
  description: `Let an AI assistant read logs (MCP on stdio)

Examples:
  lokits mcp build.log logs/
  lokits mcp --store file:///srv/loki
  lokits mcp --addr http://loki:3100 --org-id shop`,
  args,
  run: async (flags) => {
    const hasFiles = flags.positionals.length > 0;
    const sourceCount = [
      hasFiles,
      ["store", "config.file"].some(flags.wasPassed),
      flags.wasPassed("addr"),
    ].filter(Boolean).length;
    // Without a source on the command line, the address may still come from a variable.
    if (
      sourceCount > 1 ||
      (sourceCount === 0 && flags.text("addr") === undefined && !readsBucket(flags))
    )
      throw new UsageError("specify one source: files, --store or --addr");
    if (!hasFiles && ["time-format", "timestamp-field", "encoding"].some(flags.wasPassed))
      throw new UsageError("--encoding, --time-format and --timestamp-field are for files");
    const source = hasFiles
      ? await (await import("./file-source.ts")).openFileSource(flags)
      : await (await import("./remote-source.ts")).openServerOrBucket(parseRemoteLocation(flags), {
          isStrict: flags.isEnabled("strict"),
        });
    // The MCP SDK is imported lazily, because --help loads every command module. The server runs
    // until stdin is closed.
    (await import("./tools.ts")).serveTools(source, resolveTimezone(flags));
    return 0;
  },
});
