/** Masks secrets in the command line, as in `/config`. */
import { FLAGS, isScalar } from "./keys.ts";
import { maskSecret, maskUrls } from "./mask.ts";

export function maskCommandLine(args: readonly string[]): string[] {
  const masked: string[] = [];
  /** Whether the current argument is the value of a preceding secret flag. */
  let isSecret = false;
  for (const arg of args) {
    const [, dashes, name, value] = /^(--?)([^-=][^=]*)(?:=([\s\S]*))?$/.exec(arg) ?? [];
    if (isSecret || name === undefined) {
      masked.push(isSecret ? maskSecret(arg) : maskUrls(arg));
      isSecret = false;
      continue;
    }
    const type = FLAGS.get(name)?.type;
    const isSecretFlag = type !== undefined && isScalar(type) && type === "secret";
    isSecret = isSecretFlag && value === undefined;
    if (value === undefined) masked.push(arg);
    else masked.push(`${dashes}${name}=${isSecretFlag ? maskSecret(value) : maskUrls(value)}`);
  }
  return masked;
}
