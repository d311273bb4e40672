/**
 * `lokits hash-password`: prints a password hash for the `auth.users` setting. The password is read
 * from a prompt or stdin, never from an argument, which other users could see.
 */
import { type ArgsDef, defineCommand } from "citty";
import type { HashOptions } from "../../../core/ports/authentication.ts";
import { INTERRUPTED } from "../../platform/stop-signals.ts";
import { hashPassword } from "../../server/auth/passwords.ts";
import { parseFlags, UsageError } from "../../terminal/flags.ts";
import { writeStdout } from "../../terminal/output.ts";
import { promptPassword } from "./secret-prompt.ts";

const ALGORITHMS = ["argon2id", "bcrypt"] as const;

const args: ArgsDef = {
  algorithm: {
    type: "enum",
    options: [...ALGORITHMS],
    description: "Hash algorithm",
    default: "argon2id",
  },
  cost: {
    type: "string",
    valueHint: "COUNT",
    description: "Work factor: argon2id iterations (default 2) or bcrypt cost (default 12)",
  },
};

export const command = defineCommand({
  meta: {
    name: "hash-password",
    description: `Hash a password for auth.users

Prompts for the password on a terminal; otherwise reads it from standard input. The server caches
a verified password for five minutes.

Examples:
  lokits hash-password
  lokits hash-password --algorithm bcrypt < password.txt > /etc/lokits/grafana.hash

Configuration:
  auth:
    users:
      - name: grafana
        password_hash_file: /etc/lokits/grafana.hash
        read: ['*']`,
  },
  args,
  run: ({ rawArgs }) => run(rawArgs),
});

async function run(rawArgs: readonly string[]): Promise<number> {
  const flags = parseFlags(rawArgs, args);
  if (flags.positionals.length > 0) {
    throw new UsageError(
      "a password on the command line is visible to other users; enter it at the prompt or on standard input",
    );
  }
  // The 1 is the minimum that the parser accepts. hashOptions applies the default and the
  // algorithm's range.
  const options = hashOptions(flags.text("algorithm")!, flags.integer("cost", 1));
  const password = process.stdin.isTTY ? await promptPassword() : await readStdin();
  if (password === undefined) return INTERRUPTED;
  checkPassword(password, options);
  await writeStdout(`${await hashPassword(password, options)}\n`);
  return 0;
}

/**
 * The allowed cost range of each algorithm, inclusive. Lower costs are insecure, and higher ones
 * make authentication too slow.
 */
const COST_RANGES = {
  argon2id: { min: 2, max: 20, defaultCost: 2 },
  bcrypt: { min: 10, max: 16, defaultCost: 12 },
};

function hashOptions(algorithm: string, cost: number | undefined): HashOptions {
  const name = ALGORITHMS.find((candidate) => candidate === algorithm)!;
  const { min, max, defaultCost } = COST_RANGES[name];
  if (cost !== undefined && (cost < min || cost > max)) {
    throw new UsageError(`--cost is ${cost}, want ${min} to ${max} with ${name}`);
  }
  return { algorithm: name, cost: cost ?? defaultCost };
}

/** Larger input is almost certainly the wrong file. */
const MAX_STDIN_BYTES = 4_096;

async function readStdin(): Promise<string> {
  const buffers: Buffer[] = [];
  let size = 0;
  for await (const buffer of process.stdin) {
    buffers.push(buffer as Buffer);
    size += (buffer as Buffer).length;
    if (size > MAX_STDIN_BYTES) throw new Error(`the input exceeds ${MAX_STDIN_BYTES} bytes`);
  }
  // Strip the newline that echo appends.
  return decodeUtf8(Buffer.concat(buffers)).replace(/\r?\n$/, "");
}

function decodeUtf8(bytes: Uint8Array): string {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new Error("the password is not valid UTF-8");
  }
}

/** bcrypt ignores bytes beyond this length. */
const MAX_BCRYPT_BYTES = 72;

function checkPassword(password: string, { algorithm }: HashOptions): void {
  if (password === "") throw new Error("the password is empty");
  if (/[\r\n\0]/.test(password)) throw new Error("the password has more than one line");
  const size = new TextEncoder().encode(password).length;
  if (algorithm === "bcrypt" && size > MAX_BCRYPT_BYTES) {
    throw new Error(
      `the password has ${size} bytes, but bcrypt accepts at most ${MAX_BCRYPT_BYTES}; use argon2id`,
    );
  }
}
