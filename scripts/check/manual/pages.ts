/** The repository's Markdown files and their code blocks, for the tests of the manual. */
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";

export const ROOT = resolve(import.meta.dirname, "../../..");
/** Matches a fenced code block, and captures its indentation, info string and content. */
export const FENCE = /^( *)```(.*)\n([\s\S]*?)^ *```$/gm;

export interface CodeBlock {
  readonly page: string;
  /** What follows the opening fence, such as `sh` or `sh exit=1`. */
  readonly info: string;
  readonly text: string;
  /** The file name, if the block starts with a comment such as `# lokits.yaml`. */
  readonly file: string | undefined;
}

export function markdownFiles(directory: string, recursive = true): string[] {
  return readdirSync(join(ROOT, directory), { recursive, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join(directory, name));
}

export function readPage(page: string): string {
  return readFileSync(join(ROOT, page), "utf8");
}

export function codeBlocks(page: string): CodeBlock[] {
  return Array.from(readPage(page).matchAll(FENCE), ([, indent = "", info = "", content = ""]) => {
    const text = content.replaceAll(new RegExp(`^${indent}`, "gm"), "");
    return { page, info, text, file: /^# (\S+\.ya?ml)\n/.exec(text)?.[1] };
  });
}
