/** Whether a command line of `ingest` is the agent's: it names promtail's configuration, or has flags of promtail's. */
import { existsSync } from "node:fs";
import { isAlloyConfig } from "../../../core/agent/config/alloy.ts";
import { readTextFile } from "../../wire/text-file.ts";

const FILE = /^--?config\.file(?:=(.*))?$/s;
const OWN_FLAG =
  /^(-help|--?(stdin|dry-run|inspect|once|check-syntax|version|(client|positions|server)\.[\w.-]+))(=|$)/;

export async function isForAgent(rawArgs: readonly string[]): Promise<boolean> {
  const args = rawArgs.includes("--") ? rawArgs.slice(0, rawArgs.indexOf("--")) : rawArgs;
  if (args.some((arg) => OWN_FLAG.test(arg))) return true;
  const at = args.findIndex((arg) => FILE.test(arg));
  if (at < 0) return false;
  const joined = FILE.exec(args[at]!)?.[1];
  const others = rawArgs.toSpliced(at, joined === undefined ? 2 : 1);
  // Without files or labels it can be meant for nobody else, whatever is wrong with it.
  if (others.every((arg) => /^--?(config|log)\./.test(arg))) return true;
  const text = await readTextFile(firstOf(joined ?? args[at + 1] ?? "")).catch(() => "");
  return isPromtailConfig(text) || isAlloyConfig(text);
}

/** Of files by commas, the first that is there. */
export function firstOf(list: string): string {
  const names = list.split(",").map((name) => name.trim());
  return names.find((name) => existsSync(name)) ?? names[0]!;
}

/** It says what to read, or whom to send it to. Told by its text, which may be YAML only once variables are put in. */
function isPromtailConfig(text: string): boolean {
  return /^[^#\n]*\bscrape_configs["']?\s*:|^(clients?|positions)\s*:/m.test(text);
}
