/**
 * `lokits doctor`: diagnoses either a running server, or a configuration and the services that it
 * names. This file parses the flags and prints the findings; run-checks.ts runs the checks.
 */
import { type ArgsDef, defineCommand } from "citty";
import { parseGoDuration } from "../../../core/lib/go/duration.ts";
import { nsToMs } from "../../../core/model/time.ts";
import { CLIENT_ARGS, parseClientOptions } from "../../client/client-flags.ts";
import { programState } from "../../platform/program-state.ts";
import { type Flags, parseFlags, UsageError } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import type { Finding } from "./probe.ts";

/** A check reports its first failure, so the client's flags for retries do not apply. */
const RETRY_FLAGS = ["retries", "min-backoff", "max-backoff"];
const CONNECTION_ARGS: ArgsDef = Object.fromEntries(
  Object.entries(CLIENT_ARGS).filter(([name]) => !RETRY_FLAGS.includes(name)),
);

const DOCTOR_ARGS: ArgsDef = {
  "loki-version": {
    type: "string",
    description: "The Loki release that shares the cluster or the bucket",
    valueHint: "X.Y[.Z]",
  },
  output: { type: "string", alias: "o", description: "default or jsonl", valueHint: "MODE" },
  strict: { type: "boolean", description: "Exit with 1 for warnings too" },
  timeout: {
    type: "string",
    description: "Timeout for each check; default: 30s",
    valueHint: "DURATION",
  },
  ...CONNECTION_ARGS,
  addr: {
    type: "string",
    description: "Check the running server at this URL instead",
    valueHint: "URL",
  },
};

export const command = defineCommand<ArgsDef>({
  meta: {
    name: "doctor",
    description: `Check a configuration and its services, or a running server

The checks are read-only and do not join the ring. Run it with the server's flags and environment. The exit code is 1 if it finds an error.

Examples:
  lokits doctor -config.file=/etc/loki/config.yaml -config.expand-env
  lokits doctor -config.file=loki.yaml --loki-version 3.5 --output jsonl
  lokits doctor --addr https://logs.example.org --bearer-token-file token`,
  },
  args: {
    "config.file": { type: "string", description: "The server's configuration", valueHint: "FILE" },
    ...DOCTOR_ARGS,
  },
  run: ({ rawArgs }) => doctor(rawArgs),
});

async function doctor(rawArgs: readonly string[]): Promise<number> {
  const { doctorArgs, serverArgs } = splitArguments(rawArgs);
  const flags = parseFlags(doctorArgs, DOCTOR_ARGS);
  const output = flags.text("output") ?? "default";
  if (output !== "default" && output !== "jsonl")
    throw new UsageError(`--output is "${output}", want default or jsonl`);
  const counts = { ok: 0, warning: 0, error: 0 };
  for await (const finding of await startChecks(flags, serverArgs)) {
    counts[finding.status]++;
    await print([output === "jsonl" ? JSON.stringify(finding) : formatFinding(finding)]);
  }
  console.error(`passed: ${counts.ok}, warnings: ${counts.warning}, errors: ${counts.error}`);
  const code = counts.error > 0 || (flags.isEnabled("strict") && counts.warning > 0) ? 1 : 0;
  // Force an exit, because a check that timed out may still hold an open connection.
  if (programState.isProgram) setTimeout(() => process.exit(code), 200).unref();
  return code;
}

/** Only the flag --addr selects a running server, since LOKI_ADDR is often set for other commands. */
async function startChecks(
  flags: Flags,
  serverArgs: readonly string[],
): Promise<AsyncIterable<Finding>> {
  const options = {
    timeoutMs: readTimeout(flags.text("timeout") ?? "30s"),
    lokiVersion: flags.text("loki-version"),
    onWait: (checkName: string) => console.error(`waiting for ${checkName}`),
  };
  const { checkRunningServer, runChecks } = await import("./run-checks.ts");
  if (!flags.wasPassed("addr")) {
    const clientFlag = Object.keys(CONNECTION_ARGS).find((name) => flags.wasPassed(name));
    if (clientFlag !== undefined) throw new UsageError(`--${clientFlag} needs --addr`);
    return runChecks(serverArgs, options);
  }
  if (serverArgs.length > 0 || options.lokiVersion !== undefined) {
    throw new UsageError("--addr cannot be combined with server flags or --loki-version");
  }
  const { Client } = await import("../../client/client.ts");
  return checkRunningServer(new Client(parseClientOptions(flags)), options);
}

/** Separates doctor's flags from the server's. Both kinds may have a single dash. */
function splitArguments(args: readonly string[]) {
  const doctorArgs: string[] = [];
  const serverArgs: string[] = [];
  for (let index = 0; index < args.length; index++) {
    // This matches `-name` or `--name`, optionally followed by `=value`. `value` includes the `=`.
    const [, flagName = "", value = ""] = /^--?([^=]+)(=.*)?$/s.exec(args[index]!) ?? [];
    const name = flagName === "o" ? "output" : flagName;
    if (!Object.hasOwn(DOCTOR_ARGS, name)) {
      serverArgs.push(args[index]!);
      continue;
    }
    doctorArgs.push(`--${name}${value}`);
    // A string flag without `=value` takes the next argument as its value.
    if (value === "" && DOCTOR_ARGS[name]!.type === "string" && index + 1 < args.length)
      doctorArgs.push(args[++index]!);
  }
  return { doctorArgs, serverArgs };
}

function readTimeout(text: string): number {
  try {
    const ms = nsToMs(parseGoDuration(text));
    if (ms > 0) return ms;
  } catch {
    // Reported below.
  }
  throw new UsageError(`--timeout is "${text}", want a duration such as 30s`);
}

function formatFinding(finding: Finding): string {
  const { status, check, subject, message } = finding;
  const adviceLine = finding.status === "ok" ? "" : `\nfix: ${finding.fix}`;
  const text = `${status.padEnd(8)}${check} ${subject}: ${message}${adviceLine}`;
  // Indent continuation lines past the status column.
  return text.replaceAll("\n", "\n        ");
}
