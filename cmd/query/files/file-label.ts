/** Validates the labels that a user attaches to files. */
import type { Label } from "../../../core/model/labels.ts";
import { UsageError } from "../../terminal/flags.ts";

/** Throws UsageError if the name is invalid. */
export function createFileLabel(name: string, value: string): Label {
  if (!/^[a-zA-Z_][a-zA-Z0-9_]*$/.test(name))
    throw new UsageError(
      `--label: invalid name "${name}"; use letters, digits and underscores, and do not start with a digit`,
    );
  return [name, value];
}
