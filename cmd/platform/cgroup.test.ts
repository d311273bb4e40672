import assert from "node:assert/strict";
import { test } from "node:test";
import { cgroupMemory, cpuLimit } from "./cgroup.ts";

const reader = (files: Record<string, string>) => (path: string) => files[path];

test("a version 1 quota bounds the cores, at the root of the mount or below", () => {
  for (const folder of ["cpu", "cpu,cpuacct", "cpu/kubepods"]) {
    const limit = (quota: number) =>
      cpuLimit(
        reader({
          "/proc/self/cgroup": "5:cpuset:/\n4:cpu,cpuacct:/kubepods/pod1\n",
          [`/sys/fs/cgroup/${folder}/cpu.cfs_quota_us`]: `${quota}\n`,
          [`/sys/fs/cgroup/${folder}/cpu.cfs_period_us`]: "100000\n",
        }),
        64,
      );
    assert.deepEqual([300_000, 50_000, -1].map(limit), [3, 1, 64]);
  }
});

test("memory.high bounds the memory", () => {
  const files = { "/sys/fs/cgroup/memory.max": "8192\n", "/sys/fs/cgroup/memory.high": "4096\n" };
  assert.equal(cgroupMemory(reader(files)), 4096);
});
