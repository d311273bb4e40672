/**
 * Assigns each log line a role, such as compiler diagnostic, failed test or CI exit status, so that
 * `lokits summary` can find the cause of a failure.
 *
 * A line that declares its log level gets its role from that level. Other lines are checked for
 * success messages, then against `RULES` (regular expressions for the output of common tools), and
 * finally for words that suggest an error.
 */
import { declaredLevel, statedLevel } from "../../lib/log-format/message-level.ts";
import { readableText } from "../logfile/line-layout.ts";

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
  /** The CI system's report that the job passed. */
  | "job-passed"
  /** The end of a job in a CI system that reports only failures. */
  | "job-ended"
  /** A tool's final report that it succeeded. */
  | "success"
  | "warning"
  /** A test that passed, even if its name contains a word like "error". */
  | "passed"
  | "other";

export interface Classified {
  readonly role: Role;
  /** The message. For a structured line it includes the error fields and stack trace. */
  readonly text: string;
  /** Set if the message has no word that could name a level above info. */
  readonly lacksLevelWord?: boolean;
}

const anyOf = (...patterns: RegExp[]) => new RegExp(patterns.map(({ source }) => source).join("|"));

/**
 * Rules for lines that report success or completion, even if they contain a word like "error". All
 * are anchored, so they are cheap to test on every line.
 */
const SUCCESS_RULES: readonly (readonly [Role, RegExp])[] = [
  [
    "job-passed",
    /^(?:Job succeeded|(?:[\d:]{8} )?Finished: SUCCESS|Done\. Your build exited with 0\.)$/,
  ],
  [
    "job-ended",
    /^(?:Cleaning up orphan processes|##\[section\]Finishing: Finalize Job|CircleCI received exit code 0)$/,
  ],
  [
    "success",
    anyOf(
      /^(?:\[INFO\] )?BUILD SUCCESS/,
      /^(?:test result: ok|\[success\] Total time|Build succeeded\.|100% tests passed|Result: PASS)/,
      /^(?:=+ )?\d+ passed(?!.*\d (?:failed|error)).* in [\d.]+ ?s/,
      /^(?:OK \(\d+ tests?|\d+ (?:examples|tests), 0 failures$|[#ℹ] fail 0$)/,
      /^Test Suites: (?:\d+ skipped, )?\d+ passed/,
    ),
  ],
  ["passed", /^\s*(?:ok\s|[✓✔√]|--- (?:PASS|SKIP)|PASS\b|\(pass\)|\[ +OK \])/],
];
const ANY_SUCCESS_RULE = anyOf(...SUCCESS_RULES.map(([, pattern]) => pattern));
/** What build tools and task runners put before the output of the programs that they run. */
const TOOL_PREFIX =
  /^\s*(?:(?:##\[error\]|\[(?!warn|debug)[\w:.+ -]{1,30}\]:? |[\w@.-]+\/[\w./-]+ [a-z][\w:-]*: |[\w@/-]+:[a-z][\w:-]*: |npm (?:ERR!|error) |❌|\d+>|(?:[\d/-]{10} )?\d\d:\d\d:\d\d )\s*){0,2}/i;
/** Advice and bookkeeping that tools print after any failure. */
const BOILERPLATE = anyOf(
  // Lines with almost no text, such as separators.
  /^(?:\[\w+\])?[^\w\u00c0-\u1fff\u3040-\ud7ff]*\w{0,2}$/,
  /^(?:##\[(?:group|endgroup|debug|section)\]|\[Pipeline\] |shell: |env:$|\^\^\^ \+\+\+)/,
  /^npm (?:ERR!|error)(?:$| {2,}| (?:code|errno|Exit status|Failed at|This is |A complete log|Make sure|If you do|not with npm|Tell the|You can get|Or if that|There is likely|Please include|argv|node v|npm |Linux|Darwin|path|workspace|location|command|\S+@\S+ \S+: `))/,
  /^(?:info Visit https|error Command failed with exit|Node\.js v\d|\(See full trace|Tasks: TOP)/,
  /^\[ERROR\] (?:To see the full|Re-run Maven|For more information|(?:-> )?\[Help \d|After correcting| +mvn |Please refer to)/,
  /^\[\w+\] (?:Total time|Finished at|Final Memory|.* \.+ ?(?:SUCCESS|SKIPPED))/,
  /^(?:[*>] )?(?:Try:|Run with --|Get more help at|Deprecated Gradle|For more on this|Configuration cache entry|(?:You can u|U)se '--warning-mode|\d+ actionable task)/,
  /^g?make(?:\[\d+\])?: (?:Leaving|Entering|\*\*\* Waiting)|^\S+ recipe for target/,
  /^\s*(?:note: (?:This error originates|This is an issue with|run with `RUST_BACK)|hint: See above|\[end of output\]|\[notice\])/,
  /^ERROR: (?:Ignored the following|usage: )/,
  // The position and category in an error record of PowerShell.
  /^At \S.* char:\d+$|^\s+\+ (?:CategoryInfo|FullyQualifiedErrorId) /,
  // Stack frames.
  /^\s+(?:File ".*", line \d|❯ .*:\d+:\d+$)|^Traceback \(most recent/,
  /^(?:\[\w+\])?\s+(?:at \S.*[\d)]$|from \S+:\d)|^\S+:\d+:in [`'][^']*'$/,
  /^[\s│]*at \S.*:\d+\)?$/,
  // The output of `time`, and shell commands traced by `set -x`.
  /^(?:real|user|sys)\s+\d+m|^\++ (?:exit|set|echo|return|\[\[?|'\[') /,
  // A table row with four numeric columns, as in a coverage report.
  /^[^|]*(?:\| +[\d.]+ ){4}\|/,
);
const STACK_FRAME =
  /^\s+(?:at |from \S+:\d|File "|\d+: |#\d* |\.\.\. \d+ (?:more|common))|^\s*│ +at |^\t\S|^\s+\S.*:\d+:\d+\)$/;

/** GitHub's runner fails a step with these, and gives no exit code. */
const RUNNER_FAILURE =
  /^##\[error\](?:An error occurred trying to start process|Unable to process file command|Can't find 'action\.yml'|The template is not valid|\w+: command not found)/;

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
      /^SKIP /,
      /^(?:##\[(?:group(?!.* \(failed\)$)|command|debug)\]|\$ |\++ |> (?!Task .* FAILED))/,
      /^[\s>]*\d* +\|/,
      /^\s*at /,
      /^\[\w+\]\s*$/,
    ),
  ],
  [
    "exit",
    anyOf(
      RUNNER_FAILURE,
      /^##\[error\](?:Process completed with exit code|.* exited with code|\S+ failed with (?:exit|return) code)/,
      /^##\[error\]The (?:[Oo]peration (?:was|will be) cancel|runner has received|action .*timed out|job .*(?:exceeded|ran longer))/,
      // GitHub masks a short secret even in its own words.
      /^##\[error\](?=.*\*\*\*)(?:Process completed .{1,24}|.{1,30} exit code \d+\.)$/,
      /^Error: Process completed with exit code/,
      /^ERROR: (?:Job failed|script returned exit code)/,
      /^(?:[\d:]{8} )?Finished: (?:FAILURE|ABORTED|UNSTABLE)|^Build step .* marked build as failure/,
      /^Exited with code (?!0)|^CircleCI received exit code [1-9]|^Too long with no output/,
      /^(?:🚨 )?Error: The command (?:exited with status -?[1-9]|was interrupted)/,
      /The command ".*" (?:exited with [1-9]\d*|failed and exited with \d+ during .*)\.$/,
      /Done\. Your build exited with [1-9]|^Your build has been stopped/,
      /^No output has been received in the last|^The job exceeded the maximum/,
    ),
  ],
  [
    "verdict",
    anyOf(
      /\bBUILD FAIL|^\[INFO\] .*\.\. ?FAILURE \[/,
      /^(?:#\d+ )?ERROR: (?:failed to (?:solve|build)|process .* did not complete)/,
      /^g?make(?:\[\d+\])?: \*\*\* \[/,
      /^FAIL(?:$|\t)/,
      /^FAILED \(/,
      /^test result: FAILED/,
      /^error: (?:could not compile|test failed|aborting due)/,
      /^npm (?:ERR!|error) (?:code ELIFECYCLE|Lifecycle script|Test failed)/,
      /^(?:[\s=]*|Tests?:? +|\d+ \w+, )[1-9]\d* (?:fail(?:ed|ing|ures?)?|errors?)\b/,
      /^[#ℹ] fail [1-9]/,
      /^(?:rake aborted!|RPM build errors:|error: Bad exit status from|ninja: build stopped|FAILURE: Build|Build FAILED|FAILURES!|ERRORS!|Result: FAIL|Failed! +- Failed|Execution halted)/,
      /^(?:\[info\] )?\*\*+ .*FAILED \*\*|^\[error\] (?:Total time|.*(?:TestsFailedException|Compilation failed))/,
      /^-- Configuring incomplete|^error Command failed with exit|^\s*ELIFECYCLE|^ERROR: InvocationError/,
      /^(?:\d+ \w+, ){1,3}[1-9]\d* (?:failures?|errors?)\b|^Test Suites: \d+ failed|^Found [1-9]\d* errors?\b/,
      /^✖ \d+ problems? \([1-9]|^\s*error: (?:subprocess-exited-with-error|metadata-generation-failed)|^\s*× .* did not run successfully/,
    ),
  ],
  [
    "warning",
    anyOf(
      /^\s*\S+ (?:[Ww]arning|WARNING|note)\b/,
      /^✖ \d+ problems? \(0 errors/,
      /^(?:\S+ |\s+\S+:\d+: |\(node:\d+\) \S+ )?\w+Warning: /,
      /^\s+\d+:\d+\s+warning /,
    ),
  ],
  [
    "cause",
    anyOf(
      // Diagnostics that start with a source location, such as `a.go:3:7: …` or `a.ts(3,7): error`.
      /^(?:##\[error\]|\[ERROR\] |e: )?\S+\.[a-zA-Z]\w*(?::\d+:\d+:? (?! |in |\+0x)|:\d+:? [A-Z]+\d{3}|:\[\d+,\d+\] |(?::\d+|\(\d+(?:,\d+)?\)): (?:fatal |syntax )?(?:[Ee]rror|Failure\b))/,
      /^error\[\w+\]|^Diff in .*\d:$|^>> Issue: \[/,
      /^\s*\d+:\d+\s+(?:error|✖) /,
      /^\S+\.[a-z]+:[\d:(),-]+: error\b|^Warning, treated as error|^Can't locate \S+ in @INC/,
      /^E {2,}\S/,
      /^\s*--- FAIL/,
      /^\s*● .* › /,
      /^panic: |^fatal error: | panicked at /,
      /^Exception in thread |^Unhandled exception|Segmentation fault|undefined reference to/,
      /^\s*(?:[\w.]+\.)?Assertion\w*(?:Error|Exception)\b|[Aa]ssertion .{0,200}failed|^\s*(?:[Ee]rror: )?expect\(received\)|^\s*Failure\/Error:/,
      /^\[ERROR\] (?:Failed to execute goal|\S.* -> \[Help 1\]$)/,
      /^(?:\S*\/)?ld(?:\.\w+)?: (?:error: |cannot find |(?:library|framework) .*not found)/,
      /^dpkg: error processing |^Error occurred prerendering page /,
      /^\* What went wrong/,
      /^│ Error: /,
      /^\s*error [-•] .*\.dart:\d+:\d+ /,
      /^go: (?!warning|downloading).*(?:no such|cannot|not found|does not|missing|invalid)/,
      /^(?:CMake Error|configure: error|ERROR in \S|Fatal Python error|(?:PHP )?(?:Fatal|Parse) error:|! (?:\w+ ){1,2}Error|! Undefined control|\*\* \([\w.]+\) |Undefined symbols for)/,
      /^\[error\] \S+\.\w+:\d+: |^ERROR: \S+\.\w+(?::\d+:\d+|\[\d+, \d+\])|\berror [A-Z]{2,4}\d{4}:/,
      /^Failed asserting that|ERROR: \w+Sanitizer|^WARNING: DATA RACE|\(core dumped\)/,
    ),
  ],
  [
    "failure",
    anyOf(
      /^\s*(?:not ok\b|[✗✖✕×✘] |● (?!Console| )|\(fail\)|FAIL(?:ED)?\b|\[ +FAILED +\]|#\s+Failed test(?: '| at |$)|Failure:)/,
      /^\s+\d+\) \S|^\d+\) \S+::/,
      /\*\*\* FAILED \*\*\*|^_{3,} (?:ERROR|[Tt]est).* _{3,}$|^---- .+ stdout ----|^rspec \S+ # /,
      /^\s+Failed \S+ \[.*s\]$|^Test Case '.+' failed|^(?:Fail(?:ed|ing) tests|Tests in error):|\.{4}Failed$/,
      /(?:\.\.\. ?|::\S+ )(?:FAIL|ERROR)| FAILED$|<<< (?:FAILURE|ERROR)|\*\*\*Failed/,
      /^(?:──|--) (?:\d+\. )?(?:Failure|Error)|^(?:Failure|Error) (?:→|->) |^• (?:Failure|\[FAILED\])|^\s*\[(?:FAIL|Fail)\] |^\[ +ERROR +\] .* @ \d/,
      /^\s+\[-\] .* [\d.]+m?s\b|^\S+ \| (?:FAILED|UNREACHABLE)! => /,
      /^ERROR: \w+ \([\w.]+\)$/,
      /^\d\d:\d\d \+\d+.* \[E\]$|^##\[group\].* \(failed\)$/,
      /\. Dubious, test returned |\*\*\* FAILED test case |\S\s+(?:FAIL|\[FAIL\])$/,
    ),
  ],
  [
    "exception",
    anyOf(
      /^\s*(?:[│┃■] +)?(?:# |Uncaught |Caused by: )?[\w.$:]*(?:Error|Exception)(?: \[\w+\])?(?: ?:|$)/,
      /^[\w./+-]+: (?:fatal )?error: |is not recognized as /,
      /^\s*(?:error|fatal|E): |^error during build:|^ Error {2}\S|^Error! /,
      /^##\[error\]|^npm (?:ERR!|error) /,
      /\([\w:]+Error\)$|^Error in .* :|\bKilled(?:$| {2})|No space left on device/,
      /: (?:command )?not found$/,
      /^\S+: line \d+: .*(?:No such file or directory|Permission denied|syntax error)/,
      /^\s*(?:Fatal error|Error \(\d+\)|Module not found|\w+ Exception): |^curl: \(\d+\) .*(?:[Ff]ail|error|not )/,
      /^(?:docker: )?Error (?:response from daemon|from server)|^\s*ERR_[A-Z_]+\s|^Type error: |heap out of memory/,
    ),
  ],
];

/** A level written as a tag, such as `ERROR` or `[warn]`, and not as a word of a sentence. */
const LEVEL_TAG =
  /\b(?:ERR|EROR|FATA|FTL|CRIT|SEVERE|EMERG|PANIC|WA?RN)|(?:rror|atal|crit|emerg|arn|arning)[\]:>]/;
const FAILURE_WORDS =
  /\b(?:failed|failure|cannot|could not|couldn't|unable to|denied|refused|timed out|killed|no such file|out of memory|not found|missing|invalid|crashed|mismatch|does not (?:exist|match))\b/i;
/** Matches wording such as `0 errors` or `failed=false`. */
const NONE_FAILED =
  /\b(?:0|no) (?:\w+ )?(?:fail|error|warning)|(?:failed|failures?|errors?)[:=] *(?:0|null|nil|<nil>|false)\b/i;
/**
 * A prefilter that lets most lines skip RULES. It must match every line that a failure rule or a
 * level above info matches, so extend it when adding a rule. It is tested on the line in lower case,
 * which is faster than ignoring case.
 */
const NOTABLE =
  /err|eror|alert|fail|fata|ftl|warn|wrn|crit|severe|emerg|panic|except|expect|not |couldn't|dubious|unable|denied|refused|timed out|killed|no such|memory|fault|undefined|wrong|exit|aborted|missing|invalid|crashed|mismatch|unstable|no output|no space|exceeded|stopped|halted|dumped|lifecycle|[✗✖✕×✘●❌]|! =>|\.[a-z]\w*:\d+[: ]|"level": ?\d|"priority"|"\$date"/;
/** The anchored part of the prefilter, which would otherwise be tried at every offset. */
const NOTABLE_START =
  /^(?:___|---- |rspec |\*\* |! |Can't|Diff in |>> |\s+\[-\]|E |\s*\d+\) |[EWF<][\d!]|\d\d-|\d\d:\d\d \+)/i;
const LEVEL_ROLES: Readonly<Record<string, Role>> = {
  warn: "warning",
  error: "error",
  critical: "error",
  fatal: "error",
};
/**
 * Matches JSON whose `level` is info or lower (10 to 30 as a number) and follows only scalar
 * fields. Docker's `{"log":…}` envelope is excluded.
 */
const ROUTINE_JSON =
  /^\{(?!"log")(?:"(?!level")[\w@.]+": ?(?:"[^"\\]*"|[\w.]+), ?){0,24}"level": ?(?:"(?:info|debug|trace|INFO|DEBUG|TRACE)"|[123]0,)/;
/** Rules see only this many characters, which bounds their running time. */
const MAX_RULE_INPUT_LENGTH = 400;
const OPEN_BRACE = 0x7b;

/**
 * Returns true for a build tool's final recap of a failure that it usually reported in more detail
 * earlier.
 */
export function isRecap(text: string): boolean {
  const inner = text.replace(TOOL_PREFIX, "");
  // Indentation is no prefix: a cross that is indented marks a test.
  return RECAP.test(text) || (inner !== text.trimStart() && RECAP.test(inner));
}

const RECAP =
  /^(?:\* What went wrong|\[ERROR\] (?:Failed to execute goal|\S.* -> \[Help 1\]$))|(?:Fail(?:ed|ing) tests|Tests in error):$|Execution failed for task|^[✖✗] [^(]*$|^ERROR: \S+BUILD(?:\.bazel)?:[\d:]+ .* failed/;

/** Lines that only pass on that something else failed. */
const RELAYED_FAILURE = anyOf(
  /\b(?:exited|exit(?= with)|failed|finished|terminated|returned|completed) (?:with |a )?(?:non-zero )?(?:exit |error |return )?(?:code|status|value)?[ :('=[]*(?:1?\d\d?|25\d)[)\]'.!]*$/,
  /(?:^|[Ee]rror\W+|: )exit (?:status|code):? \d+$/,
  /^\W*(?:\w+ ){0,2}(?:[Bb]uild|[Tt]ests?|[Cc]ommand|[Jj]ob|[Ss]cript|[Cc]hecks?|run) (?:FAILED|[Ff]ailed)\W*$/,
  /^\W*(?:FAILED|Failed)\W*(?:\d+ [Tt]ests?|to compile\.)?$|^Failed in branch |did NOT complete successfully/,
  /^(?:##\[error\]|Error: |\W*)Too many retries\b|Build failed because of \w+ errors|\bresult to FAILURE$|^The command "/,
  // Task runners: Task, just, Turborepo, pnpm, Nx, Lerna, gulp, tox and Composer.
  /^task: Failed to run task|^error: [Rr]ecipe .* failed|\bcommand\b.* exited \(\d+\)$|^\s*Failed: +\S+#|ERR_PNPM_RECURSIVE|^Exit status \d/,
  /\bNX +Running targets? .* failed|^lerna ERR! .* (?:exited \d|std(?:out|err):$)|' errored after \d|: FAIL code \d|evaluation failed :\(|^\S+: exit \d+ \(|^Script .* returned with error code/,
  // Programs that ran another program.
  /\bfailed \(exit(?: code| status)?:? \d+\)$|\bscript \S+ failed to execute|^\s*× Failed to build |^The following build commands failed/,
  /: error: (?:ld returned \d|linker command failed)|^E: Sub-process \S+ returned an error code/,
  /^error: failed to run custom build command|^\s*process didn't exit successfully|returned a non-zero code: \d+$/,
  /^(?:subprocess\.)?CalledProcessError: |^(?:##\[error\])?(?:Error: )?Command failed(?::| with)|did not complete successfully: exit code/,
);
/** A report of a failure that has no other words than these gives no reason. */
const GENERIC_WORDS: ReadonlySet<string> = new Set(
  `a aborting above action all an and app are because build builds check checks ci code command compilation
  compile compiler complete completed deploy deployment details did done due during err error errors execution exit
  exited exiting fail failed failure failures fatal finish finished fix for had has have in info
  information job jobs lint linting log logs more ms non not occurred of one or other output please previous
  process result run s script see some status step task test tests the there to validation waiting warning was
  were with x zero`.split(/\s+/),
);
/** A line with a number and no other words than these and the generic ones only counts results. */
const TALLY_WORDS =
  /\b(?:assertions|cases|errors|failed|failures|(?<!not )found|ignored|issues?|ok|passed|pending|problems?|programs|ran|skipped|snapshots|subtests|success|suites|tests|total|warnings)\b/gi;
/** What tools print after the reason: advice, links, timings and the files that they wrote. */
const AFTERWORD = anyOf(
  // Quoted source code, and the lines that `docker build` repeats when a command fails.
  /^[\s>]*\d+ [|│]|^\d+\.\d{1,3}(?: |$)|^ > \[.*\] RUN |^\S*Dockerfile\S*:\d+$|^npm notice|^https?:\S+(?: |$)/,
  /\b(?:[Tt]ry (?:(?:re-?)?running|again)|[Ff]or (?:more|further) (?:info|details|help)|[Ll]earn more|[Ss]ee (?:also|above|https?:)|[Rr]un [`'"].*[`'"] (?:to|for) )| --help\b/,
  /^To \w.*, (?:run|use)\b|^\s+(?:npm|npx|yarn|pnpm|pip|cargo|flutter) [a-z]|^\s*💡/,
  /^\W*(?:[Hh]int|[Hh]elp|[Nn]ote|[Tt]ip|[Uu]sage|Duration|Time|Elapsed(?: time)?):|^\W*(?:Done|Finished|Completed) in \d|^Wrote /,
  /^\s*(?:If you |Please (?:see|refer|report|visit)\b)|^\(.*\)$|^\[\*\] \d+ fixable/,
  /^Node(?:\.js)? \d+ (?:is being|actions are) deprecated|^(?:Docs|Documentation|More info): https?:/,
  /^Usage of |^Ran all test suites|^Files=\d+, Tests=|^\+ /,
  /^\s*(?:Container|Network|Volume) \S+ +(?:Stopp|Remov)(?:ing|ed) *$/,
);
const BARE_HEADING = anyOf(
  /^\W*(?:\d+\) )?(?:Failures?|FAILURE|[Ee]rror|ERROR|What went wrong|Caused by):$/,
  /^(?:\[\w+\] )?(?:\S*(?:Error|Exception): [\w ]{1,30} failed|error during build|.*[Bb]uild failed with \d+ errors?|Fail(?:ed|ing) tests):$/,
  /^Execution failed for task '[^']*'\.$|^\.\/\S+$/,
  /^\s*(?:CMake Error (?:at|in)|configure: error: in) .*:$|^\[ERROR\] Failed to execute goal .*(?:due to errors|failure|:)$/,
  /^\s*> (?:\w+ ){1,3}failed$|^\s*> .*:$/,
);
/** Progress and success, in lines that have no role. */
const PASSING = anyOf(
  /^\s*(?:=== (?:RUN|CONT|PAUSE|NAME)|\[ RUN|# Subtest|#\d+ (?:DONE|CACHED))|\bcoverage: [\d[]|\[no test files\]/,
  /^SKIP |\bSKIPPED\b|^\d\d:\d\d \+\d+(?: [~-]\d+)*: /,
  /[✓✔✅]|\bPASS(?:ED)?\b|\b0 fail(?:ures|ed)\b|(?:\.\.\.|…) ?(?:ok|OK|done|Passed|Skipped)\b|\bFinished '.*' after/,
  /^(?!.*(?:\b[Nn]ot?\b|n't|\b[Oo]nly\b|fail)).*\b(?:[Ss]uccessful(?:ly)?|succeeded|passed|passing)\b/,
);

export function isPassing({ role, text }: Classified): boolean {
  if (role === "passed" || role === "success") return true;
  return role === "other" && PASSING.test(text.slice(0, MAX_RULE_INPUT_LENGTH));
}

export function isRunnerFailure(text: string): boolean {
  return RUNNER_FAILURE.test(text);
}

export function isRelayedFailure(text: string): boolean {
  const head = text.slice(0, MAX_RULE_INPUT_LENGTH);
  return RELAYED_FAILURE.test(head) || isGenericFailure(head) || isTally(head);
}

function isTally(text: string): boolean {
  const rest = text.replace(TALLY_WORDS, "");
  if (rest === text || !hasOnlyGenericWords(rest)) return false;
  // A lone number such as 404 is a status.
  return /\d/.test(text) && !/^\D*[45]\d\d\W*$/.test(text);
}

/** Docker's final report has the reason itself, unless a command of the build failed. */
export function isVerdictWithReason(text: string): boolean {
  return /^ERROR: failed to (?:solve|build): /.test(text) && !text.includes("did not complete");
}

/** Whether `text` is the location of an error in `previous`, as rustc and Ruff print it. */
export function locatesDiagnostic(text: string, previous: string): boolean {
  return (
    /^ +--> \S+:\d+:\d+$/.test(text) && /^(?:error: |[A-Z]+\d+ |[a-z]+-[a-z-]+: )/.test(previous)
  );
}

function isGenericFailure(text: string): boolean {
  // A heading leads to the reason, and an HTTP status is one.
  if (!/fail|error/i.test(text) || /:(?: \|-)?$|\b[45]\d\d\b/.test(text)) return false;
  return hasOnlyGenericWords(text);
}

function hasOnlyGenericWords(text: string): boolean {
  for (const [word] of text.matchAll(/\p{L}+/gu))
    if (!GENERIC_WORDS.has(word.toLowerCase())) return false;
  return true;
}

export function isAfterword(text: string): boolean {
  // Advice may follow the reason in the same line.
  const [firstSentence] = text.slice(0, MAX_RULE_INPUT_LENGTH).split(/(?<=[a-z]\.) (?=[A-Z])/, 1);
  return AFTERWORD.test(firstSentence!);
}

/** Returns true for a line such as `Failure:`, whose content is on the next line. */
export function isBareHeading(text: string): boolean {
  return BARE_HEADING.test(text.slice(0, MAX_RULE_INPUT_LENGTH));
}

/**
 * Returns true for a plain JSON line below level warn. Its role is always `other`, so callers can
 * skip `classify`.
 */
export function isRoutineJson(line: string): boolean {
  return ROUTINE_JSON.test(line);
}

export function isStackFrame(text: string): boolean {
  return STACK_FRAME.test(text);
}

export function isBoilerplate(text: string): boolean {
  const isJson = text.endsWith("}") && text.includes('{"');
  return !isJson && BOILERPLATE.test(text.slice(0, MAX_RULE_INPUT_LENGTH));
}

/**
 * Returns the role and readable text of a message. `storedLevel` is the level from the line's
 * labels, or "". `leading` is the message's `leadingLevel`, if the caller has read it.
 */
export function classify(message: string, storedLevel: string, leading?: string): Classified {
  // For JSON, reading the level field is faster than testing NOTABLE.
  const isJson = message.charCodeAt(0) === OPEN_BRACE;
  let declared = leading ?? (isJson ? declaredLevel(message) : "");
  if (declared === "") {
    if (ANY_SUCCESS_RULE.test(message))
      return { role: findRole(SUCCESS_RULES, message)!, text: message };
    if (
      LEVEL_ROLES[storedLevel] === undefined &&
      !NOTABLE_START.test(message) &&
      !NOTABLE.test(message.toLowerCase())
    )
      return { role: "other", text: message, lacksLevelWord: true };
    if (!isJson) declared = declaredLevel(message);
  }
  const role = declared === "" ? undefined : (LEVEL_ROLES[declared] ?? "other");
  if (role === "other") return { role, text: message };
  const text = readableText(message);
  // A Go panic goes on to the rules, which make it a cause.
  if (role !== undefined && !text.startsWith("panic: ")) return { role, text };
  // Travis CI prints `The command "…" exited with 1`. Keep the end of such a line, which has the
  // exit code.
  const head = text.startsWith('The command "')
    ? `The command "${text.slice(-MAX_RULE_INPUT_LENGTH)}`
    : text.slice(0, MAX_RULE_INPUT_LENGTH);
  return { role: roleByRules(head) ?? roleByWords(head, storedLevel), text };
}

/** Like `classify`, for a record whose level may be stated outside its message. */
export function classifyRecord(message: string, level: string): Classified {
  const guess = classify(message, level);
  // A level that was only read from the words of the message adds nothing.
  if (level === "" || level === statedLevel(message)) return guess;
  const role = LEVEL_ROLES[level] ?? "other";
  const isMoreSpecific = role === "error" && (guess.role === "cause" || guess.role === "exception");
  return isMoreSpecific ? guess : { role, text: readableText(message) };
}

function findRole(rules: typeof RULES, text: string): Role | undefined {
  return rules.find(([, pattern]) => pattern.test(text))?.[0];
}

/**
 * Applies `RULES`. If that gives no role or only `exception`, tries again without the build tool's
 * prefix.
 */
function roleByRules(text: string): Role | undefined {
  const role = findRole(RULES, text);
  if (role !== undefined && role !== "exception") return role;
  const inner = text.replace(TOOL_PREFIX, "");
  const innerRole = inner === text ? undefined : findRole(RULES, inner);
  // The exit status of a nested job or tool must not decide the whole log's verdict.
  return innerRole === "cause" || innerRole === "failure" || innerRole === "exception"
    ? innerRole
    : role;
}

/**
 * The fallback for lines that match no rule: guesses the role from level words and failure wording.
 */
function roleByWords(text: string, storedLevel: string): Role {
  const level = statedLevel(text);
  const role = LEVEL_ROLES[level || storedLevel];
  const isTag = level === "" || LEVEL_TAG.test(text);
  if (role !== undefined && isTag) return role;
  if (/^\s*❌/.test(text) && !NONE_FAILED.test(text)) return "suspect";
  // An upper-case FAIL is suspect, unless the line has a count of zero.
  if (level === "" && /\sFAIL(?:ED|URE)?(?:$|[:! ])/.test(text) && !/\b0\b/.test(text))
    return "suspect";
  // Indented text is probably a test title or source code, so its wording does not indicate an
  // error.
  if (/^\s/.test(text) || NONE_FAILED.test(text)) return "other";
  if (role === "warning") return role;
  return role === "error" || (level === "" && FAILURE_WORDS.test(text)) ? "suspect" : "other";
}
