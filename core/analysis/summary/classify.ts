/**
 * Classifies the role of a line in a failure. The rules follow conventions that many tools share.
 */
import { declaredLevel, messageLevel } from "../logfile/message-level.ts";
import { parseStructured } from "../logfile/structured-line.ts";

export type Role =
  /** Gives the reason: a compiler diagnostic, a failed assertion, a crash. */
  | "cause"
  /** Names a test that failed; the reason is elsewhere. */
  | "failure"
  /** An exception or `error:`. Passing tests print these too. */
  | "exception"
  /** Logged at level error or worse. */
  | "error"
  /** Only its wording suggests an error. */
  | "suspect"
  /** A tool's final report that it failed. */
  | "verdict"
  /** The CI system's report that the job failed. */
  | "exit"
  | "warning"
  /** A test that passed, whatever its name says. */
  | "passed"
  | "other";

export interface Classified {
  readonly role: Role;
  /** The message. For a structured line it includes the error fields and stack trace. */
  readonly text: string;
}

const anyOf = (...patterns: RegExp[]) => new RegExp(patterns.map(({ source }) => source).join("|"));

const PASSED = anyOf(
  /^\s*(?:ok\s|[✓✔√]|--- (?:PASS|SKIP)|PASS\b|\(pass\)|\[ +OK \])/,
  /^test result: ok/,
);
const STACK_FRAME =
  /^\s+(?:at |from \S+:\d|File "|\d+: |#\d* |\.\.\. \d+ (?:more|common))|^\t\S|^\s+\S.*:\d+:\d+\)$/;

/** The first rule that matches decides. */
const RULES: readonly (readonly [Role, RegExp])[] = [
  [
    "passed",
    anyOf(
      / (?:PASSED|SKIPPED|XFAIL)\b/,
      /\.\.\. ?(?:ok|ignored|Passed)\b/,
      /^\s*not ok .*# (?:TODO|SKIP)/,
    ),
  ],
  // Announcements, echoed commands and quoted source code.
  [
    "other",
    anyOf(
      /^\s*(?:# Subtest|=== (?:RUN|CONT|PAUSE|NAME)|\[ RUN|▶|Compiling |Download(?:ing|ed) )/,
      /^(?:##\[(?:group|command|debug)\]|[$+>] )/,
      /^[\s>]*\d* +\|/,
      /^\s*at /,
      /^\[\w+\]\s*$/,
    ),
  ],
  [
    "exit",
    anyOf(
      /^##\[error\].*(?:exit(?:ed with)? code|canceled)/,
      /^ERROR: (?:Job failed|script returned exit code)/,
      /^Finished: (?:FAILURE|ABORTED)/,
      /^Exited with code/,
    ),
  ],
  [
    "verdict",
    anyOf(
      /\bBUILD FAIL/,
      /^(?:#\d+ )?ERROR: (?:failed to (?:solve|build)|process .* did not complete)/,
      /^g?make(?:\[\d+\])?: \*\*\* \[/,
      /^FAIL(?:$|\t)/,
      /^FAILED \(/,
      /^test result: FAILED/,
      /^error: (?:could not compile|test failed|aborting due)/,
      /^npm (?:ERR!|error) (?:code ELIFECYCLE|Lifecycle script|Test failed)/,
      /^(?:[\s=]*|Tests?:? +|\d+ \w+, )[1-9]\d* (?:fail(?:ed|ing|ures?)?|errors?)\b/,
      /^[#ℹ] fail [1-9]/,
    ),
  ],
  [
    "warning",
    anyOf(
      /^\S+ (?:warning|note)\b/,
      /^(?:\S+ |\s+\S+:\d+: |\(node:\d+\) \S+ )?\w+Warning: /,
      /^\s+\d+:\d+\s+warning /,
    ),
  ],
  [
    "cause",
    anyOf(
      /^(?:##\[error\]|\[ERROR\] |e: )?\S+\.[a-zA-Z]\w*(?::\d+:\d+:? |:\[\d+,\d+\] |(?::\d+|\(\d+(?:,\d+)?\)): (?:fatal |syntax )?(?:[Ee]rror|Failure))/,
      /^error\[\w+\]/,
      /^\s+\d+:\d+\s+error /,
      /^E {2,}\S/,
      /^\s*--- FAIL/,
      /^\s*● .* › /,
      /^panic: |^fatal error: | panicked at /,
      /^Exception in thread |^Unhandled exception|Segmentation fault|undefined reference to/,
      /^\s*(?:[\w.]+\.)?Assertion\w*(?:Error|Exception)\b|[Aa]ssertion .{0,200}failed|^\s*(?:[Ee]rror: )?expect\(received\)|^\s*Failure\/Error:/,
      /^\[ERROR\] Failed to execute goal/,
      /^\* What went wrong/,
      /^│ Error: /,
    ),
  ],
  [
    "failure",
    anyOf(
      /^\s*(?:not ok\b|[✗✖✕×✘] |● (?!Console)|\(fail\)|FAIL(?:ED)?\b|\[ +FAILED +\]|#\s+Failed test|Failure:)/,
      /^\s+\d+\) \S/,
      /(?:\.\.\. ?|::\S+ )(?:FAIL|ERROR)| FAILED$|<<< (?:FAILURE|ERROR)|\*\*\*Failed/,
      /^ERROR: \w+ \([\w.]+\)$/,
    ),
  ],
  [
    "exception",
    anyOf(
      /^\s*(?:# |Uncaught |Caused by: )?[\w.$:]*(?:Error|Exception)(?: \[\w+\])?(?::|$)/,
      /^\s*(?:error|fatal|E): /,
      /^##\[error\]|^npm (?:ERR!|error) /,
      /\([\w:]+Error\)$/,
      /: (?:command )?not found$/,
    ),
  ],
];

const SUSPECT =
  /\b(?:failed|failure|cannot|could not|unable to|denied|refused|timed out|killed|no such file|out of memory)\b/i;
const NONE_FAILED =
  /\b(?:0|no) (?:\w+ )?(?:fail|error|warning)|(?:failed|failures?|errors?)[:=] *(?:0|null|nil|<nil>|false)\b/i;
/** Every rule and every level above info needs one of these, so most lines need no more than this test. */
const NOTABLE =
  /err|eror|alert|fail|fata|ftl|warn|wrn|crit|severe|emerg|panic|except|expect|not |unable|denied|refused|timed out|killed|no such|memory|fault|undefined|wrong|exited|aborted|[✗✖✕×✘●]|\.[a-z]\w*:\d+:\d|^E |^\s+\d+\) |^[EWF<][\d!]|^\d\d-|"level": ?\d|"PRIORITY"|"\$date"/i;
const ERROR_FIELD =
  /^(?:err|error|exception|exc_info|stack|stacktrace|stack_trace|reason)(?:\.(?:message|stack|stack_trace))?$/i;
const LEVEL_ROLES: Readonly<Record<string, Role>> = {
  warn: "warning",
  error: "error",
  critical: "error",
  fatal: "error",
};
/** Rules see only this many characters, which bounds their running time. */
const RULE_INPUT_LENGTH_MAX = 400;

export function isStackFrame(text: string): boolean {
  return STACK_FRAME.test(text);
}

/** `storedLevel` is the level from the line's labels, or "". */
export function classify(message: string, storedLevel: string): Classified {
  if (PASSED.test(message)) return { role: "passed", text: message };
  if (LEVEL_ROLES[storedLevel] === undefined && !NOTABLE.test(message))
    return { role: "other", text: message };
  const declared = declaredLevel(message);
  const role = declared === "" ? undefined : (LEVEL_ROLES[declared] ?? "other");
  if (role === "other") return { role, text: message };
  const text = readableText(message);
  const head = text.slice(0, RULE_INPUT_LENGTH_MAX);
  if (role !== undefined && !head.startsWith("panic: ")) return { role, text };
  const rule = RULES.find(([, pattern]) => pattern.test(head));
  return { role: rule?.[0] ?? roleByWords(head, storedLevel), text };
}

function roleByWords(text: string, storedLevel: string): Role {
  const level = messageLevel(text);
  const role = LEVEL_ROLES[level || storedLevel];
  const isTag =
    level === "" ||
    /\b(?:ERR|EROR|FATA|FTL|CRIT|SEVERE|EMERG|PANIC|WA?RN)|(?:rror|atal|crit|emerg|arn|arning)[\]:>]/.test(
      text,
    );
  if (role !== undefined && isTag) return role;
  // Indented prose is a test's title, or code.
  if (/^\s/.test(text) || NONE_FAILED.test(text)) return "other";
  if (role === "warning") return role;
  return role === "error" || (level === "" && SUSPECT.test(text)) ? "suspect" : "other";
}

/** The message and error fields of a structured line; any other line as it is. */
export function readableText(message: string): string {
  const parsed = parseStructured(message);
  if (parsed === undefined || parsed.message === "") return message;
  const errors = parsed.fields.filter(
    ([name, value]) => ERROR_FIELD.test(name) && value !== "" && value !== "null",
  );
  return errors.reduce(
    (text, [, value]) => `${text}${value.includes("\n") ? "\n" : ": "}${value}`,
    parsed.message.trimEnd(),
  );
}
