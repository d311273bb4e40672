/** Tests proxy selection from the HTTP_PROXY, HTTPS_PROXY and NO_PROXY environment variables. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveProxy } from "./proxy.ts";

const PROXY = "http://proxy:3128";
const isProxied = (noProxy: string, url: string) =>
  resolveProxy(new URL(url), { HTTP_PROXY: PROXY, HTTPS_PROXY: PROXY, NO_PROXY: noProxy }) !==
  undefined;

test("resolveProxy() picks the variable by scheme and prefers upper case", () => {
  const env = { HTTP_PROXY: "http://a", https_proxy: "b:1", http_proxy: "http://c" };
  assert.equal(resolveProxy(new URL("http://host"), env), "http://a");
  assert.equal(resolveProxy(new URL("https://host"), env), "http://b:1");
  assert.equal(resolveProxy(new URL("wss://host"), env), "http://b:1");
  assert.equal(resolveProxy(new URL("https://host"), { HTTP_PROXY: "http://a" }), undefined);
  assert.equal(
    resolveProxy(new URL("http://host"), { HTTP_PROXY: "", http_proxy: "c" }),
    "http://c",
  );
});

test("resolveProxy() reads NO_PROXY as Go does", () => {
  const direct: [noProxy: string, url: string][] = [
    ["*", "http://far.example"],
    ["example.com", "http://example.com"],
    ["example.com", "https://s3.eu.example.com:9000/x"],
    [".example.com", "http://a.example.com"],
    ["*.example.com", "http://a.example.com"],
    ["other , EXAMPLE.com ", "http://example.com."],
    ["example.com:9000", "http://example.com:9000"],
    ["example.com:443", "https://example.com"],
    ["10.0.0.0/8", "http://10.1.2.3"],
    ["10.1.2.3", "http://10.1.2.3:9000"],
    ["10.1.2.3:9000", "http://10.1.2.3:9000"],
    ["fd00::/8", "http://[fd12::1]"],
    ["[fd12::1]:9000", "http://[fd12::1]:9000"],
    ["fd12::1", "http://[fd12::1]"],
    ["", "http://localhost:3100"],
    ["", "http://127.9.9.9"],
    ["", "http://[::1]:9000"],
  ];
  for (const [noProxyValue, url] of direct)
    assert.equal(isProxied(noProxyValue, url), false, `${noProxyValue} and ${url}`);
  const proxied: typeof direct = [
    ["", "http://example.com"],
    ["example.com", "http://badexample.com"],
    [".example.com", "http://example.com"],
    ["*.example.com", "http://example.com"],
    ["example.com:9000", "http://example.com"],
    ["10.0.0.0/8", "http://11.1.2.3"],
    ["10.0.0.0/99,nonsense/8", "http://10.1.2.3"],
    ["10.0.0.0/8", "http://host.10.example"],
  ];
  for (const [noProxyValue, url] of proxied)
    assert.equal(isProxied(noProxyValue, url), true, `${noProxyValue} and ${url}`);
});
