/** Tests that parseRequestUrl() handles request URLs with and without a host. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseRequestUrl } from "./request-url.ts";

const testParsesAs = (url: string, expected: string) =>
  test(`parseRequestUrl() of ${url} is ${expected}`, () =>
    assert.equal(parseRequestUrl({ url }).href, expected));

testParsesAs("http://loki:3100/ready?a=b", "http://loki:3100/ready?a=b");
testParsesAs("/ready?a=b", "http://localhost/ready?a=b");
testParsesAs("//evil/ready", "http://localhost//evil/ready");
