/**
 * Sets up an account in moto, the AWS emulator: a role with a minimal policy, and an STS proxy that
 * records requests.
 */
import { createServer, type IncomingMessage } from "node:http";
import type { S3Service } from "./s3-service.ts";

export const ROLE_ARN = "arn:aws:iam::123456789012:role/AWS-Loki-Role";

/** The signature is a dummy. moto uses this header to identify the service. */
const IAM_AUTHORIZATION =
  "AWS4-HMAC-SHA256 Credential=x/20231101/us-east-1/iam/aws4_request, SignedHeaders=host, Signature=x";

/** Creates the role ROLE_ARN with minimal permissions on one bucket. */
export async function createBucketRole(moto: S3Service, bucket: string): Promise<void> {
  const anyone = { Effect: "Allow", Action: "sts:AssumeRoleWithWebIdentity", Principal: "*" };
  const policy = {
    Version: "2012-10-17",
    Statement: [
      {
        Sid: "LokiStorage",
        Effect: "Allow",
        Action: ["s3:ListBucket", "s3:PutObject", "s3:GetObject", "s3:DeleteObject"],
        Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`],
      },
    ],
  };
  const RoleName = "AWS-Loki-Role";
  await callIam(moto, {
    Action: "CreateRole",
    RoleName,
    AssumeRolePolicyDocument: JSON.stringify({ Version: "2012-10-17", Statement: [anyone] }),
  });
  await callIam(moto, {
    Action: "PutRolePolicy",
    RoleName,
    PolicyName: "AWSLokiS3",
    PolicyDocument: JSON.stringify(policy),
  });
}

async function callIam({ endpoint }: S3Service, call: Record<string, string>): Promise<void> {
  const response = await fetch(endpoint, {
    method: "POST",
    headers: { authorization: IAM_AUTHORIZATION },
    body: new URLSearchParams({ Version: "2010-05-08", ...call }),
  });
  if (!response.ok) throw new Error(`moto: ${call["Action"]}: ${await response.text()}`);
}

/** Makes moto check signatures and permissions. */
export async function enforcePermissions({ endpoint }: S3Service): Promise<void> {
  // The body is the number of requests that moto still allows without authentication.
  const response = await fetch(`${endpoint}/moto-api/reset-auth`, { method: "POST", body: "0" });
  if (!response.ok) throw new Error(`moto: reset-auth: status ${response.status}`);
}

export interface StsProxy {
  readonly endpoint: string;
  /** The web identity tokens that were exchanged, in order. */
  readonly tokens: readonly string[];
  /** The lifetime of new credentials. Undefined keeps moto's default. */
  credentialLifetimeMs: number | undefined;
  close(): Promise<void>;
}

/**
 * Starts a proxy in front of moto's STS. It records tokens and can override when credentials
 * expire.
 */
export async function startStsProxy(moto: S3Service): Promise<StsProxy> {
  const tokens: string[] = [];
  const server = createServer(async (request, response) => {
    const body = await readBody(request);
    tokens.push(new URLSearchParams(body).get("WebIdentityToken") ?? "");
    // Without an AWS host name, moto needs the Authorization header to identify the service.
    const headers = {
      "content-type": "application/x-www-form-urlencoded",
      authorization: STS_AUTHORIZATION,
    };
    const upstream = await fetch(moto.endpoint, { method: "POST", headers, body });
    const xml = await upstream.text();
    const expiration = new Date(Date.now() + (proxy.credentialLifetimeMs ?? 0)).toISOString();
    response.writeHead(upstream.status, { "content-type": "text/xml" });
    response.end(
      proxy.credentialLifetimeMs === undefined
        ? xml
        : xml.replace(/<Expiration>[^<]*/, () => `<Expiration>${expiration}`),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  const proxy: StsProxy = {
    endpoint: `http://127.0.0.1:${typeof address === "object" ? address?.port : 0}`,
    tokens,
    credentialLifetimeMs: undefined,
    close: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
  return proxy;
}

const STS_AUTHORIZATION = IAM_AUTHORIZATION.replace("/iam/", "/sts/");

async function readBody(message: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of message) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString();
}
