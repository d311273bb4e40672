/** Tests AWS web identity credentials with both S3 drivers, against local STS and S3 servers. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { isolateAwsEnvironment } from "../../../scripts/integration/aws-environment.ts";
import { openConfiguredStore } from "../../../scripts/integration/configured-store.ts";
import { MockS3 } from "../../../scripts/integration/mock-s3.ts";
import { systemDeps } from "../../../scripts/integration/remote-store-tests.ts";
import { startTokenServer, stsResponse } from "../../../scripts/integration/token-server.ts";
import { webIdentityTests } from "../../../scripts/integration/web-identity-tests.ts";
import { makeFetchS3Store } from "../s3/object-store.ts";
import { chainCredentials } from "./credentials.ts";
import { makeS3Store } from "./object-store.ts";

// The environment is isolated now, and the returned function restores it after the tests.
after(isolateAwsEnvironment());

/** The SDK is configured through environment variables, as on EKS. */
for (const [name, make] of [
  ["s3", makeS3Store],
  ["fetch-s3", makeFetchS3Store],
] as const) {
  webIdentityTests(name, (settings, { roleArn, tokenFile, stsEndpoint, clock }) => {
    process.env["AWS_ROLE_ARN"] = roleArn;
    process.env["AWS_WEB_IDENTITY_TOKEN_FILE"] = tokenFile;
    process.env["AWS_ENDPOINT_URL_STS"] = stsEndpoint;
    const credentials = chainCredentials({ region: "us-east-1" }, {}, clock);
    return make(settings, { ...systemDeps, credentials });
  });
}

test("sts_endpoint is used, and InvalidIdentityToken is retried but AccessDenied is not", async () => {
  // STS fails once with each code, and then issues keys with the ID "ROLE".
  const codes = ["AccessDenied", "InvalidIdentityToken"];
  await using sts = await startTokenServer(({ fields }) => {
    const code = codes.shift();
    const xml = `<ErrorResponse><Error><Code>${code}</Code></Error></ErrorResponse>`;
    return code === undefined
      ? stsResponse(fields["Action"]!, "ROLE")
      : new Response(xml, { status: 400 });
  });
  process.env["AWS_ROLE_ARN"] = "arn:aws:iam::123456789012:role/r";
  // Any readable file serves as the token, because this STS does not check it.
  process.env["AWS_WEB_IDENTITY_TOKEN_FILE"] = import.meta.filename;
  const service = await new MockS3("mock").listen();
  try {
    await service.makeBucket("logs");
    const s3 = {
      endpoint: service.endpoint,
      bucket_name: "logs",
      region: "us-east-1",
      sts_endpoint: sts.url,
    };
    const store = await openConfiguredStore("s3", {
      use_thanos_objstore: true,
      object_store: { s3 },
    });
    await assert.rejects(store.get("a"), /NoCredentials: AccessDenied/);
    assert.equal(await store.get("a"), undefined);
    assert.match(service.requests[0]!.headers.authorization!, /Credential=ROLE/);
  } finally {
    await service.close();
  }
});
