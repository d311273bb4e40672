import { escapeForTerminal } from "../platform/terminal-escape.ts";

/** Printed in spite of --quiet. The text may hold file names, which must not control the terminal. */
export function warn(text: string): void {
  console.error(`warning: ${escapeForTerminal(text)}`);
}
