/** Tests the TLS proxy with real certificates: admission, client identity and data transfer. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectPlain } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { type ConnectionOptions, connect, type TLSSocket } from "node:tls";
import { upgrade } from "../../../core/ports/http-server.ts";
import { listen } from "./serve.ts";
import { getClientCertificate, getPeerAddress, type ListeningTls, listenTls } from "./serve-tls.ts";
import { hasOpenssl, TestCertificates, WITHOUT_OPENSSL } from "./testing/certificates.ts";
import { until } from "./testing/until.ts";
import { startTlsProxy, type TlsProxyConfig } from "./tls-proxy.ts";

const folder = mkdtempSync(join(tmpdir(), "lokits-tls-"));
after(() => rmSync(folder, { recursive: true, force: true }));

const certificates = new TestCertificates(folder);
if (hasOpenssl) {
  for (const name of ["ca", "foreign"]) certificates.createAuthority(name);
  for (const name of ["server", "server2"]) certificates.issue(name, "ca");
  certificates.issue("anna", "ca", { subject: "/O=acme/CN=anna" });
  certificates.issue("bert", "ca", { subject: "/CN=bert/CN=second" });
  // Mallory claims Anna's name, but with a certificate from an untrusted CA.
  certificates.issue("mallory", "foreign", { subject: "/CN=anna" });
  certificates.issue("expired", "ca", { days: -1 });
}
const tlsTest = (name: string, run: () => Promise<void>) =>
  test(name, { skip: WITHOUT_OPENSSL }, run);

const readPem = (file: string) => certificates.text(file);
const keyPair = (name: string) => certificates.readKeyPair(name);
const tlsConfig = (overrides: Partial<TlsProxyConfig> = {}): TlsProxyConfig => ({
  ...keyPair("server"),
  ...overrides,
});
const clientAuthConfig = ({ areRequired }: { areRequired: boolean }) =>
  tlsConfig({ clients: { authority: readPem("ca.pem"), areRequired } });

type Fetch = (request: Request, env: unknown) => Response | Promise<Response>;

async function withServer(
  tls: TlsProxyConfig,
  run: (server: ListeningTls, port: number) => Promise<void>,
  fetch: Fetch = echoIdentity,
): Promise<void> {
  const server = await listenTls({
    hostname: "127.0.0.1",
    port: 0,
    maxBodyBytes: 1 << 26,
    tls,
    fetch,
  });
  try {
    await run(server, Number(new URL(server.url).port));
  } finally {
    await server.stop(0);
  }
}

function echoIdentity(request: Request, env: unknown): Response {
  const { commonNames, altNames, sha256 } = getClientCertificate(request, env) ?? {};
  return Response.json({ peer: getPeerAddress(request, env), commonNames, altNames, sha256 });
}

/**
 * Sends one request and returns the raw response, or "refused" if the connection fails or closes
 * without one.
 */
async function sendTls(
  port: number,
  options: ConnectionOptions = {},
  request = "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n",
): Promise<string> {
  const socket = connect({ port, host: "127.0.0.1", rejectUnauthorized: false, ...options });
  return await new Promise((resolve) => {
    let received = "";
    socket.on("data", (bytes) => {
      received += String(bytes);
    });
    socket.on("error", () => resolve("refused"));
    socket.on("close", () => resolve(received === "" ? "refused" : received));
    socket.write(request);
  });
}

tlsTest(
  "each request is given the client certificate and address of its own connection",
  async () => {
    await withServer(clientAuthConfig({ areRequired: true }), async (_server, port) => {
      const [anna, bert] = await Promise.all([
        sendTls(port, keyPair("anna")),
        sendTls(port, keyPair("bert")),
      ]);
      assert.match(
        anna,
        /\{"peer":"127.0.0.1","commonNames":\["anna"\],"altNames":\["DNS:localhost","IP:127.0.0.1","URI:spiffe:\/\/x\/anna"\],"sha256":"[\da-f]{64}"\}/,
      );
      assert.match(bert, /"commonNames":\["bert","second"\]/);
    });
  },
);

tlsTest("listenTls() gives the fingerprint that openssl gives", async () => {
  const printed = certificates.openssl(
    "x509",
    "-in",
    "anna.pem",
    "-noout",
    "-fingerprint",
    "-sha256",
  );
  const want = printed.split("=")[1]!.trim().replaceAll(":", "").toLowerCase();
  await withServer(clientAuthConfig({ areRequired: true }), async (_server, port) => {
    assert.match(await sendTls(port, keyPair("anna")), new RegExp(`"sha256":"${want}"`));
  });
});

tlsTest("untrusted, expired and missing certificates are rejected, as is plain HTTP", async () => {
  await withServer(clientAuthConfig({ areRequired: true }), async (_server, port) => {
    for (const name of ["mallory", "expired"])
      assert.equal(await sendTls(port, keyPair(name)), "refused", name);
    assert.equal(await sendTls(port), "refused");
    assert.equal(await sendPlain(port), "");
  });
});

tlsTest(
  "an invalid client certificate is rejected even when certificates are optional",
  async () => {
    await withServer(clientAuthConfig({ areRequired: false }), async (_server, port) => {
      assert.match(await sendTls(port, keyPair("anna")), /"commonNames":\["anna"\]/);
      assert.match(await sendTls(port), /\{"peer":"127.0.0.1"\}/);
      for (const name of ["mallory", "expired"])
        assert.equal(await sendTls(port, keyPair(name)), "refused", name);
    });
  },
);

tlsTest("a client certificate is ignored when no client CA is configured", async () => {
  await withServer(tlsConfig(), async (_server, port) => {
    assert.match(await sendTls(port, keyPair("mallory")), /\{"peer":"127.0.0.1"\}/);
  });
});

tlsTest("session resumption does not bypass the client certificate check", async () => {
  await withServer(clientAuthConfig({ areRequired: true }), async (_server, port) => {
    const socket = connect({
      port,
      host: "127.0.0.1",
      rejectUnauthorized: false,
      ...keyPair("anna"),
    });
    let session: Buffer | undefined;
    socket.on("session", (bytes) => {
      session = bytes;
    });
    socket.resume();
    socket.write("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
    await new Promise((resolve) => socket.on("close", resolve));
    // Offer Anna's session, if the server issued one, but no certificate.
    const options = session === undefined ? {} : { session };
    assert.equal(await sendTls(port, options), "refused");
  });
});

async function sendPlain(port: number): Promise<string> {
  const socket = connectPlain(port, "127.0.0.1");
  return await new Promise((resolve) => {
    let received = "";
    socket.on("data", (bytes) => {
      received += String(bytes);
    });
    socket.on("error", () => resolve(received));
    socket.on("close", () => resolve(received));
    socket.write("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  });
}

tlsTest("the backend HTTP server rejects connections that bypass the proxy", async () => {
  let backendPort = 0;
  const seen: string[] = [];
  const fetch = ({ url }: Request) => {
    seen.push(new URL(url).pathname);
    return new Response("ok");
  };
  const options = { hostname: "127.0.0.1", port: 0, maxBodyBytes: 1, tls: tlsConfig(), fetch };
  const server = await listenTls(options, (requested) => {
    const backend = listen(requested);
    backendPort = Number(new URL(backend.url).port);
    return backend;
  });
  await sendTls(Number(new URL(server.url).port));
  assert.match(await sendPlain(backendPort), /^HTTP\/1.1 403 /);
  assert.deepEqual(seen, ["/"]);
  await server.stop(0);
});

tlsTest(
  "renew() applies to new connections, and keeps the old certificate if the new one is invalid",
  async () => {
    await withServer(tlsConfig(), async (server, port) => {
      const servedCommonName = async () => {
        const socket = connect({ port, host: "127.0.0.1", rejectUnauthorized: false });
        await new Promise((resolve) => socket.once("secureConnect", resolve));
        const name = socket.getPeerCertificate().subject.CN;
        socket.destroy();
        return name;
      };
      assert.equal(await servedCommonName(), "server");
      const truncatedCert = readPem("server2.pem").slice(0, -40);
      for (const wrong of [
        { key: readPem("anna.key") },
        { key: "" },
        { cert: "no PEM" },
        { cert: "", key: "" },
        { cert: truncatedCert, key: readPem("server2.key") },
        { clients: { authority: "", areRequired: true } },
        { clients: { authority: readPem("ca.pem").slice(0, -40), areRequired: true } },
        { clients: { authority: readPem("server.key"), areRequired: true } },
      ]) {
        assert.throws(() => server.renew(tlsConfig(wrong)), JSON.stringify(wrong));
        assert.equal(await servedCommonName(), "server");
      }
      server.renew(keyPair("server2"));
      assert.equal(await servedCommonName(), "server2");
    });
  },
);

tlsTest("renew() with a new client CA rejects certificates from the old one", async () => {
  await withServer(clientAuthConfig({ areRequired: true }), async (server, port) => {
    server.renew(tlsConfig({ clients: { authority: readPem("foreign.pem"), areRequired: true } }));
    assert.equal(await sendTls(port, keyPair("anna")), "refused");
    assert.match(await sendTls(port, keyPair("mallory")), /"commonNames":\["anna"\]/);
  });
});

tlsTest("the minimum TLS version and the cipher list are enforced", async () => {
  const tls11 = { minVersion: "TLSv1", maxVersion: "TLSv1.1" } as const;
  const tls12 = { maxVersion: "TLSv1.2" } as const;
  await withServer(tlsConfig(), async (_server, port) => {
    assert.equal(await sendTls(port, tls11), "refused");
    assert.match(await sendTls(port, tls12), /200 OK/);
  });
  await withServer(tlsConfig({ minVersion: "TLSv1.3" }), async (_server, port) => {
    assert.equal(await sendTls(port, tls12), "refused");
    assert.match(await sendTls(port), /200 OK/);
  });
  const allowedCipher = "ECDHE-ECDSA-AES256-GCM-SHA384";
  const otherCipher = "ECDHE-ECDSA-AES128-GCM-SHA256";
  await withServer(tlsConfig({ ciphers: allowedCipher }), async (_server, port) => {
    assert.match(await sendTls(port, { ...tls12, ciphers: allowedCipher }), /200 OK/);
    assert.equal(await sendTls(port, { ...tls12, ciphers: otherCipher }), "refused");
  });
});

tlsTest("a client that never starts the handshake is disconnected", async () => {
  const proxy = await startTlsProxy({
    hostname: "127.0.0.1",
    port: 0,
    tls: tlsConfig(),
    // The backend is never contacted, because no handshake succeeds.
    backendPort: 1,
    handshakeTimeoutMs: 50,
  });
  const socket = connectPlain(proxy.port, "127.0.0.1");
  await new Promise((resolve) => socket.once("close", resolve));
  proxy.close();
});

tlsTest(
  "a rejected handshake is reported with its reason, whether or not certificates are required",
  async () => {
    // The wording differs because a required certificate is rejected by the handshake, and an
    // optional one by the proxy's own check.
    for (const [areRequired, reason] of [
      [true, "certificate has expired"],
      [false, "cert has expired"],
    ] as const) {
      const reported: string[] = [];
      const proxy = await startTlsProxy({
        hostname: "127.0.0.1",
        port: 0,
        tls: clientAuthConfig({ areRequired }),
        // The backend is never contacted, because every client is rejected.
        backendPort: 1,
        onHandshakeError: ({ code, reason: why }, address) =>
          reported.push(`${code} ${why} ${address}`),
      });
      assert.equal(await sendTls(proxy.port, keyPair("expired")), "refused");
      await until("the rejection is reported", () => reported.length > 0);
      assert.deepEqual(reported, [`CERT_HAS_EXPIRED ${reason} 127.0.0.1`]);
      await sendPlain(proxy.port);
      assert.equal(reported.at(-1), "ERR_SSL_HTTP_REQUEST http request 127.0.0.1");
      proxy.close();
    }
  },
);

tlsTest("listenTls() fails if the port is in use", async () => {
  await withServer(tlsConfig(), async (_server, port) => {
    const again = {
      hostname: "127.0.0.1",
      port,
      maxBodyBytes: 1,
      tls: tlsConfig(),
      fetch: echoIdentity,
    };
    await assert.rejects(listenTls(again), /EADDRINUSE/);
  });
});

tlsTest("large request and response bodies pass through unchanged", async () => {
  const body = new Uint8Array(8 << 20).map((_byte, index) => (index * 31 + (index >> 8)) & 0xff);
  await withServer(
    tlsConfig(),
    async ({ url }) => {
      const tls = { ca: readPem("ca.pem") };
      const response = await fetch(url, { method: "POST", body, tls });
      assert.deepEqual(Buffer.compare(Buffer.from(await response.arrayBuffer()), body), 0);
    },
    async (request) => new Response(await request.arrayBuffer()),
  );
});

tlsTest("a client that stops reading applies backpressure to the response", async () => {
  let pulled = 0;
  const piece = new Uint8Array(1 << 16);
  const endless = () =>
    new Response(
      new ReadableStream<Uint8Array>({
        pull: (controller) => {
          pulled += piece.length;
          controller.enqueue(piece);
        },
      }),
    );
  await withServer(
    tlsConfig(),
    async (_server, port) => {
      const socket = requestWithoutReading(port);
      await until("the response body is no longer pulled", async () => {
        const before = pulled;
        await Bun.sleep(100);
        return before > 0 && pulled === before;
      });
      assert.ok(pulled < 64 << 20, `${pulled} bytes were made for a client that takes none`);
      socket.destroy();
    },
    endless,
  );
});

function requestWithoutReading(port: number): TLSSocket {
  const socket = connect({ port, host: "127.0.0.1", rejectUnauthorized: false });
  socket.on("error", () => {});
  socket.once("secureConnect", () => {
    socket.pause();
    socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
  });
  return socket;
}

tlsTest("the request's signal aborts when the client disconnects", async () => {
  let isAborted = false;
  let requested = false;
  await withServer(
    tlsConfig(),
    async (_server, port) => {
      const socket = connect({ port, host: "127.0.0.1", rejectUnauthorized: false });
      socket.on("error", () => {});
      socket.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n");
      await until("the request arrives", () => requested);
      socket.destroy();
      await until("the client has gone", () => isAborted);
    },
    (request) => {
      requested = true;
      return new Promise((resolve) => {
        request.signal.addEventListener("abort", () => {
          isAborted = true;
          resolve(new Response(""));
        });
      });
    },
  );
});

tlsTest("WebSockets go through, with the certificate of their client", async () => {
  const send = (request: Request, env: unknown) => {
    const name = getClientCertificate(request, env)?.commonNames.join() ?? "nobody";
    const upgraded = upgrade(request, env, async (socket) => {
      await socket.send(name);
      socket.close(1000, "done");
    });
    return upgraded ?? new Response("no", { status: 400 });
  };
  await withServer(
    clientAuthConfig({ areRequired: true }),
    async ({ url }) => {
      const tls = { ca: readPem("ca.pem"), ...keyPair("anna") };
      // Bun accepts options where the standard type declares a list of protocols.
      const socket = new WebSocket(url.replace("https", "wss"), { tls } as unknown as string[]);
      const message = await new Promise((resolve) => {
        socket.onmessage = ({ data }) => resolve(data);
        socket.onclose = () => resolve("closed");
      });
      assert.equal(message, "anna");
    },
    send,
  );
});

tlsTest("stop() completes in-flight responses and rejects new connections", async () => {
  let finish = () => {};
  const mayFinish = new Promise<void>((resolve) => {
    finish = resolve;
  });
  let requested = false;
  const server = await listenTls({
    hostname: "127.0.0.1",
    port: 0,
    maxBodyBytes: 1,
    tls: tlsConfig(),
    fetch: async () => {
      requested = true;
      await mayFinish;
      return new Response("the end");
    },
  });
  const port = Number(new URL(server.url).port);
  const response = sendTls(port);
  await until("the request arrives", () => requested);
  const stopped = server.stop(10_000);
  await until("new connections are rejected", async () => (await sendTls(port)) === "refused");
  finish();
  assert.match(await response, /the end/);
  await stopped;
});

tlsTest("stop() closes idle connections without truncating an active response", async () => {
  const size = 4 << 20;
  const server = await listenTls({
    hostname: "127.0.0.1",
    port: 0,
    maxBodyBytes: 1,
    tls: tlsConfig(),
    fetch: () => new Response(new Uint8Array(size)),
  });
  const port = Number(new URL(server.url).port);
  const idle = connect({ port, host: "127.0.0.1", rejectUnauthorized: false });
  const ended = new Promise((resolve) => idle.once("close", resolve));
  idle.on("error", () => {});
  await new Promise((resolve) => idle.once("secureConnect", resolve));
  const response = fetch(server.url, { tls: { ca: readPem("ca.pem") } });
  const { body } = await response;
  const reader = body!.getReader();
  let got = (await reader.read()).value?.length ?? 0;
  const stopped = server.stop(10_000);
  for (;;) {
    const { done, value } = await reader.read();
    if (done) break;
    got += value.length;
  }
  assert.equal(got, size);
  await stopped;
  await ended;
});
