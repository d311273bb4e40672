/**
 * Tests the template function printf. Expected values come from the documentation of Go's fmt
 * package.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { sprintf } from "./printf.ts";
import { Int, type Value } from "./values.ts";

const expectOutput = (format: string, args: readonly Value[], text: string) =>
  assert.equal(sprintf(format, args), text, format);
/** Creates a Go int. A plain number stands for a float64. */
const int = (value: number) => new Int(value);

test("sprintf() pads and truncates strings", () => {
  expectOutput("%s|%-5s|%5s|%.2s|%5.1s", ["a", "b", "c", "def", "ghi"], "a|b    |    c|de|    g");
  expectOutput("%q %x %X % x %#q", ['a"b', "hi", "hi", "hi", "c"], '"a\\"b" 6869 6869 68 69 `c`');
  expectOutput("%v %+v %05s", ["a", "b", "é"], "a b 0000é");
});

test("sprintf() formats integers", () => {
  expectOutput(
    "%d %5d|%-5d|%05d %+d % d",
    [1, 2, 3, -4, 5, 6].map(int),
    "1     2|3    |-0004 +5  6",
  );
  expectOutput(
    "%x %X %#x %o %#o %b %O",
    [255, 255, 255, 8, 8, 5, 8].map(int),
    "ff FF 0xff 10 010 101 0o10",
  );
  expectOutput("%c %q %U %v %.3d", [65, 65, 9786, 7, 7].map(int), "A 'A' U+263A 7 007");
});

test("sprintf() prints floats", () => {
  expectOutput(
    "%f %.2f %8.3f|%-8.1f|%08.3f %+.1f",
    [1.5, 6.284, 2.5, 2.25, -2.5, 1],
    "1.500000 6.28    2.500|2.2     |-002.500 +1.0",
  );
  expectOutput("%e %.2e %E", [123456.789, 0, 1e-7], "1.234568e+05 0.00e+00 1.000000E-07");
  expectOutput(
    "%g %g %.3g %.3g %.10g %v",
    [1e6, 100000, 1234.5678, 0.00001234, 1e6, 2.5],
    "1e+06 100000 1.23e+03 1.23e-05 1000000 2.5",
  );
  expectOutput("%f %5.1f %v %06.1f", [Infinity, -Infinity, NaN, Infinity], "+Inf  -Inf NaN   +Inf");
});

test("sprintf() prints a float's exact digits at a high precision", () => {
  expectOutput("%.20e", [1e23], "9.99999999999999916114e+22");
  expectOutput("%.15e %.14e", [1e23, 1e23], "9.999999999999999e+22 1.00000000000000e+23");
  expectOutput("%.20g %.16g %.20g", [0.1, 0.1, 100], "0.10000000000000000555 0.1 100");
});

test("sprintf() formats booleans, types, lists, maps and nil", () => {
  expectOutput("%t %v %T %T %T", [true, false, "a", 1.5, int(1)], "true false string float64 int");
  expectOutput("%v %d %s", [[1, "a", null], [int(1), int(2)], ["x"]], "[1 a <nil>] [1 2] [x]");
  expectOutput("%v %s", [{ b: 1, a: "x" }, new Int(3, "time.Weekday")], "map[a:x b:1] Wednesday");
  expectOutput("100%% %v", [undefined], "100% <nil>");
});

test("sprintf() keeps the decimal point and zeros with the # flag, and adds no sign for %+v", () => {
  expectOutput(
    "%+v|%#g|%#.3g|%#d|%+.1v",
    [int(5), 1.5, 1e6, 1.5, 2.5],
    "5|1.50000|1.00e+06|%!d(float64=1.50000)|2",
  );
  expectOutput("%T|%5.2T|%#X|%#x", [null, "a", 1.5, 1.5], "<nil>|   st|0X1.8P+00|0x1.8000p+00");
  expectOutput(
    "%d|%.0d|%#o|%.6U|%#U|%#U",
    [[null, 1], ...[0, 0, 9786, 10, 65].map(int)],
    "[<nil> %!d(float64=1)]||0|U+00263A|U+000A|U+0041 'A'",
  );
});

test("sprintf() supports * widths and argument indexes", () => {
  expectOutput("%*d|%-*d|%.*f", [int(4), int(1), int(3), int(2), int(1), 2.55], "   1|2  |2.5");
  expectOutput("%[2]s %[1]s %s", ["a", "b"], "b a b");
});

test("sprintf() prints Go's markers for format errors", () => {
  expectOutput("%d", ["hi"], "%!d(string=hi)");
  expectOutput("%s %t", [int(5), 1.5], "%!s(int=5) %!t(float64=1.5)");
  expectOutput("%d", [], "%!d(MISSING)");
  expectOutput("%d", [null], "%!d(<nil>)");
  expectOutput("x", ["a", int(1)], "x%!(EXTRA string=a, int=1)");
  expectOutput("%", [], "%!(NOVERB)");
  expectOutput("%!", [int(1)], "%!!(int=1)");
  expectOutput("%[5]d", [int(1)], "%!d(BADINDEX)");
  expectOutput("%*d", ["x", int(1)], "%!(BADWIDTH)1");
  // An oversized width or precision discards the rest of the format, including the verb.
  expectOutput("%2147483648d", [int(42)], "%!(NOVERB)%!(EXTRA int=42)");
  expectOutput("%.2147483648d", [int(42)], "%!(NOVERB)%!(EXTRA int=42)");
});
