/**
 * `lokits rules check` reports errors that would make the ruler reject a rule file. `lokits rules
 * lint` also warns about rules that are valid but probably wrong.
 */

import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import type { RuleProblem } from "../../../core/ruler/rules/group.ts";
import { findLokiIncompatibilities, lintRules } from "../../../core/ruler/tools/lint.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { defineFlagCommand } from "../define-command.ts";
import {
  FILES_ARG,
  type Finding,
  formatFinding,
  INTERVAL_ARG,
  listErrors,
  parseIntervalMs,
  REPORT_ARG,
  type RuleFileWithPath,
  readRuleFiles,
} from "./rule-files.ts";

const checkArgs: ArgsDef = { files: FILES_ARG, output: REPORT_ARG };
const lintArgs: ArgsDef = {
  ...checkArgs,
  interval: INTERVAL_ARG,
  loki: {
    type: "boolean",
    description: "Also fail on what Loki would reject, instead of noting it",
  },
};

export const checkCommand = defineFlagCommand({
  description: `Report what a ruler would reject, with file, line and column

Examples:
  lokits rules check rules/
  lokits rules check shop.yaml --output github`,
  args: checkArgs,
  run: (flags) => report(flags, listErrors),
});

export const lintCommand = defineFlagCommand({
  description: `Check rules, and find those that never fire, always fire or miss lines

Examples:
  lokits rules lint rules/`,
  args: lintArgs,
  run: (flags) => {
    // `seen` is shared by all files, so that duplicate rules are found across them.
    const options = { intervalMs: parseIntervalMs(flags), seen: new Map<string, string>() };
    const lokiLevel = flags.isEnabled("loki") ? "warn" : "note";
    return report(flags, (file) => {
      if (file.problems.length > 0) return listErrors(file);
      const toFindings = (problems: readonly RuleProblem[], level: Finding["level"]) =>
        problems.map((problem) => ({ ...problem, file: file.path, level }));
      return [
        ...toFindings(lintRules(file, { ...options, path: file.path }), "warn"),
        ...toFindings(findLokiIncompatibilities(file), lokiLevel),
      ];
    });
  },
});

/** Prints the problems of every rule file and a summary. Returns exit code 1 if there are any. */
async function report(
  flags: Flags,
  findProblems: (file: RuleFileWithPath) => Finding[],
): Promise<number> {
  const files = await readRuleFiles(flags.positionals);
  const findings = files.flatMap(findProblems);
  await print(findings.map((finding) => formatFinding(finding, flags.text("output"))));
  const problems = findings.filter(({ level }) => level !== "note");
  const rules = files.flatMap(({ groups }) => groups.flatMap((group) => group.rules));
  console.error(
    `${pluralize(rules.length, "rule")} in ${pluralize(files.length, "file")}, ${pluralize(problems.length, "problem")}`,
  );
  return problems.length > 0 ? 1 : 0;
}
