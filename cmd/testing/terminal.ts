/** Runs a lokits command on a pseudo-terminal. */
import { program } from "./process.ts";

export interface TerminalOptions {
  readonly columns?: number;
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Interrupts the command as soon as it has shown this. */
  readonly until?: RegExp;
}

/** Returns all that the terminal shows. Colour and the pager are off unless `env` enables them. */
export async function onTerminal(
  args: readonly string[],
  { columns = 120, cwd = process.cwd(), env = { NO_COLOR: "1" }, until }: TerminalOptions = {},
): Promise<string> {
  const { NO_COLOR: _, FORCE_COLOR: __, ...inherited } = process.env;
  const decoder = new TextDecoder();
  const closed = Promise.withResolvers<void>();
  let shown = "";
  const child = Bun.spawn([...program(), ...args], {
    cwd,
    env: { ...inherited, TERM: "xterm", PAGER: "", ...env },
    terminal: {
      cols: columns,
      rows: 50,
      data(_, bytes) {
        shown += decoder.decode(bytes, { stream: true });
        if (until?.test(shown)) child.kill("SIGINT");
      },
      exit: () => closed.resolve(),
    },
  });
  await Promise.all([child.exited, closed.promise]);
  return shown.replaceAll("\r\n", "\n");
}
