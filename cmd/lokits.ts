/**
 * The entry point of the `lokits` program. On the main thread it runs the requested command. Worker
 * threads that have no bundle of their own start from this file too, and load their entry module.
 */
import type { ArgsDef, ParsedArgs } from "citty";
import { COMMANDS, findCommand, SUBCOMMAND_NAMES } from "./cli/commands.ts";
import { ExitError } from "./platform/exit-error.ts";
import { applyFastPathVariable } from "./platform/fast-path-variable.ts";
import { programState } from "./platform/program-state.ts";
import { escapeConsoleErrors } from "./platform/terminal-escape.ts";
import { threadStartBytes } from "./platform/thread-start-threshold.ts";
import { VERSION } from "./platform/version.ts";
import { UsageError } from "./terminal/flags.ts";

/**
 * A placeholder for the parsed arguments that citty's API requires. Commands parse the raw
 * arguments themselves.
 */
const NO_ARGS = { _: [] } as unknown as ParsedArgs<ArgsDef>;

programState.isProgram = true;
escapeConsoleErrors();
// Top-level await is not available, because scripts/build/bundle.mjs compiles this file to CommonJS
// bytecode.
start();

async function start(): Promise<void> {
  // Bun knows its main thread without node:worker_threads, which is slow to load.
  const isBunMainThread = "Bun" in globalThis && Bun.isMainThread;
  const thread = isBunMainThread ? undefined : await import("node:worker_threads");
  if (thread === undefined || thread.isMainThread) {
    // Almost every file that lokits writes holds log text or secrets.
    process.umask(0o077);
    process.exitCode = await run(process.argv.slice(2));
  } else if (thread.workerData?.entry === "select") {
    (await import("./query/files/select-thread.ts")).serveSelectTasks();
  } else if (thread.workerData?.role === "background") {
    await import("./background-thread.ts");
  } else {
    await import("./thread.ts");
  }
}

async function run(args: string[]): Promise<number> {
  const [name = "--help", ...rest] = await normalizeArgs(args);
  if (name === "--version" || name === "-version") {
    console.log(`lokits, version ${VERSION}`);
    return 0;
  }
  try {
    // Validate LOKITS_THREAD_START_BYTES now. Command modules read it on import, where an invalid
    // value would print a stack trace.
    threadStartBytes();
    applyFastPathVariable();
  } catch (error) {
    console.error(`lokits: ${(error as Error).message}`);
    return 2;
  }
  if (name === "help" && rest.length > 0)
    return await (await import("./cli/help/help.ts")).help(rest, run);
  if (name === "--help" || name === "-h" || name === "help") {
    console.log(await formatOverview());
    return 0;
  }
  const found = findCommand(name, rest);
  if (found === undefined) {
    if (name.startsWith("-")) {
      console.error(`lokits: unknown flag '${name}', or no command after it, try --help`);
      return 2;
    }
    console.error(await formatUnknownCommandError(name, rest));
    return 2;
  }
  // The full name includes any subcommand, as in `compact verify`.
  const fullName = SUBCOMMAND_NAMES[name]?.includes(rest[0] ?? "") ? `${name} ${rest[0]}` : name;
  // A completion script passes on the flags that were typed for another command.
  if (
    (rest.includes("--help") || rest.includes("-h")) &&
    `${name} ${rest[0]}` !== "completion words"
  ) {
    console.log(await formatCommandHelp(name, fullName));
    return 0;
  }
  if (name === "serve") (await import("./platform/apply-engine-settings.ts")).applyEngineSettings();
  const [load, rawArgs] = found;
  const command = await load(async () =>
    (await import("./cli/help/command-catalog.ts")).loadCommandCatalog(),
  );
  try {
    // citty's runCommand would parse the arguments too, with different error messages.
    const result = await command.run?.({ rawArgs, args: NO_ARGS, cmd: command });
    return typeof result === "number" ? result : 0;
  } catch (error) {
    if (error instanceof UsageError) {
      console.error(`lokits ${fullName}: ${error.message}, try --help`);
      return 2;
    }
    console.error(`lokits ${fullName}: ${error instanceof Error ? error.message : String(error)}`);
    if (process.env["LOKITS_DEBUG"] !== undefined && error instanceof Error)
      console.error(error.stack);
    return error instanceof ExitError ? error.code : 1;
  }
}

async function formatUnknownCommandError(name: string, rest: readonly string[]): Promise<string> {
  const { nearest } = await import("../core/lib/text/nearest.ts");
  const { existsSync } = await import("node:fs");
  const names = Object.keys(COMMANDS);
  const suggestion = nearest(name, names);
  const prefix = `lokits: expected command but got "${name}"`;
  if (suggestion !== undefined) return `${prefix}, did you mean ${suggestion}? try --help`;
  // An argument that names an existing file suggests that the user left out `query`.
  const isSearch = rest.some((word) => !word.startsWith("-") && existsSync(word));
  if (isSearch) return `${prefix}: to search files write lokits query ${name} ${rest.join(" ")}`;
  return `${prefix}, one of ${names.join(", ")}; try --help`;
}

/** Moves the command to the front if flags precede it. */
async function normalizeArgs(args: readonly string[]): Promise<readonly string[]> {
  if (args[0]?.startsWith("-") !== true || ["--help", "-h", "--version"].includes(args[0]))
    return args;
  return (await import("./cli/command-first.ts")).moveCommandToFront(args);
}

async function formatOverview(): Promise<string> {
  const { loadCommandCatalog } = await import("./cli/help/command-catalog.ts");
  const commands = (await loadCommandCatalog()).filter(({ name }) => COMMANDS[name] !== undefined);
  const width = Math.max(...commands.map(({ name }) => name.length));
  const lines = commands.map(({ name, summary }) => `  ${name.padEnd(width)}  ${summary}`);
  return `lokits ${VERSION}: a log database and command line, compatible with Grafana Loki

Usage: lokits COMMAND [options]

${lines.join("\n")}

lokits COMMAND --help shows options and examples.
Server options (--addr, --org-id, …) may come before the command.`;
}

async function formatCommandHelp(name: string, fullName: string): Promise<string> {
  const { loadCommandCatalog } = await import("./cli/help/command-catalog.ts");
  const { formatUsage } = await import("./cli/help/usage.ts");
  const { isStdoutTerminal } = await import("./terminal/output.ts");
  const isTerminal = isStdoutTerminal();
  const width = (isTerminal && process.stdout.columns) || Number(process.env["COLUMNS"]) || 80;
  const bold = isTerminal && process.env["NO_COLOR"] === undefined;
  // A subcommand follows its command, and may have no description of its own.
  const description = (await loadCommandCatalog(name)).findLast((command) =>
    [name, fullName].includes(command.name),
  );
  return formatUsage(description!, { width, bold });
}
