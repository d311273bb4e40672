/** Tests type inference and value normalisation for detected log fields. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type FieldType,
  inferFieldType,
  mergeFieldTypes,
  normalizeFieldValue,
} from "./field-type.ts";

test("inferFieldType() returns the narrowest type", () => {
  const assertType = (text: string, expected: FieldType) =>
    assert.equal(inferFieldType(text), expected, text);
  assertType("200", "int");
  assertType("-7", "int");
  assertType("0.037", "float");
  assertType("1e3", "float");
  assertType("true", "boolean");
  assertType("False", "boolean");
  assertType("15ms", "duration");
  assertType("1m30s", "duration");
  assertType("1.5MB", "bytes");
  assertType("10 KiB", "bytes");
  assertType("", "string");
  assertType("inf", "string");
  assertType("nan", "string");
  assertType("GET", "string");
  assertType("10.0.0.1", "string");
  assertType("2023-10-28", "string");
  // A value of more than 64 characters is always a string.
  assertType("9".repeat(65), "string");
});

test("mergeFieldTypes() returns a type that covers both", () => {
  const assertMerged = (a: FieldType | undefined, b: FieldType, expected: FieldType) =>
    assert.equal(mergeFieldTypes(a, b), expected);
  assertMerged(undefined, "int", "int");
  assertMerged("int", "int", "int");
  assertMerged("int", "float", "float");
  assertMerged("float", "int", "float");
  assertMerged("int", "string", "string");
  assertMerged("duration", "bytes", "string");
  assertMerged("duration", "int", "string");
});

test("normalizeFieldValue() normalizes sizes and nothing else", () => {
  assert.deepEqual(["0KB", "1KB", "2KB"].map(normalizeFieldValue), ["0B", "1.0kB", "2.0kB"]);
  for (const text of ["1000", "5m", "12e", "DB"]) assert.equal(normalizeFieldValue(text), text);
});
