/**
 * Implements `lokits help COMMAND`, which prints the help of one command, and `--help-long`, which
 * prints the help of all commands.
 */
import { COMMANDS, SUBCOMMAND_NAMES } from "../commands.ts";

/**
 * Prints help by running the CLI again, through the given callback, with `--help` appended. Returns
 * the exit code.
 */
export async function help(
  helpArgs: readonly string[],
  runCli: (args: string[]) => Promise<number>,
): Promise<number> {
  if (helpArgs[0] !== "--long") return await runCli([...helpArgs, "--help"]);
  let code = await runCli(["--help"]);
  for (const name of Object.keys(COMMANDS)) {
    // Only the subcommands of `compact` get their own help here.
    const subcommands = name === "compact" ? (SUBCOMMAND_NAMES[name] ?? []) : [];
    for (const commandPath of [[name], ...subcommands.map((action) => [name, action])])
      code = Math.max(code, await runCli([...commandPath, "--help"]));
  }
  return code;
}
