/**
 * Starts a MinIO server for tests. The test user may only list, put, get and delete objects, as in
 * a least-privilege deployment.
 */
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Signer, UNSIGNED_PAYLOAD } from "../../adapters/objstore/s3/sign.ts";
import { eventually } from "../../cmd/testing/external-programs.ts";
import { startEmulator, TOOLS_DIR } from "./emulator.ts";
import { freePort } from "./free-port.ts";
import type { S3Service } from "./s3-service.ts";

/** The reason to skip tests when `startMinio` returns undefined. It is never false. */
export const WITHOUT_MINIO = "MinIO is not installed (.ci/run installs it)";

const ROOT_KEYS = { accessKeyId: "rootuser", secretAccessKey: "rootsecret" };
const USER_KEYS = { accessKeyId: "loki", secretAccessKey: "lokisecret" };
/** The credentials of the user that `hasReader` adds, who may only list and get. */
export const MINIO_READER_KEYS = { accessKeyId: "reader", secretAccessKey: "readersecret" };
const READ_ACTIONS = ["s3:ListBucket", "s3:GetObject"];

/** Returns undefined if MinIO is not installed. */
export async function startMinio({
  hasReader = false,
} = {}): Promise<Required<S3Service> | undefined> {
  const folder = await mkdtemp(join(tmpdir(), "lokits-minio-"));
  const address = `127.0.0.1:${await freePort()}`;
  const endpoint = `http://${address}`;
  const env = {
    HOME: folder,
    MINIO_ROOT_USER: ROOT_KEYS.accessKeyId,
    MINIO_ROOT_PASSWORD: ROOT_KEYS.secretAccessKey,
    MINIO_BROWSER: "off",
    MINIO_UPDATE: "off",
    // This defines `test`, the alias by which the `mc` commands below name this server.
    MC_HOST_test: `http://${ROOT_KEYS.accessKeyId}:${ROOT_KEYS.secretAccessKey}@${address}`,
  };
  const server = await startEmulator(
    "minio/bin/minio",
    ["server", "--address", address, join(folder, "data")],
    endpoint,
    env,
  );
  const close = async () => {
    await server?.close();
    await rm(folder, { recursive: true, force: true });
  };
  if (server === undefined) return void (await close());
  const admin = (...args: string[]) =>
    promisify(execFile)(join(TOOLS_DIR, "minio/bin/mc"), ["admin", ...args], { env });
  const addUser = async (
    { accessKeyId: name, secretAccessKey }: typeof USER_KEYS,
    actions: string[],
  ) => {
    const file = join(folder, `${name}.json`);
    const statement = { Effect: "Allow", Action: actions, Resource: ["arn:aws:s3:::*"] };
    await writeFile(file, JSON.stringify({ Version: "2012-10-17", Statement: [statement] }));
    // Retry, because MinIO accepts connections before it has loaded its users.
    await eventually(async () => void (await admin("policy", "create", "test", name, file)));
    await admin("user", "add", "test", name, secretAccessKey);
    await admin("policy", "attach", "test", name, "--user", name);
  };
  await addUser(USER_KEYS, [...READ_ACTIONS, "s3:PutObject", "s3:DeleteObject"]);
  if (hasReader) await addUser(MINIO_READER_KEYS, READ_ACTIONS);
  const makeBucket = async (name: string) => {
    const request = {
      method: "PUT",
      url: new URL(`${endpoint}/${name}`),
      headers: {},
      bodyHash: UNSIGNED_PAYLOAD,
    };
    const headers = new Signer("s3").sign(request, {
      keys: ROOT_KEYS,
      region: "us-east-1",
      timeMs: Date.now(),
    });
    const { status } = await fetch(request.url, { method: "PUT", headers });
    if (status !== 200) throw new Error(`MinIO failed to create bucket ${name}: status ${status}`);
  };
  return { name: "MinIO", endpoint, keys: USER_KEYS, makeBucket, close };
}
