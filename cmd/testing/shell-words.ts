/** Splits a shell command into bare words and single-quoted strings. */
export function splitShellWords(command: string): string[] {
  return Array.from(command.matchAll(/'([^']*)'|(\S+)/g), ([, quoted, word]) => quoted ?? word!);
}
