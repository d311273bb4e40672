/** Asks for a secret at the terminal without showing it. */

/** A minimal line editor for raw-mode key presses. */
export class HiddenLineEditor {
  #text = "";

  /** Returns the text on Enter, "interrupted" on Ctrl-C or Ctrl-D, and otherwise undefined. */
  handleKeys(keys: string): { readonly text: string } | "interrupted" | undefined {
    for (const key of keys) {
      if (key === "\r" || key === "\n") return { text: this.#text };
      if (key === CTRL_C || key === CTRL_D) return "interrupted";
      if (key === DELETE || key === BACKSPACE) this.#text = [...this.#text].slice(0, -1).join("");
      else if (key === CTRL_U) this.#text = "";
      else if (key >= " ") this.#text += key;
    }
    return undefined;
  }
}

const CTRL_C = "\x03";
const CTRL_D = "\x04";
const BACKSPACE = "\b";
const CTRL_U = "\x15";
const DELETE = "\x7f";

/** Returns undefined if the user cancels. The prompt goes to stderr to keep stdout clean. */
export async function promptSecret(prompt: string): Promise<string | undefined> {
  const { stdin, stderr } = process;
  const line = new HiddenLineEditor();
  const decoder = new TextDecoder();
  // Disable echo before prompting, so that no input is shown.
  stdin.setRawMode(true);
  stderr.write(prompt);
  let onData = (_bytes: Buffer) => {};
  try {
    return await new Promise<string | undefined>((resolve) => {
      onData = (bytes) => {
        const typed = line.handleKeys(decoder.decode(bytes, { stream: true }));
        if (typed !== undefined) resolve(typed === "interrupted" ? undefined : typed.text);
      };
      stdin.on("data", onData);
      stdin.once("end", () => resolve(undefined));
      stdin.resume();
    });
  } finally {
    stdin.off("data", onData);
    stdin.pause();
    stdin.setRawMode(false);
    stderr.write("\n");
  }
}
