/** Formats the errors of an invalid configuration file. */
import { ConfigError, type ConfigProblem } from "./config-error.ts";
import type { FileLayer } from "./file.ts";
import { EXPAND_HINT } from "./unexpanded-variables.ts";

/** Lists all problems as `file:line:column`, for `-verify-config`. */
export function createVerifyError(
  name = "built in",
  problems: readonly ConfigProblem[],
  unexpanded: readonly string[],
): ConfigError {
  const lines = problems.map(({ line, column, text }) => {
    const position = line === undefined ? "" : `:${line}:${column}`;
    return `  ${name}${position}: ${text}`;
  });
  const count = problems.length === 1 ? "a problem" : `${problems.length} problems`;
  return new ConfigError(
    "file",
    [`${name} has ${count}:`, ...lines, ...unexpanded].join("\n"),
    problems,
  );
}

/** Formats the problems as Go's YAML library does. */
export function createParseError(
  name: string | undefined,
  file: FileLayer,
  expand: boolean,
): ConfigError {
  const problems = file.problems.map(({ line, column, text }) => {
    return { line, column, text: `line ${line}: ${text}` };
  });
  const lines = problems.map((problem) => problem.text);
  const details = file.broken
    ? `yaml: ${problems.map(({ text, column }) => `${text} (column ${column})`).join("; ")}`
    : `yaml: unmarshal errors:\n${lines.map((line) => `  ${line}`).join("\n")}`;
  const hint = expand ? "" : EXPAND_HINT;
  const message = `failed parsing config: ${name ?? "built in"}: ${details}${hint}`;
  return new ConfigError("file", message, problems);
}
