/** Tests the template language, Go's error messages, and the limits that Go lacks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { LimitExceeded } from "../../model/errors.ts";
import { compileTemplate } from "./template.ts";
import { TemplateError } from "./template-error.ts";
import { render } from "./testing/run-template.ts";

const LABELS = { a: "1", b: "x", empty: "", json: '{"k":[1,2,3],"n":null}' };
const expectOutput = (template: string, text: string) =>
  assert.equal(render(template, LABELS), text, template);
/**
 * `render` names the template "line". The reason starts with the line number, followed by a
 * zero-based byte column if execution failed.
 */
const expectError = (template: string, reason: string) =>
  assert.throws(
    () => render(template, LABELS),
    new TemplateError(`template: line:${reason}`),
    template,
  );

test("text and fields are printed, and trim markers remove whitespace", () => {
  expectOutput("plain", "plain");
  expectOutput("", "");
  expectOutput("{{.a}}-{{ .b }}", "1-x");
  expectOutput("{{.nosuch}}|", "|");
  expectOutput("x  {{- .a -}}  y", "x1y");
  expectOutput("x {{- /* gone */ -}} y", "xy");
  expectOutput("{{/* gone */}}x", "x");
  expectOutput("{{ `raw\\n` }}{{ \"q\\t\\x41\\u00e9\" }}{{ 'a' }}", "raw\\nq\tAé97");
  expectOutput("{{ $.a }}{{ with .b }}{{ . }}{{ $.a }}{{ end }}", "1x1");
});

test("escaping functions print a missing value as <no value>", () => {
  expectOutput("{{ html nil }} {{ js nil 1 }}", "&lt;no value&gt; \\u003Cno value\\u003E1");
  expectOutput("{{ urlquery nil }}", "%3Cno+value%3E");
});

test("pipelines pass values on, and variables are scoped to their block", () => {
  expectOutput('{{ .a | printf "%s-%s" "p" }}', "p-1");
  expectOutput("{{ $x := .a }}{{ $x }}{{ $x = `2` }}{{ $x }}", "12");
  expectOutput("{{ $x := 1 }}{{ if true }}{{ $x = 2 }}{{ end }}{{ $x }}", "2");
  expectOutput("{{ $x := 1 }}{{ if true }}{{ $x := 2 }}{{ end }}{{ $x }}", "1");
  expectOutput("{{ (print .a .b) | len }}", "2");
  expectOutput("{{ (fromJson .json).k | len }}", "3");
});

test("if, with and else choose a branch by truthiness", () => {
  expectOutput("{{ if .empty }}t{{ else }}f{{ end }}", "f");
  expectOutput("{{ if .a }}t{{ else }}f{{ end }}", "t");
  expectOutput("{{ if 0 }}a{{ else if .nosuch }}b{{ else if .b }}c{{ else }}d{{ end }}", "c");
  expectOutput("{{ with .nosuch }}{{ . }}{{ else }}none{{ end }}", "none");
  expectOutput("{{ if and .a .b }}both{{ end }}{{ if or .empty .nosuch }}one{{ end }}", "both");
  expectOutput(
    "{{ if 0.0 }}t{{ else }}f{{ end }}{{ if fromJson `[]` }}t{{ else }}f{{ end }}",
    "ff",
  );
});

test("range iterates over lists, maps and integers, with break and continue", () => {
  expectOutput("{{ range (fromJson .json).k }}{{ . }};{{ end }}", "1;2;3;");
  expectOutput("{{ range $i, $e := (fromJson .json).k }}{{ $i }}{{ $e }} {{ end }}", "01 12 23 ");
  expectOutput(
    "{{ range $k, $v := fromJson .json }}{{ $k }}={{ $v }};{{ end }}",
    "k=[1 2 3];n=<no value>;",
  );
  expectOutput("{{ range $k, $v := . }}{{ $k }} {{ end }}", "a b empty json ");
  expectOutput(
    "{{ range (fromJson .json).k }}{{ if eq . 2.0 }}{{ break }}{{ end }}{{ . }}{{ end }}",
    "1",
  );
  expectOutput(
    "{{ range (fromJson .json).k }}{{ if eq . 2.0 }}{{ continue }}{{ end }}{{ . }}{{ end }}",
    "13",
  );
  expectOutput("{{ $x := 0 }}{{ range $x = (fromJson .json).k }}{{ end }}{{ $x }}", "3");
  expectOutput("{{ range .empty | fromJson }}x{{ else }}none{{ end }}", "none");
  expectOutput("{{ range 3 }}{{ . }},{{ end }}{{ range $i := 2 }}{{ $i }}{{ end }}", "0,1,2,01");
  expectOutput("{{ range 0 }}x{{ else }}none{{ end }}", "none");
  expectError(
    "{{ range 1.5 }}{{ end }}",
    `1:9: executing "line" at <1.5>: range can't iterate over 1.5`,
  );
  expectError(
    "{{ range $i, $v := 3 }}{{ end }}",
    `1:19: executing "line" at <3>: can't use 3 to iterate over more than one variable`,
  );
});

test("define, template and block call named templates", () => {
  expectOutput(
    '{{ define "T" }}<{{ . }}>{{ end }}{{ template "T" .a }}{{ template "T" .b }}',
    "<1><x>",
  );
  expectOutput('{{ block "B" .a }}[{{ . }}]{{ end }}{{ template "B" .b }}', "[1][x]");
  expectOutput('{{ define "T" }}{{ . }}{{ end }}{{ template "T" }}', "<no value>");
});

test("values are printed like Go's %v", () => {
  expectOutput("{{ . }}", 'map[a:1 b:x empty: json:{"k":[1,2,3],"n":null}]');
  expectOutput("{{ fromJson .json }}", "map[k:[1 2 3] n:<nil>]");
  expectOutput(
    "{{ 1000000.0 }} {{ 100000.0 }} {{ 1e21 }} {{ 1536.0 }} {{ 0.00001 }}",
    "1e+06 100000 1e+21 1536 1e-05",
  );
  expectOutput(
    "{{ true }} {{ 1 }} {{ 0x1F }} {{ 1_000 }} {{ 1.5 }} {{ 1e3 }}",
    "true 1 31 1000 1.5 1000",
  );
  expectOutput("{{ print 1 2 `a` 3.5 nil }}", "1 2a3.5 <nil>");
  expectOutput("{{ println 1 `a` }}", "1 a\n");
});

test("comparisons are typed", () => {
  expectOutput(
    "{{ eq .a `1` }} {{ eq .a `2` `1` }} {{ ne .a .b }} {{ lt 1 2 }} {{ le 2 2 }}",
    "true true true true true",
  );
  // Indexing a string gives a byte, and 49 is the code of "1".
  expectOutput(
    "{{ gt 1.5 1.0 }} {{ ge 1.0 1.5 }} {{ lt `a` `b` }} {{ eq (index .a 0) 49 }}",
    "true false true true",
  );
  expectError(
    "{{ eq 1 1.0 }}",
    '1:3: executing "line" at <eq 1 1.0>: error calling eq: incompatible types for comparison: int and float64',
  );
  expectError(
    "{{ lt .a 2 }}",
    '1:3: executing "line" at <lt .a 2>: error calling lt: incompatible types for comparison: string and int',
  );
  expectError(
    "{{ lt true false }}",
    '1:3: executing "line" at <lt true false>: error calling lt: invalid type for comparison',
  );
  expectError(
    "{{ eq 1 }}{{ eq 1 }}",
    '1:3: executing "line" at <eq 1>: error calling eq: missing argument for comparison',
  );
});

test("`and` and `or` do not evaluate arguments after the deciding one", () => {
  // The `urldecode` call would fail if it were evaluated.
  expectOutput("{{ or .a (urldecode `%zz`) }}", "1");
  expectOutput("{{ and .empty (urldecode `%zz`) }}|", "|");
  expectOutput("{{ .b | and .a }}{{ .b | or .empty }}", "xx");
});

test("len, index and slice work on bytes and collections, and check bounds", () => {
  expectOutput("{{ len `é` }} {{ len . }} {{ len (fromJson `[1]`) }}", "2 4 1");
  expectOutput("{{ index . `a` }}{{ index . `nosuch` }}", "1");
  expectOutput("{{ index (fromJson .json) `k` 1 }}", "2");
  expectOutput("{{ index `abc` 1 }}", "98");
  expectOutput(
    "{{ slice `abcdef` 2 4 }} {{ slice `abc` 1 }} {{ slice (fromJson `[1,2,3]`) 1 2 }}",
    "cd bc [2]",
  );
  expectError(
    "{{ index (fromJson `[1]`) 1 }}",
    '1:3: executing "line" at <index (fromJson `[1]`) 1>: error calling index: reflect: slice index out of range',
  );
  expectError(
    "{{ index `abc` 9 }}",
    '1:3: executing "line" at <index `abc` 9>: error calling index: index out of range: 9',
  );
  expectError(
    "{{ slice `abc` 2 1 }}",
    '1:3: executing "line" at <slice `abc` 2 1>: error calling slice: invalid slice index: 2 > 1',
  );
  expectError(
    "{{ len 3 }}",
    '1:3: executing "line" at <len 3>: error calling len: len of type int',
  );
});

test("html, js and urlquery escape like Go", () => {
  expectOutput(`{{ html "<a href='x'>\\"&" }}`, "&lt;a href=&#39;x&#39;&gt;&#34;&amp;");
  expectOutput(`{{ js "it's <b> = \\n é" }}`, "it\\'s \\u003Cb\\u003E \\u003D \\u000A é");
  expectOutput("{{ urlquery `a b/é` }}", "a+b%2F%C3%A9");
});

test("execution errors name the location and the node", () => {
  expectError(
    `${"x".repeat(87)}{{urldecode "%zz"}}`,
    '1:89: executing "line" at <urldecode "%zz">: error calling urldecode: invalid URL escape "%zz"',
  );
  expectError(
    "{{ .a.b }}",
    '1:5: executing "line" at <.a.b>: can\'t evaluate field b in type string',
  );
  expectError(
    "é\n é {{ .a.b }}",
    '2:9: executing "line" at <.a.b>: can\'t evaluate field b in type string',
  );
  expectError(
    "{{ (fromJson .json).n.x }}",
    '1:13: executing "line" at <.json>: nil pointer evaluating interface {}.x',
  );
  expectError(
    "{{ range .a }}{{ end }}",
    '1:9: executing "line" at <.a>: range can\'t iterate over 1',
  );
  expectError("{{ trunc `x` .a }}", '1:9: executing "line" at <`x`>: expected integer; found `x`');
  expectError("{{ upper 5 }}", '1:9: executing "line" at <5>: expected string; found 5');
  expectError(
    "{{ upper (add 1 2) }}",
    '1:16: executing "line" at <2>: wrong type for value; expected string; got int64',
  );
  expectError(
    "{{ add 1 2 | upper }}",
    '1:13: executing "line" at <upper>: wrong type for value; expected string; got int64',
  );
  expectError(
    "{{ fromJson `null` | upper }}",
    '1:21: executing "line" at <upper>: invalid value; expected string',
  );
  expectError(
    "{{ upper }}",
    '1:3: executing "line" at <upper>: wrong number of args for upper: want 1 got 0',
  );
  expectError(
    "{{ max }}",
    '1:3: executing "line" at <max>: wrong number of args for max: want at least 1 got 0',
  );
  expectError("{{ .a `x` }}", '1:3: executing "line" at <.a>: a is not a method but has arguments');
  expectError("{{ nil }}", '1:3: executing "line" at <nil>: nil is not a command');
  expectError("{{ 1 2 }}", '1:3: executing "line" at <1>: can\'t give argument to non-function 1');
  expectError(
    '{{ template "T" }}',
    '1:12: executing "line" at <{{template "T"}}>: template "T" not defined',
  );
  expectError(
    "{{ __timestamp__.Clock }}",
    '1:3: executing "line" at <__timestamp__>: can\'t call method/function "Clock" with 3 results',
  );
  expectError(
    "{{ __timestamp__.Nope }}",
    '1:3: executing "line" at <__timestamp__>: can\'t evaluate field Nope in type time.Time',
  );
  expectError(
    '{{ define "T" }}{{ .x }}{{ end }}{{ template "T" .a }}',
    '1:19: executing "T" at <.x>: can\'t evaluate field x in type string',
  );
});

test("parse errors have Go's messages", () => {
  expectError("{{.x", "1: unclosed action");
  expectError("{{", "1: unclosed action");
  expectError("a\n{{.x\n", "3: unclosed action started at line:2");
  expectError("{{ nope }}", '1: function "nope" not defined');
  expectError("{{ $x }}", '1: undefined variable "$x"');
  expectError("{{ }}", "1: missing value for command");
  expectError("{{ if }}{{ end }}", "1: missing value for if");
  expectError("{{ if .a }}", "1: unexpected EOF");
  expectError("{{ end }}", "1: unexpected {{end}}");
  expectError("{{ else }}", "1: unexpected {{else}}");
  expectError("{{ if .a }}{{ else }}{{ else }}{{ end }}", "1: expected end; found {{else}}");
  expectError("{{ break }}", "1: {{break}} outside {{range}}");
  expectError('{{ "x }}', "1: unterminated quoted string");
  expectError("{{ `x }}", "1: unterminated raw quoted string");
  expectError("{{ 'x }}", "1: unterminated character constant");
  expectError("{{/* x", "1: unclosed comment");
  expectError("{{/* x */ }}", "1: comment ends before closing delimiter");
  expectError("{{ (.a }}", "1: unclosed left paren");
  expectError("{{ .a) }}", "1: unexpected right paren");
  expectError("{{ .a }", '1: unexpected "}" in operand');
  expectError("{{ .a$ }}", "1: bad character U+0024 '$'");
  expectError("{{ 1x }}", '1: bad number syntax: "1x"');
  // Go also reports an invalid octal number as an overflow.
  expectError("{{ 08 }}", '1: integer overflow: "08"');
  expectError("{{ .a | 1 }}", "1: non executable command in pipeline stage 2");
  expectError("{{ .a, .b }}", '1: unexpected "," in operand');
  expectError("{{ $x, $y := .a }}", "1: too many declarations in command");
  expectError("{{ `x`.y }}", '1: unexpected . after term "`x`"');
  expectError("{{ template .a }}", '1: unexpected ".a" in template clause');
  expectError('{{ "\\q" }}', "1: invalid syntax");
  expectError("{{ if .a }}{{ define `x` }}{{ end }}", "1: unexpected <define> in command");
  expectError(
    '{{define "T"}}a{{end}}{{define "T"}}b{{end}}',
    '1: template: multiple definition of template "T"',
  );
});

test("Template.fields lists the labels that the template references", () => {
  const listFields = (text: string) => [...compileTemplate("line", text).fields].sort();
  assert.deepEqual(listFields("{{.a}}-{{ .b | upper }}{{ $.c }}"), ["a", "b", "c"]);
  assert.deepEqual(listFields("{{ if .a }}{{ .b }}{{ else if (or .c .d.e) }}{{ end }}"), [
    "a",
    "b",
    "c",
    "d",
  ]);
  assert.deepEqual(listFields('{{ range .x }}{{ .y }}{{ end }}{{ index . "z" }}{{ . }}'), [
    "x",
    "y",
  ]);
  assert.deepEqual(listFields("text"), []);
});

test("escaped bytes that form a rune equal that rune", () => {
  expectOutput(
    '{{ len "\\xc3\\xa9" }} {{ eq "\\xc3\\xa9" "é" }} {{ upper "\\303\\251" }}',
    "2 true É",
  );
  expectOutput('{{ printf "%q %q" (trunc 1 "é") "\\xff" }}', '"\\xc3" "\\xff"');
  expectOutput('{{ "\\xff" }}', "\ufffd");
});

test("a random template gives output, a template error or a limit error", async () => {
  const words = [
    ..."{{ }} {{ }} {{- -}} .a .b .json $x $ := = | , ( ) nil true 1 1.5 \"s\" `%d` 'c' end else".split(
      " ",
    ),
    ..."if with range define template block break continue eq printf index slice len and".split(
      " ",
    ),
    ..."add trunc fromJson regexReplaceAll date now __timestamp__ .Year default round int x".split(
      " ",
    ),
    "{{ end }}",
    "{{ if .a }}",
    "{{ range fromJson .json }}",
    "\n",
  ];
  const template = fc
    .array(fc.constantFrom(...words), { maxLength: 14 })
    .map((parts) => `{{ ${parts.join(" ")} }}`);
  let succeeded = 0;
  const property = fc.property(template, (source) => {
    try {
      render(source, LABELS);
      succeeded += 1;
    } catch (error) {
      assert.ok(error instanceof TemplateError || error instanceof LimitExceeded, source);
    }
  });
  await fc.assert(property, { seed: 61, numRuns: 5000 });
  assert.ok(succeeded > 20, `${succeeded} templates ran`);
});

test("a runaway template fails with LimitExceeded", () => {
  const expectLimit = (template: string, labels = {}) =>
    assert.throws(() => render(template, labels), LimitExceeded, template);
  expectLimit('{{ define "T" }}{{ template "T" }}{{ end }}{{ template "T" }}');
  expectLimit("{{ repeat 1000000000 `x` }}");
  expectLimit("{{ alignLeft 1000000000 `x` }}");
  expectLimit("{{ indent 100000 .a }}", { a: "\n".repeat(10_000) });
  expectLimit("{{ Replace .a `` .a -1 }}", { a: "x".repeat(100_000) });
  expectLimit("{{ regexReplaceAll `` .a .a }}", { a: "x".repeat(10_000) });
  expectLimit('{{ printf "%1000000d%1000000d%1000000d%1000000d%1000000d" 1 2 3 4 5 }}');
  // Over these 1,000 elements, the next template keeps doubling a string, and the last runs a
  // billion iterations.
  const list = `[${"1,".repeat(999)}1]`;
  expectLimit("{{ $x := `x` }}{{ range fromJson .a }}{{ $x = print $x $x }}{{ end }}", { a: list });
  const loop =
    "{{ range fromJson .a }}{{ range fromJson $.a }}{{ range fromJson $.a }}x{{ end }}{{ end }}{{ end }}";
  expectLimit(loop, { a: list });
});

test("excessive nesting is rejected without a stack overflow", () => {
  const expectTooDeep = (open: string, close: string) => {
    const template = `{{ ${open.repeat(5000)}1${close.repeat(5000)} }}`;
    assert.throws(() => render(template), /template nests too deeply/);
  };
  expectTooDeep("(", ")");
  expectTooDeep("(print ", ")");
  assert.throws(() => render("{{ if 1 }}".repeat(5000)), /template nests too deeply/);
  assert.throws(
    () => render(`{{ if 0 }}${"{{ else if 0 }}".repeat(5000)}{{ end }}`),
    /nests too deeply/,
  );
  const json = `${"[".repeat(100_000)}${"]".repeat(100_000)}`;
  assert.equal(render("{{ fromJson .a }}", { a: json }), "<no value>");
});

test("malformed operands are rejected with Go's messages", () => {
  expectError("{{ 2006-01-02 }}", '1: bad number syntax: "2006-01"');
  expectError("{{ html. }}", "1: unexpected <.> in operand");
});
