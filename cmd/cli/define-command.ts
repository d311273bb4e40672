/** Defines a command whose arguments are parsed and checked before it runs. */
import { type CommandDef, defineCommand } from "citty";
import {
  type FlagDefinitions,
  type Flags,
  parseFlags,
  rejectExtraArgs,
  UsageError,
} from "../terminal/flags.ts";

export interface FlagCommand<Run = (flags: Flags) => Promise<number>> {
  /** A summary in one line, followed by details and examples. */
  readonly description: string;
  readonly args: FlagDefinitions;
  /** Returns the exit code. */
  readonly run: Run;
}

/** The errors for missing positional arguments, by the name of the argument. */
const MISSING_ARG_ERRORS: Readonly<Record<string, string>> = {
  query: "a query is required",
  matcher: "a matcher is required",
  dir: "a WAL directory is required",
  files: "files or folders are required",
};

export function defineFlagCommand({ description, args, run }: FlagCommand): CommandDef {
  return defineCommand({
    meta: { description },
    args,
    async run({ rawArgs }) {
      const flags = parseFlags(rawArgs, args);
      // These two arguments take any number of values.
      if (!("files" in args || "keys" in args)) rejectExtraArgs(flags, args);
      const names = Object.keys(args).filter((name) => args[name]!.type === "positional");
      const missing = names[flags.positionals.length] ?? "";
      const error = args[missing]?.required && MISSING_ARG_ERRORS[missing];
      if (error) throw new UsageError(error);
      return await run(flags);
    },
  });
}
