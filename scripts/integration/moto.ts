/**
 * Starts moto, an in-memory emulator of AWS S3 and STS, in a Python process that is killed when
 * this process exits.
 */
import { spawn } from "node:child_process";
import { freePort } from "./free-port.ts";
import { PYTHON } from "./python.ts";
import type { S3Service } from "./s3-service.ts";

const START_TIMEOUT_MS = 100_000;
const POLL_MS = 50;

/**
 * The Python program that runs moto, patched to handle one put at a time. Without the lock, two
 * puts with `If-None-Match` could both succeed, unlike on S3.
 */
const SERVER_SCRIPT = `
import threading
from moto.s3.responses import S3Response
from moto.server import main
lock, put = threading.Lock(), S3Response.put_object
def put_alone(self):
    with lock:
        return put(self)
S3Response.put_object = put_alone
main()`;

/** Returns undefined if Python or moto is not installed. */
export async function startMoto(): Promise<S3Service | undefined> {
  const port = await freePort();
  const args = ["-c", SERVER_SCRIPT, "-H", "127.0.0.1", "-p", String(port)];
  const child = spawn(PYTHON, args, { stdio: "ignore" });
  let hasExited = false;
  const exited = new Promise<void>((resolve) => {
    const done = () => {
      hasExited = true;
      resolve();
    };
    child.once("exit", done);
    child.once("error", done);
  });
  const kill = () => void child.kill("SIGKILL");
  process.once("exit", kill);

  const endpoint = `http://127.0.0.1:${port}`;
  const startMs = Date.now();
  while (!(await isResponding(endpoint))) {
    if (hasExited) return undefined;
    if (Date.now() - startMs > START_TIMEOUT_MS) {
      kill();
      throw new Error(`moto did not respond after ${START_TIMEOUT_MS} ms`);
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  return {
    name: "moto",
    endpoint,
    makeBucket: async (name) => {
      const { status } = await fetch(`${endpoint}/${name}`, { method: "PUT" });
      if (status !== 200) throw new Error(`moto failed to create bucket ${name}: status ${status}`);
    },
    close: async () => {
      process.off("exit", kill);
      kill();
      await exited;
    },
  };
}

function isResponding(endpoint: string): Promise<boolean> {
  return fetch(`${endpoint}/moto-api/data.json`).then(
    ({ ok }) => ok,
    () => false,
  );
}
