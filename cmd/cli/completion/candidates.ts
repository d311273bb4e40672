/** Finds what may follow a partly typed command line, from the command definitions. */
import type { CommandDescription } from "../help/command-descriptions.ts";

/** The commands whose first argument names labels. */
const LABEL_COMMANDS =
  /^(query|instant-query|tail|outliers|cost|labels|series|stats|volume|volume_range|detected-fields)$/;

/**
 * `typedWords` are the arguments up to the cursor. Returns a line for each candidate: the text that
 * completes the last word, a tab, and a description.
 */
export async function findCandidates(
  commands: readonly CommandDescription[],
  typedWords: readonly string[],
): Promise<string[]> {
  const words = joinSplitWords(typedWords);
  const earlier = words.slice(0, -1);
  const current = words.at(-1) ?? "";
  const byName = new Map(commands.map((command) => [command.name, command]));
  // `labels` has only the flags that all commands share, which may also precede a command.
  const sharedOptions = byName.get("labels")!.options;
  const index = earlier.findIndex(
    (word, position) =>
      (byName.has(word) || word === "help") &&
      !findOption(sharedOptions, earlier[position - 1])?.takesValue,
  );
  const [name = "", next] = index < 0 ? [] : earlier.slice(index);
  const command = byName.get(`${name} ${next}`) ?? byName.get(name);
  const options = command?.options ?? sharedOptions;
  // In a group of short flags, as in `-qo raw` or `-oraw`, the first that takes a value ends the group.
  const letters = options.map(({ short, takesValue }) => (takesValue ? short : "")).join("");
  const group = `^-\\w*?([${letters}])`;
  const [, flag = earlier.at(-1)?.replace(new RegExp(group), "-$1"), typed = current] =
    /^(-[^=]+)=(.*)$/s.exec(current.replace(new RegExp(`${group}(?=[^=])`), "-$1=")) ?? [];
  const offer = (candidates: readonly { name: string; summary?: string }[], prefix = "") =>
    candidates
      .filter(({ name }) => (prefix + name).startsWith(typed))
      .map(({ name, summary = "" }) => `${(prefix + name).slice(typed.length)}\t${summary}`);
  const offerWords = (names: readonly string[]) => offer(names.map((name) => ({ name })));

  const option = findOption(options, flag);
  if (option?.takesValue) return offerWords(option.choices);
  // The flags of serve may also have a single dash.
  if (current.startsWith("-"))
    return offer(options, name === "serve" && /^-[^-]/.test(current) ? "-" : "--");
  // A name with a space, such as "compact verify", is a subcommand.
  if (command === undefined)
    return offer([...commands.filter(({ name }) => !name.includes(" ")), { name: "help" }]);
  if (LABEL_COMMANDS.test(name)) {
    const { findLabelCandidates } = await import("./label-candidates.ts");
    return (await findLabelCandidates(words)).map((text) => `${text}\t`);
  }
  return next === undefined ? offerWords(command.subcommandNames) : [];
}

type Option = CommandDescription["options"][number];

function findOption(options: readonly Option[], flag = ""): Option | undefined {
  return options.find(({ name, short }) => [`--${name}`, `-${name}`, `-${short}`].includes(flag));
}

/** Bash splits words at `=` and `:`, and leaves their quotes in place. */
function joinSplitWords(words: readonly string[]): string[] {
  const isSeparator = (word = "") => /^[=:]+$/.test(word);
  const joined: string[] = [];
  for (const [index, word] of words.entries()) {
    const continues = isSeparator(word) || isSeparator(words[index - 1]);
    joined.push((continues ? (joined.pop() ?? "") : "") + word.replace(/^(['"])(.*?)\1?$/s, "$2"));
  }
  return joined;
}
