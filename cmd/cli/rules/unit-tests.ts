/**
 * `lokits rules test`: runs the user's YAML unit tests, which evaluate rules against sample log
 * lines without a server.
 */

import { dirname, isAbsolute, join } from "node:path";
import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { runTest } from "../../../core/ruler/tools/run-test.ts";
import { readTestFile } from "../../../core/ruler/tools/test-file.ts";
import { runtime } from "../../platform/runtime.ts";
import type { Flags } from "../../terminal/flags.ts";
import { print } from "../../terminal/output.ts";
import { defineFlagCommand } from "../define-command.ts";
import {
  FILES_ARG,
  type Finding,
  formatFinding,
  listErrors,
  REPORT_ARG,
  readRuleFiles,
  readYamlFiles,
} from "./rule-files.ts";

const args: ArgsDef = {
  files: FILES_ARG,
  run: { type: "string", description: "Run only tests whose name contains this text" },
  output: REPORT_ARG,
};

export const command = defineFlagCommand({
  description: `Test rules against sample lines and expected alerts

Examples:
  lokits rules test shop.test.yaml
  lokits rules test rules/ --run timeout`,
  args,
  run,
});

async function run(flags: Flags): Promise<number> {
  let passed = 0;
  let failed = 0;
  // Prints the findings. If there are any, it counts one failure and returns true.
  const reportFailures = async (findings: readonly Finding[]) => {
    await print(findings.map((finding) => formatFinding(finding, flags.text("output"))));
    if (findings.length > 0) failed++;
    return findings.length > 0;
  };
  for (const [path, text] of await readYamlFiles(flags.positionals, "tests")) {
    const testFile = { path, ...readTestFile(text) };
    const rulePaths = testFile.ruleFiles.map((name) =>
      isAbsolute(name) ? name : join(dirname(path), name),
    );
    const files = [testFile, ...(await readRuleFiles(rulePaths))];
    if (await reportFailures(files.flatMap(listErrors))) continue;
    const groups = files.flatMap((file) => file.groups);
    for (const test of testFile.tests) {
      if (!test.name.includes(flags.text("run") ?? "")) continue;
      const failures = await runTest(test, groups, runtime.clock);
      const findings = failures.map(
        (failure): Finding => ({
          ...failure,
          file: path,
          level: "error",
          text: `${test.name}: ${failure.text}`,
        }),
      );
      if (!(await reportFailures(findings))) passed++;
    }
  }
  console.error(`${pluralize(passed, "test")} passed, ${failed} failed`);
  // A run in which no test was selected also fails.
  return failed > 0 || passed === 0 ? 1 : 0;
}
