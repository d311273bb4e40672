/**
 * Tests the mapping of Go's TLS version and cipher suite names to OpenSSL's. The expected names
 * come from the IANA registry and OpenSSL's ciphers manual.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { tlsCiphers, toOpenSslVersion } from "./tls.ts";

test("toOpenSslVersion() accepts only TLS 1.2 and 1.3", () => {
  assert.equal(toOpenSslVersion("VersionTLS12"), "TLSv1.2");
  assert.equal(toOpenSslVersion("VersionTLS13"), "TLSv1.3");
  for (const name of ["VersionTLS10", "VersionTLS11", "TLSv1.2", "", "constructor"])
    assert.equal(toOpenSslVersion(name), undefined);
});

test("tlsCiphers() keeps the order and omits TLS 1.3 suites", () => {
  const cases: [string, readonly string[] | undefined][] = [
    ["", undefined],
    ["TLS_AES_128_GCM_SHA256", undefined],
    ["TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", ["ECDHE-RSA-AES256-GCM-SHA384"]],
    [
      "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, TLS_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
      ["ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-AES128-GCM-SHA256"],
    ],
  ];
  for (const [names, want] of cases) assert.deepEqual(tlsCiphers(names), want, names);
});
