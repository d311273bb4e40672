/**
 * Tests the parsing and formatting of byte sizes. Expected values come from Loki and from
 * go-humanize 1.0.1, which Loki uses.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { byteSizeError, parseByteSize, printBinarySize, printByteSize } from "./byte-size.ts";

test("parseByteSize() accepts decimal and binary units, ignoring case", () => {
  const check = (text: string, bytes: number) => assert.equal(parseByteSize(text), bytes, text);
  check("12", 12);
  check("1010", 1010);
  check("1,001", 1001);
  check("1 MiB", 1048576);
  check("1.5k", 1500);
  check("2MB", 2000000);
  check("501KiB", 513024);
  check("331B", 331);
  check("1 kb", 1000);
  check("1ki", 1024);
  check("3eb", 3e18);
  check("1.9b", 1);
});

test("parseByteSize() rejects invalid sizes with go-humanize's messages", () => {
  const check = (text: string, message: string) => {
    assert.equal(parseByteSize(text), undefined, text);
    assert.equal(byteSizeError(text), message);
  };
  check("3zz", "unhandled size name: zz");
  check("3 ZZ ", "unhandled size name: zz");
  check("-3", 'strconv.ParseFloat: parsing "": invalid syntax');
  check("zz", 'strconv.ParseFloat: parsing "": invalid syntax');
  check("1.2.3", 'strconv.ParseFloat: parsing "1.2.3": invalid syntax');
  check("20EB", "too large: 20EB");
});

test("printByteSize() keeps two digits and no space", () => {
  const check = (bytes: number, text: string) => assert.equal(printByteSize(bytes), text);
  check(0, "0B");
  check(9, "9B");
  check(10, "10B");
  check(1000, "1.0kB");
  check(1024, "1.0kB");
  check(1500, "1.5kB");
  check(1537, "1.5kB");
  check(123456, "124kB"); // First rounded to 123.5, then to the even neighbour.
  check(1500000, "1.5MB");
  check(10e9, "10GB");
  check(9_960_000, "10MB");
  check(64512, "64kB");
  check(6_350_000, "6.4MB");
});

test("printBinarySize() uses powers of 1024", () => {
  assert.equal(printBinarySize(2 * 1024 ** 3), "2.0 GiB");
  assert.equal(printBinarySize(500), "500 B");
  assert.equal(printBinarySize(0), "0 B");
  assert.equal(printBinarySize(65_000), "64 KiB");
});
