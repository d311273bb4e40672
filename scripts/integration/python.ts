/** Python as tests start it: with the packages that .ci/run installs for them, or else the machine's own. */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const installed = join(homedir(), ".cache/lokits/python/bin/python3");

export const PYTHON = existsSync(installed) ? installed : "python3";
