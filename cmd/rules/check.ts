/** `lokits rules check` and `lokits rules lint`. */
import { type ArgsDef, type CommandDef, defineCommand } from "citty";
import { lintRules } from "../../core/ruler/tools/lint.ts";
import type { Flags } from "../common/flags.ts";
import { print } from "../common/output.ts";
import {
  counted,
  errorsOf,
  FILES_ARG,
  type Finding,
  findingLine,
  INTERVAL_ARG,
  intervalMsOf,
  type NamedFile,
  REPORT_ARG,
  readRuleFiles,
  toolFlags,
} from "./rule-files.ts";

const checkArgs: ArgsDef = { files: FILES_ARG, output: REPORT_ARG };
const lintArgs: ArgsDef = { ...checkArgs, interval: INTERVAL_ARG };

export const checkCommand: CommandDef = defineCommand({
  meta: {
    name: "rules check",
    description: `Report what a ruler would reject, with file, line and column

Examples:
  lokits rules check rules/
  lokits rules check shop.yaml --output github`,
  },
  args: checkArgs,
  run: ({ rawArgs }) => report(toolFlags(rawArgs, checkArgs), errorsOf),
});

export const lintCommand: CommandDef = defineCommand({
  meta: {
    name: "rules lint",
    description: `Check rules, and find those that never fire, always fire or miss lines

Examples:
  lokits rules lint rules/`,
  },
  args: lintArgs,
  run: ({ rawArgs }) => {
    const flags = toolFlags(rawArgs, lintArgs);
    const options = { intervalMs: intervalMsOf(flags), seen: new Map<string, string>() };
    return report(flags, (file) =>
      file.problems.length > 0
        ? errorsOf(file)
        : lintRules(file, { ...options, path: file.path }).map((doubt) => ({
            ...doubt,
            file: file.path,
            level: "warn",
          })),
    );
  },
});

async function report(flags: Flags, find: (file: NamedFile) => Finding[]): Promise<number> {
  const files = await readRuleFiles(flags.positionals);
  const findings = files.flatMap(find);
  await print(findings.map((finding) => findingLine(finding, flags.text("output"))));
  const rules = files.flatMap(({ groups }) => groups.flatMap((group) => group.rules));
  console.error(
    `${counted(rules.length, "rule")} in ${counted(files.length, "file")}, ${counted(findings.length, "problem")}`,
  );
  return findings.length > 0 ? 1 : 0;
}
