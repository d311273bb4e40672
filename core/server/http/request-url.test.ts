/** Tests that parseRequestUrl() handles request URLs with and without a host. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRequestUrl } from "./request-url.ts";

const testCase = (url: string, want: string) =>
  test(`parseRequestUrl() of ${url} is ${want}`, () =>
    assert.equal(parseRequestUrl({ url }).href, want));

testCase("http://loki:3100/ready?a=b", "http://loki:3100/ready?a=b");
testCase("/ready?a=b", "http://localhost/ready?a=b");
testCase("//evil/ready", "http://localhost//evil/ready");
