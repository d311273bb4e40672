/** Tests gRPC over mutual TLS. */
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "node:tls";
import { RPC_CODES } from "../../../core/ports/rpc.ts";
import { TestCertificates, WITHOUT_OPENSSL } from "../../runtime/bun/testing/certificates.ts";
import { type ClientTls, GrpcDialer } from "./dialer.ts";
import { listenGrpc } from "./server.ts";

const SIZE_LIMITS = { maxReceiveBytes: 1 << 20, maxSendBytes: 1 << 20 };

test("server and client each reject a missing or untrusted certificate", {
  skip: WITHOUT_OPENSSL,
}, async () => {
  const folder = mkdtempSync(join(tmpdir(), "lokits-grpc-"));
  const read = (name: string) => readFileSync(join(folder, name));
  const certificates = new TestCertificates(folder);
  certificates.createAuthority("ours");
  certificates.createAuthority("strangers");
  certificates.issue("ingester", "ours");
  certificates.issue("querier", "ours");
  certificates.issue("guest", "strangers");
  const keyPair = (name: string) => ({ cert: read(`${name}.pem`), key: read(`${name}.key`) });
  const listener = await listenGrpc(
    { "/a.B/Echo": { unary: async (request) => request } },
    {
      hostname: "127.0.0.1",
      port: 0,
      ...SIZE_LIMITS,
      tls: { ...keyPair("ingester"), clientCa: read("ours.pem") },
    },
  );
  const callEcho = async (tls: ClientTls | undefined) => {
    const peer = new GrpcDialer({ ...SIZE_LIMITS, tls }).connect(listener.address);
    try {
      return await peer.unary("/a.B/Echo", Uint8Array.of(1), { timeoutMs: 5000 });
    } finally {
      peer.close();
    }
  };
  const rejected = { code: RPC_CODES.unavailable };
  try {
    const ca = read("ours.pem");
    assert.deepEqual([...(await callEcho({ ca, ...keyPair("querier") }))], [1]);
    // The server rejects a missing and an untrusted certificate. Then the client distrusts the
    // server.
    await assert.rejects(callEcho({ ca }), rejected);
    await assert.rejects(callEcho({ ca, ...keyPair("guest") }), rejected);
    await assert.rejects(callEcho({ ca: read("strangers.pem"), ...keyPair("querier") }), rejected);
    // `serverName` must be a name in the server's certificate.
    const named = { ca, ...keyPair("querier"), serverName: "localhost" };
    assert.deepEqual([...(await callEcho(named))], [1]);
    await assert.rejects(callEcho({ ...named, serverName: "elsewhere" }), rejected);
    // A client without TLS is rejected too.
    await assert.rejects(callEcho(undefined), rejected);
  } finally {
    await listener.stop(0);
    rmSync(folder, { recursive: true });
  }
});

test("the server enforces its minimum TLS version", { skip: WITHOUT_OPENSSL }, async () => {
  const folder = mkdtempSync(join(tmpdir(), "lokits-grpc-"));
  const read = (name: string) => readFileSync(join(folder, name));
  const certificates = new TestCertificates(folder);
  certificates.createAuthority("ours");
  certificates.issue("member", "ours");
  const acceptsTls12 = async (minVersion: "TLSv1.2" | "TLSv1.3") => {
    const tls = { cert: read("member.pem"), key: read("member.key"), minVersion };
    const listener = await listenGrpc({}, { hostname: "127.0.0.1", port: 0, ...SIZE_LIMITS, tls });
    const port = Number(listener.address.split(":")[1]);
    const ca = read("ours.pem");
    const socket = connect({
      host: "127.0.0.1",
      port,
      ca,
      maxVersion: "TLSv1.2",
      ALPNProtocols: ["h2"],
    });
    const isAccepted = await new Promise((resolve) => {
      socket.once("secureConnect", () => resolve(true));
      for (const event of ["error", "close"]) socket.on(event, () => resolve(false));
    });
    socket.destroy();
    await listener.stop(0);
    return isAccepted;
  };
  try {
    assert.deepEqual([await acceptsTls12("TLSv1.2"), await acceptsTls12("TLSv1.3")], [true, false]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
