/** Asks for a password at the terminal without showing it. */
import { createInterface } from "node:readline";

/** Asks twice. Returns undefined if the user cancels. The prompts stay out of standard output. */
export async function promptPassword(
  input: NodeJS.ReadableStream = process.stdin,
  prompts: NodeJS.WritableStream = process.stderr,
): Promise<string | undefined> {
  // Without an output, the editor echoes nothing. Ctrl-C and Ctrl-D close it.
  const editor = createInterface({ input, terminal: true, historySize: 0 });
  // Ctrl-Z is ignored, because the editor would stay paused when the process continues.
  editor.on("SIGTSTP", () => {});
  const lines = editor[Symbol.asyncIterator]();
  const ask = async (prompt: string): Promise<string | undefined> => {
    prompts.write(prompt);
    const { value } = await lines.next();
    prompts.write("\n");
    return value;
  };
  try {
    const first = await ask("password: ");
    const second = first === undefined ? undefined : await ask("again: ");
    if (second !== undefined && second !== first) throw new Error("the passwords do not match");
    return second;
  } finally {
    editor.close();
  }
}
