/**
 * Supplies the descriptions of the commands. The executable and npm's bundles for Bun replace this
 * module with its result, so that help loads no command.
 */
import { describeCommands } from "../commands.ts";
import type { CommandDescription } from "./command-descriptions.ts";

/** With a name, the other commands may be left out. */
export function loadCommandCatalog(name?: string): Promise<CommandDescription[]> {
  return describeCommands(name);
}
