/** Tests that each template function gives the same results and errors as in Loki. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { render } from "./testing/run-template.ts";

/** The labels on which each action runs. */
const LABELS = { a: "41", s: " x ", u: "a b&c=ü", e: "ééé", d: "1.5s", items: "[1,2]" };
/**
 * Checks the output of one action. `render` uses the line "the line" with the timestamp
 * 2023-10-28T08:56:13.200624196Z, and fixes `now` at 2023-11-14T22:13:20Z.
 */
const expectOutput = (action: string, text: string) =>
  assert.equal(render(`{{ ${action} }}`, LABELS), text, action);
const expectError = (action: string, reason: string) =>
  assert.throws(
    () => render(`{{ ${action} }}`, LABELS),
    (error: Error) => error.message.endsWith(`: ${reason}`),
    `${action}: ${reason}`,
  );

test("__line__ and __timestamp__ come from the row", () => {
  expectOutput("__line__", "the line");
  expectOutput("__line__ | len", "8");
  expectOutput("__timestamp__", "2023-10-28 08:56:13.200624196 +0000 UTC");
  expectOutput("__timestamp__.Unix", "1698483373");
  expectOutput("__timestamp__.UnixNano", "1698483373200624196");
  expectOutput("__timestamp__.UnixMilli", "1698483373200");
  expectOutput("__timestamp__.Year", "2023");
  expectOutput("__timestamp__.Month", "October");
  expectOutput("__timestamp__.Weekday", "Saturday");
  expectOutput("__timestamp__.YearDay", "301");
  expectOutput('__timestamp__.Format "15:04 Mon"', "08:56 Sat");
  // The duration is one hour in nanoseconds.
  expectOutput('(__timestamp__.Truncate 3600000000000).Format "15:04:05"', "08:00:00");
  expectOutput("(__timestamp__.AddDate 0 0 4).Month", "November");
  expectOutput("(now.Sub __timestamp__).Hours | floor", "421");
  expectOutput("now.Sub __timestamp__", "421h17m6.799375804s");
});

test("Go's string functions take the input as their first argument", () => {
  expectOutput('ToLower "ABC"', "abc");
  expectOutput('ToUpper "abc"', "ABC");
  expectOutput("TrimSpace .s", "x");
  expectOutput('Replace "aaa" "a" "b" 2', "bba");
  expectOutput('Replace "aaa" "a" "b" -1', "bbb");
  expectOutput('Replace "ab" "" "-" -1', "-a-b-");
  expectOutput('Replace "ab" "" "-" 2', "-a-b");
  expectOutput('Trim "xxaxx" "x"', "a");
  expectOutput('TrimLeft "xyaxy" "yx"', "axy");
  expectOutput('TrimRight "xyaxy" "yx"', "xya");
  expectOutput('TrimPrefix "abab" "ab"', "ab");
  expectOutput('TrimSuffix "abab" "ab"', "ab");
});

test("Sprig's string functions take the input as their last argument", () => {
  expectOutput('"ABC" | lower', "abc");
  expectOutput('"abc" | upper', "ABC");
  expectOutput('"hello big-World" | title', "Hello Big-World");
  expectOutput('"  x " | trim', "x");
  expectOutput('"$5.00$" | trimAll "$"', "5.00");
  expectOutput('"-a" | trimPrefix "-"', "a");
  expectOutput('"a-" | trimSuffix "-"', "a");
  expectOutput('"a b a" | replace "a" "c"', "c b c");
  expectOutput('"ab" | repeat 3', "ababab");
  expectError('"ab" | repeat -1', "error calling repeat: strings: negative Repeat count");
  expectOutput('contains "b" "abc"', "true");
  expectOutput('hasPrefix "ab" "abc"', "true");
  expectOutput('hasSuffix "ab" "abc"', "false");
  expectOutput('"a\\nb" | indent 2', "  a\n  b");
  expectOutput('"a\\nb" | nindent 1', "\n a\n b");
});

test("trunc and substr count bytes", () => {
  expectOutput('trunc 3 "abcdef"', "abc");
  expectOutput('trunc -2 "abcdef"', "ef");
  expectOutput('trunc 9 "abc"', "abc");
  expectOutput("trunc 3 .e", "é\ufffd");
  expectOutput("trunc 3 .e | len", "3");
  // The two bytes of the second `é` are cut apart and then rejoined.
  expectOutput("print (trunc 3 .e) (substr 3 4 .e)", "éé");
  expectOutput('substr 1 3 "abcdef"', "bc");
  expectOutput('substr -1 3 "abcdef"', "abc");
  expectOutput('substr 2 -1 "abcdef"', "cdef");
  expectOutput('substr 2 99 "abcdef"', "cdef");
  expectError(
    'substr 5 2 "abcdef"',
    "error calling substr: runtime error: slice bounds out of range [5:2]",
  );
  expectError(
    'substr 50 60 "abc"',
    "error calling substr: runtime error: slice bounds out of range [50:3]",
  );
  expectError(
    'substr -1 9 "abc"',
    "error calling substr: runtime error: slice bounds out of range [:9] with length 3",
  );
});

test("alignLeft and alignRight count runes", () => {
  expectOutput('printf "%s|" (alignLeft 5 "ab")', "ab   |");
  expectOutput('alignRight 5 "ab"', "   ab");
  expectOutput('alignLeft 2 "éèê"', "éè");
  expectOutput('alignRight 2 "éèê"', "èê");
  expectOutput('alignRight 0 "abc"', "");
  expectOutput('alignLeft -1 "abc"', "abc");
});

test("regexReplaceAll, regexReplaceAllLiteral and count follow Go's regexp", () => {
  expectOutput('regexReplaceAll "(a)(x*)" "axxb" "$2-$1"', "xx-ab");
  expectOutput(`regexReplaceAll "a" "aa" "$\{0}1"`, "a1a1");
  expectOutput(`regexReplaceAll "(?P<n>.)b" "ab" "<$\{n}$nope$$>"`, "<a$>");
  // `$1x` refers to a group named "1x", which does not exist.
  expectOutput('regexReplaceAll "a" "aa" "$1x"', "");
  expectOutput('regexReplaceAll "x*" "abc" "-"', "-a-b-c-");
  expectOutput('regexReplaceAll "a|ab" "abab" "."', ".b.b");
  expectOutput('regexReplaceAllLiteral "a" "ab" "$1"', "$1b");
  expectOutput('count "a|b" "abc"', "2");
  expectOutput('count "" "abc"', "4");
  expectError(
    'regexReplaceAll "(" "a" "x"',
    "error calling regexReplaceAll: error parsing regexp: missing closing ): `(`",
  );
});

test("urlencode and urldecode follow Go's query escaping", () => {
  expectOutput("urlencode .u", "a+b%26c%3D%C3%BC");
  expectOutput('urldecode "a+b%26%c3%bc"', "a b&ü");
  expectOutput('urlencode "-_.~/"', "-_.~%2F");
  expectOutput('urldecode "%ff"', "\ufffd");
  expectError('urldecode "%zz"', 'error calling urldecode: invalid URL escape "%zz"');
  expectError('urldecode "a%2"', 'error calling urldecode: invalid URL escape "%2"');
});

test("b64enc encodes, and b64dec decodes or returns Go's error text", () => {
  expectOutput('b64enc "user344"', "dXNlcjM0NA==");
  expectOutput('b64enc "é"', "w6k=");
  expectOutput('b64dec "dXNlcjM0NA=="', "user344");
  expectOutput('b64dec "dXNl\\ncjM0NA=="', "user344");
  expectOutput('b64dec "!"', "illegal base64 data at input byte 0");
  expectOutput('b64dec "YWI"', "ab");
  expectOutput('b64dec "abcda"', "illegal base64 data at input byte 4");
  expectOutput('b64dec "ab=c"', "illegal base64 data at input byte 2");
  expectOutput('b64dec "ab=="', "i");
  expectOutput('b64dec "ab==x"', "illegal base64 data at input byte 4");
  expectOutput('b64dec "ab="', "illegal base64 data at input byte 3");
});

test("bytes and durations are floats", () => {
  expectOutput('bytes "2MB"', "2e+06");
  expectOutput('bytes "1.5KiB"', "1536");
  expectError('bytes "x"', 'error calling bytes: strconv.ParseFloat: parsing "": invalid syntax');
  expectError('bytes "3zz"', "error calling bytes: unhandled size name: zz");
  expectOutput("duration .d", "1.5");
  expectOutput('duration_seconds "1h2m3.5s"', "3723.5");
  expectError('duration "1d"', 'error calling duration: time: unknown unit "d" in duration "1d"');
});

test("time functions parse and format timestamps", () => {
  expectOutput("__timestamp__ | unixEpoch", "1698483373");
  expectOutput("__timestamp__ | unixEpochMillis", "1698483373200");
  expectOutput("__timestamp__ | unixEpochNanos", "1698483373200624196");
  expectOutput('toDate "2006-01-02" "2023-10-28"', "2023-10-28 00:00:00 +0000 UTC");
  expectOutput('toDate "2006-01-02" "x"', "0001-01-01 00:00:00 +0000 UTC");
  expectOutput('toDate "2006-01-02" "2023-10-28" | unixEpoch', "1698451200");
  expectOutput(
    'toDateInZone "2006-01-02 15:04" "Europe/Berlin" "2023-07-01 12:00"',
    "2023-07-01 12:00:00 +0200 CEST",
  );
  expectOutput('toDateInZone "2006-01-02" "No/Zone" "2023-07-01"', "2023-07-01 00:00:00 +0000 UTC");
  expectOutput('toDateInZone "2006-01-02" "UTC" "x"', "0001-01-01 00:00:00 +0000 UTC");
  expectOutput('unixToTime "19658"', "2023-10-28 00:00:00 +0000 UTC");
  expectOutput('unixToTime "1698483373"', "2023-10-28 08:56:13 +0000 UTC");
  expectOutput('unixToTime "1698483373200"', "2023-10-28 08:56:13.2 +0000 UTC");
  expectOutput('unixToTime "1698483373200624"', "2023-10-28 08:56:13.200624 +0000 UTC");
  expectOutput('unixToTime "1698483373200624196"', "2023-10-28 08:56:13.200624196 +0000 UTC");
  expectError(
    'unixToTime "123"',
    "error calling unixToTime: unable to parse time '123': %!w(<nil>)",
  );
  expectError(
    'unixToTime "zz"',
    `error calling unixToTime: unable to parse time 'zz': strconv.ParseInt: parsing "zz": invalid syntax`,
  );
  expectOutput('date "2006-01-02" __timestamp__', "2023-10-28");
  expectOutput('date "2006-01-02" 86400', "1970-01-02");
  expectOutput('date "2006-01-02" "1970-01-02"', "2023-11-14"); // A string gives the current date.
  expectOutput('date "15:04:05" now', "22:13:20");
});

test("int and float64 convert values, and give 0 for invalid input", () => {
  expectOutput(".a | int | add 1", "42");
  expectOutput('int "0x1F"', "31");
  // A leading zero means octal, so "08" is invalid.
  expectOutput('int "010"', "8");
  expectOutput('int "08"', "0");
  expectOutput('int "1.0"', "1");
  expectOutput('int "-12.7"', "-12");
  expectOutput('int "1.2.3"', "0");
  expectOutput('int "x"', "0");
  expectOutput("int 2.9", "2");
  expectOutput("int -2.9", "-2");
  expectOutput("int true", "1");
  expectOutput('float64 "1.5"', "1.5");
  expectOutput('float64 "x"', "0");
  expectOutput("float64 637142", "637142");
});

test("arithmetic functions compute with int64 or exact decimals", () => {
  expectOutput("add 1 2 3", "6");
  expectOutput('add "4" 2.9', "6");
  expectOutput("sub 5 2", "3");
  expectOutput("mul 2 3 4", "24");
  // 2^62 × 2 overflows and wraps around.
  expectOutput("mul 4611686018427387904 2", "-9223372036854775808");
  expectOutput("div 7 2", "3");
  expectOutput("div -7 2", "-3");
  expectOutput("mod 7 4", "3");
  expectOutput("mod -7 4", "-3");
  expectError("div 1 0", "error calling div: runtime error: integer divide by zero");
  expectError("mod 1 0", "error calling mod: runtime error: integer divide by zero");
  expectOutput("addf 0.1 0.2", "0.3");
  expectOutput("addf", "0");
  expectOutput("subf 5.5 1.5 1", "3");
  expectOutput("mulf 1.1 1.1", "1.21");
  expectOutput("divf 1 3", "0.3333333333333333");
  expectOutput("divf 2 3", "0.6666666666666667");
  expectOutput("divf -2 3", "-0.6666666666666667");
  expectError("divf 1 0", "error calling divf: decimal division by 0");
  expectOutput("max 1 2 3", "3");
  expectOutput("min 3 2.5 7", "2");
  expectOutput("maxf 1.5 3", "3");
  expectOutput("minf 1.5 3", "1.5");
  expectOutput("ceil 123.001", "124");
  expectOutput("floor 123.9999", "123");
  expectOutput("round 123.555555 3", "123.556");
  expectOutput("round 1.2345 2", "1.23");
  expectOutput("round -2.5 0", "-3");
  expectOutput("round 10.51 0 0.6", "10");
});

test("fromJson parses JSON, and gives no value for invalid input", () => {
  // `expectOutput` adds only the outermost braces, so these cases consist of several actions.
  expectOutput("range $i, $e := fromJson .items }}{{ $i }}={{ $e }};{{ end", "0=1;1=2;");
  expectOutput('range fromJson "bad" }}x{{ else }}none{{ end', "none");
  expectOutput('fromJson "10000000"', "1e+07");
  expectOutput('fromJson "null"', "<no value>");
  expectOutput('(fromJson "{\\"a\\":{\\"b\\":true}}").a.b', "true");
  expectOutput('(fromJson "{}").a', "<no value>");
  expectOutput('fromJson "{\\"b\\":[1,null],\\"a\\":\\"x\\"}"', "map[a:x b:[1 <nil>]]");
});

test("default replaces empty values", () => {
  expectOutput('default "none" .nosuch', "none");
  expectOutput('default "none" .a', "41");
  expectOutput('.nosuch | default "x"', "x");
  expectOutput("default 1 0", "1");
  expectOutput("default 1 false", "1");
  expectOutput('default "e" (fromJson "[]")', "e");
  expectOutput('default "e" now.Year', "2023");
});

test("other sprig functions are not defined", () => {
  for (const name of ["int64", "quote", "splitList", "dateModify", "ternary", "toString", "env"]) {
    assert.throws(
      () => render(`{{ ${name} "x" }}`),
      (error: Error) => error.message === `template: line:1: function "${name}" not defined`,
    );
  }
});

test("templates that combine labels and functions give Loki's output", () => {
  assert.equal(render("{{.a}}-{{.b}}", { a: "1", b: "2" }), "1-2");
  assert.equal(render("{{ trunc 3 .a }}", { a: "ééé" }), "é\ufffd");
  const numbers = "{{ .a | int | add 1 }} {{ div 7 2 }} {{ round 1.2345 2 }}";
  assert.equal(render(numbers, { a: "41" }), "42 3 1.23");
  assert.equal(render("{{ bytes .a }}", { a: "2MB" }), "2e+06");
});
