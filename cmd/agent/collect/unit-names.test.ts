/** Tests which unit names count as generated. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { findGeneralName } from "./unit-names.ts";

const ID = "0f3c".repeat(16);
const UUID = "1b4e28ba-2fa1-11d2-883f-0016d3cca427";

test("generated units lose their IDs", () => {
  const names = {
    "session-c12.scope": "session",
    "run-u7.service": "run",
    "run-p4711-i5011.service": "run",
    "run-r5b8a0c3d9e1f4a2b8c7d6e5f4a3b2c1d.scope": "run",
    "sshd@7-10.0.0.1:22-10.0.0.2:5000.service": "sshd@",
    "sshd@8-fe80::1:22-fe80::2:5000.service": "sshd@",
    "systemd-coredump@0-55-0.service": "systemd-coredump@",
    [`docker-${ID}.scope`]: "docker",
    [`libpod-conmon-${ID}.scope`]: "libpod-conmon",
    [`${ID}-5e1a9c.timer`]: "container",
    [`var-lib-docker-overlay2-${ID}\\x2dinit-merged.mount`]: "var-lib-docker-overlay2",
    "var-lib-docker-overlay2-q8k2m1x7v0r5t9w3y6z4n8p1s-merged.mount": "var-lib-docker-overlay2",
    "run-docker-netns-9f86d081884c.mount": "run-docker-netns",
    "tmp-containerd\\x2dmount2843901127.mount": "tmp-containerd\\x2dmount",
    [`var-lib-kubelet-pods-${UUID.replaceAll("-", "\\x2d")}-volumes.mount`]: "var-lib-kubelet-pods",
    [`snap.lxd.lxc-${UUID}.scope`]: "snap.lxd.lxc",
    "app-gnome-firefox-4711.scope": "app-gnome-firefox",
  };
  for (const [unit, name] of Object.entries(names)) assert.equal(findGeneralName(unit), name, unit);
});

test("ordinary units keep their names", () => {
  const units = [
    "postgresql@15-main.service",
    "postgresql@16-v1.2.service",
    "docker-compose@shop.service",
    "run-backup.service",
    "session-manager.service",
    "user@1000.service",
    "user-1000.slice",
    "php8.2-fpm.service",
    `ceph-${UUID}@osd.1.service`,
    "mnt-backup2024.mount",
    "init.scope",
  ];
  for (const unit of units) assert.equal(findGeneralName(unit), undefined, unit);
});
