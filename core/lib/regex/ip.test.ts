/** Tests LogQL's ip() filter. The cases come from Loki, and the IPv6 notations from RFC 4291. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { BadRequest } from "../../model/errors.ts";
import { compileIp } from "./ip.ts";

const assertFinds = (pattern: string, text: string, found: boolean) =>
  assert.equal(compileIp(pattern).test(text), found, `${pattern} in ${text}`);

test("compileIp() finds addresses of a range", () => {
  const range = "192.168.0.1-192.168.0.9";
  assertFinds(range, "192.168.0.5", true);
  assertFinds(range, "192.168.0.1 and more", true);
  assertFinds(range, "x192.168.0.5", true);
  // The trailing dot is read as part of the address, which makes it invalid.
  assertFinds(range, "192.168.0.5.", false);
  assertFinds(range, "192.168.0.55", false);
  assertFinds(range, "192.168.0.10", false);
  // An IPv4-mapped address counts as IPv6, so it is outside every IPv4 range.
  assertFinds(range, "::ffff:192.168.0.5", false);
  assertFinds(range, "1.2.3.4 192.168.0.9", true);
  assertFinds(range, "", false);
  assertFinds(range, "none", false);
});

test("compileIp() finds addresses of a prefix", () => {
  assertFinds("192.168.0.0/16", "a 192.168.3.4 b", true);
  assertFinds("192.168.0.0/16", "192.169.0.0", false);
  assertFinds("192.168.7.7/16", "192.168.0.0", true);
  assertFinds("10.0.0.0/8", "10.255.255.255", true);
  assertFinds("10.0.0.0/8", "11.0.0.0", false);
  assertFinds("0.0.0.0/0", "255.255.255.255", true);
  assertFinds("0.0.0.0/0", "2001:db8::1", false);
  assertFinds("1.2.3.4/32", "1.2.3.4", true);
  assertFinds("2001:db8::/32", "at 2001:db8:ffff::7", true);
  assertFinds("2001:db8::/32", "2001:db9::1", false);
  assertFinds("2001:db8::/100", "2001:db8::0fff:ffff", true);
  assertFinds("2001:db8::/100", "2001:db8::1fff:ffff", false);
  assertFinds("::/0", "fe80::1%eth0", true);
});

test("compileIp() finds a single address", () => {
  assertFinds("10.0.0.1", "addr=10.0.0.1,", true);
  assertFinds("10.0.0.1", "addr=10.0.0.01", false);
  assertFinds("2001:db8::1", "[2001:0DB8:0:0:0:0:0:1]:80", true);
  assertFinds("2001:db8::1", "2001:db8:0:0::0:1", true);
  assertFinds("2001:db8::1", "2001:db8:0:0:0:0:0:0:1", false);
  assertFinds("2001:db8::1", "2001:db8:::1", false);
  assertFinds("::ffff:1.2.3.4", "x ::ffff:1.2.3.4 y", true);
  assertFinds("::ffff:1.2.3.4", "1.2.3.4", false);
  assertFinds("1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7:8", true);
  assertFinds("::1", "::1", true);
  assertFinds("::1", "addr=::1", true);
  assertFinds("::1", "::12", false);
  assertFinds("1::", "to 1::", true);
  assertFinds("::1", "  ::1  ", true);
});

test("compileIp() rejects invalid patterns", () => {
  const assertRejected = (pattern: string) =>
    assert.throws(
      () => compileIp(pattern),
      new BadRequest(`ip: invalid pattern: ${JSON.stringify(pattern)}`),
      pattern,
    );
  assertRejected("xx");
  assertRejected("");
  assertRejected("1.2.3");
  assertRejected("1.2.3.256");
  assertRejected("01.2.3.4");
  assertRejected("1.2.3.4/33");
  assertRejected("1.2.3.4/");
  assertRejected("::1/129");
  assertRejected("1.2.3.4 - 1.2.3.9");
  assertRejected("1.2.3.9-1.2.3.4");
  assertRejected("1.2.3.4-::5");
  assertRejected("1:2:3:4:5:6:7");
  assertRejected("1::2::3");
  assertRejected("1:2:3:4:5:6:7::8:9");
  assertRejected("12345::");
  assertRejected("::1.2.3.4.5");
});

test("testBytes() reads only the given range", () => {
  const text = new TextEncoder().encode("10.0.0.1 10.0.0.2");
  const ip = compileIp("10.0.0.1");
  assert.equal(ip.testBytes(text, 0, 8), true);
  assert.equal(ip.testBytes(text, 1, text.length), false);
  assert.equal(ip.testBytes(text, 0, 7), false);
  assert.equal(compileIp("10.0.0.2").testBytes(text, 9, text.length), true);
});
