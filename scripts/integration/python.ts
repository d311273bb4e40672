/**
 * Locates the Python interpreter for tests. It prefers the environment that `.ci/run` installs, and
 * falls back to the system's python3.
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const installed = join(homedir(), ".cache/lokits/python/bin/python3");

export const PYTHON = existsSync(installed) ? installed : "python3";
