/** Warns about variables in a file that is loaded without `-config.expand-env`. */

const VARIABLE = /\$\{[A-Za-z_]\w*/;

/** The hint that Loki appends to every parse error. */
export const EXPAND_HINT =
  ". Use `-config.expand-env=true` flag if you want to expand environment variables in your config file";

/** Warns about the first variable outside a comment line. */
export function unexpandedWarnings(name: string, text: string): string[] {
  const lines = text.split("\n");
  const at = lines.findIndex((line) => VARIABLE.test(line) && !/^\s*#/.test(line));
  if (at < 0) return [];
  const [variable] = VARIABLE.exec(lines[at]!)!;
  return [
    `${name}:${at + 1}: ${variable}} and other variables are taken as they are written${EXPAND_HINT}`,
  ];
}
