/**
 * Tests Go-compatible parsing and formatting of floats. Expected values come from Loki and from the
 * documentation of Go's strconv and fmt.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { floatError, formatFixed, formatFloat, formatV, parseGoFloat } from "./float.ts";
import { roundToDigits } from "./float-digits.ts";

test("formatV() uses exponent notation below 1e-4 and from 1e6", () => {
  const check = (value: number, text: string) => assert.equal(formatV(value), text);
  check(0, "0");
  check(-0, "-0");
  check(1536, "1536");
  check(100000, "100000");
  check(123456, "123456");
  check(1000000, "1e+06");
  check(2000000, "2e+06");
  check(1234567, "1.234567e+06");
  check(123456789, "1.23456789e+08");
  check(3723.5, "3723.5");
  check(637142, "637142");
  check(1e21, "1e+21");
  check(1e100, "1e+100");
  check(0.0001, "0.0001");
  check(0.00001, "1e-05");
  check(-0.000015, "-1.5e-05");
  check(NaN, "NaN");
  check(Infinity, "+Inf");
  check(-Infinity, "-Inf");
});

test("formatFloat() never has an exponent", () => {
  const check = (value: number, text: string) => assert.equal(formatFloat(value), text);
  check(0, "0");
  check(1e21, "1000000000000000000000");
  check(1.5e22, "15000000000000000000000");
  check(-1e-7, "-0.0000001");
  check(1.25e-9, "0.00000000125");
  check(0.04166679166666666, "0.04166679166666666");
  check(NaN, "NaN");
  check(Infinity, "+Inf");
});

test("formatFloat() and formatV() read back as the same double", async () => {
  await fc.assert(
    fc.property(fc.double(), (value) => {
      assert.ok(Object.is(parseGoFloat(formatFloat(value)), value));
      assert.ok(Object.is(parseGoFloat(formatV(value)), value));
    }),
    { seed: 3 },
  );
});

test("formatFixed() rounds the exact value, ties to even", () => {
  const check = (value: number, places: number, text: string) =>
    assert.equal(formatFixed(value, places), text);
  check(0.0000001, 6, "0.000000");
  check(1, 6, "1.000000");
  check(0.5, 0, "0");
  check(1.5, 0, "2");
  check(2.5, 0, "2");
  check(-2.5, 0, "-2");
  check(5.678, 2, "5.68");
  check(1.005, 2, "1.00");
  check(0.125, 2, "0.12");
  check(1e22, 1, "10000000000000000000000.0");
  check(-0, 1, "-0.0");
});

test("roundToDigits() gives digits and exponent", () => {
  assert.deepEqual(roundToDigits(9.996, 3), { sign: "", digits: "100", exponent: 1 });
  assert.deepEqual(roundToDigits(-123456, 2), { sign: "-", digits: "12", exponent: 5 });
  assert.deepEqual(roundToDigits(5e-324, 3), { sign: "", digits: "494", exponent: -324 });
});

test("parseGoFloat() accepts the same syntax as strconv.ParseFloat", () => {
  const check = (text: string, value: number) =>
    assert.ok(Object.is(parseGoFloat(text), value), text);
  check("1", 1);
  check("-1.5", -1.5);
  check("+.5", 0.5);
  check("5.", 5);
  check("1e3", 1000);
  check("1_000", 1000);
  check("1_23.50_0_0e+1_2", 1.235e14);
  check("017", 17);
  check("Inf", Infinity);
  check("-infinity", -Infinity);
  check("nan", NaN);
  check("0x1p4", 16);
  check("0x_1_0p0", 16);
  check("-0x1.8p1", -3);
  check("0x1.fffffffffffffp1023", 1.7976931348623157e308);
  check("0x1p-1074", 5e-324);
  check("0x1p-1075", 0);
  check("0x1.8p-1075", 5e-324);
  check("-0", -0);
  check("1e-400", 0);
});

test("parseGoFloat() rejects invalid input with strconv's messages", () => {
  const check = (text: string, reason = "invalid syntax") => {
    assert.equal(parseGoFloat(text), undefined, text);
    assert.equal(floatError(text), `strconv.ParseFloat: parsing "${text}": ${reason}`);
  };
  check("");
  check("x");
  check(" 2");
  check("0x1F");
  check("0x1");
  check("0xp1");
  check("_1");
  check("1_");
  check("1__0");
  check("123._5");
  check("1e");
  check(".");
  check("infinit");
  check("+nan");
  check("1E400", "value out of range");
  check("0x1p2000", "value out of range");
});
