/** Pipes output that exceeds one screen through `$PAGER` or less, as git does. */
import type { ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { escapeForTerminal } from "../platform/terminal-escape.ts";
import { closedPipe, isStdoutTerminal } from "./output.ts";

/**
 * Returns the pager's command, or undefined if stdout is not interactive or no pager is available.
 */
export function findPager(): string | undefined {
  const { TERM, PAGER = "less" } = process.env;
  // A pseudo-terminal that reports no size is being recorded, and has no user to operate a pager.
  const isScreen = isStdoutTerminal() && process.stdout.rows > 1;
  if (!isScreen || TERM === "dumb" || PAGER === "" || PAGER === "cat") return undefined;
  return isOnPath(PAGER.split(" ")[0]!) ? PAGER : undefined;
}

function isOnPath(program: string): boolean {
  const folders = (process.env["PATH"] ?? "").split(delimiter);
  return program.includes("/")
    ? existsSync(program)
    : folders.some((folder) => existsSync(join(folder, program)));
}

/**
 * Buffers output until it fills the screen, then starts the pager. Shorter output goes directly to
 * the terminal.
 */
export class Pager {
  readonly #write: (text: string) => Promise<void>;
  readonly #command: string;
  readonly #rows = process.stdout.rows - 1;
  #buffered: string[] = [];
  #lines = 0;
  #child: ChildProcess | undefined;
  #bypassesPager = false;

  /** `write` writes directly to the terminal. */
  constructor(command: string, write: (text: string) => Promise<void>) {
    this.#command = command;
    this.#write = write;
  }

  async write(text: string): Promise<void> {
    if (this.#bypassesPager) return await this.#write(text);
    if (this.#child !== undefined) return await this.#writeToPager(text);
    this.#buffered.push(text);
    this.#lines += text.split("\n").length - 1;
    if (this.#lines >= this.#rows) await this.#start();
  }

  /** Flushes the buffer and bypasses the pager from now on, unless it has already started. */
  async release(): Promise<void> {
    if (this.#child !== undefined || this.#bypassesPager) return;
    this.#bypassesPager = true;
    await this.#write(this.#buffered.splice(0).join(""));
  }

  /** Waits until the pager exits. */
  async close(): Promise<void> {
    const child = this.#child;
    if (child === undefined) return await this.release();
    child.off("close", exitWithPager);
    child.stdin!.end();
    if (child.exitCode === null) await new Promise((resolve) => child.once("close", resolve));
  }

  async #start(): Promise<void> {
    // Imported here, since most commands never page and the module slows down their start.
    const { spawn } = await import("node:child_process");
    // These are git's defaults: quit if the text fits, keep colours, and do not clear the screen.
    const env = { LESS: "FRX", LV: "-c", ...process.env };
    const child = spawn(this.#command, { shell: true, stdio: ["pipe", "inherit", "inherit"], env });
    // Writes fail once the user has quit the pager. The "close" listener handles that case.
    child.stdin.on("error", () => {});
    // Ignore Ctrl-C while the pager runs, because less uses it to cancel a search.
    process.on("SIGINT", () => {});
    child.once("close", exitWithPager);
    this.#child = child;
    await this.#writeToPager(this.#buffered.splice(0).join(""));
  }

  async #writeToPager(text: string): Promise<void> {
    const { stdin } = this.#child!;
    if (!stdin!.write(escapeForTerminal(text)))
      await new Promise((resolve) => stdin!.once("drain", resolve));
  }
}

/** The user quit the pager, so no more output is needed. */
function exitWithPager(): void {
  process.exit(closedPipe.exitCode);
}
