/** Replaces secret flag values and URL passwords, so that the command line can be displayed. */
import { FLAGS } from "./keys.ts";
import { maskSecret, maskUrls } from "./mask.ts";

export function maskCommandLine(args: readonly string[]): string[] {
  const masked: string[] = [];
  let followsSecretFlag = false;
  for (const arg of args) {
    // Match one or two dashes, the name, and an optional `=value`.
    const [, dashes, name, value] = /^(--?)([^-=][^=]*)(?:=([\s\S]*))?$/.exec(arg) ?? [];
    if (followsSecretFlag || name === undefined) {
      masked.push(followsSecretFlag ? maskSecret(arg) : maskUrls(arg));
      followsSecretFlag = false;
      continue;
    }
    const isSecretFlag = FLAGS.get(name)?.type === "secret";
    followsSecretFlag = isSecretFlag && value === undefined;
    if (value === undefined) masked.push(arg);
    else masked.push(`${dashes}${name}=${isSecretFlag ? maskSecret(value) : maskUrls(value)}`);
  }
  return masked;
}
