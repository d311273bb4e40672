/**
 * Builds the Debian package from the executable, its man page, shell completions and the templates
 * in `debian/`.
 */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { VERSION } from "../../../cmd/platform/version.ts";
import { type Executable, linuxArchitecture } from "./executable.ts";
import { ROOT, runTool, StagingDir } from "./files.ts";
import { buildNotices } from "./notices.ts";

const COMPLETIONS = {
  bash: "bash-completion/completions/lokits",
  zsh: "zsh/vendor-completions/_lokits",
  fish: "fish/vendor_completions.d/lokits.fish",
};

const LICENCE = "lokits is under the Apache License 2.0: /usr/share/common-licenses/Apache-2.0.";

export async function buildDebianPackage(
  { platform, path }: Executable,
  out: string,
): Promise<string> {
  using stage = new StagingDir();
  const templatePath = (name: string) => join(import.meta.dirname, "debian", name);
  // Run the sources, because the executable may be for another architecture.
  const lokits = (...args: string[]) => runTool([process.execPath, "cmd/lokits.ts", ...args]);
  stage.copy(path, "usr/bin/lokits", 0o755);
  stage.copy(templatePath("lokits.service"), "usr/lib/systemd/system/lokits.service");
  stage.copy(
    templatePath("lokits-generator"),
    "usr/lib/systemd/system-generators/lokits-generator",
    0o755,
  );
  stage.copy(templatePath("default"), "etc/default/lokits");
  stage.write("usr/share/man/man1/lokits.1.gz", gzipSync(lokits("man")));
  for (const [shell, name] of Object.entries(COMPLETIONS))
    stage.write(`usr/share/${name}`, lokits("completion", shell));
  stage.write("usr/share/doc/lokits/copyright", `${LICENCE}\n\n${buildNotices()}`);
  stage.write(
    "usr/share/doc/lokits/changelog.gz",
    gzipSync(readFileSync(join(ROOT, "CHANGELOG.md"))),
  );

  const architecture = linuxArchitecture(platform);
  stage.write("DEBIAN/control", formatControlFile(architecture, statSync(path).size));
  stage.write("DEBIAN/conffiles", "/etc/default/lokits\n");
  for (const name of ["postinst", "prerm", "postrm"])
    stage.copy(templatePath(name), `DEBIAN/${name}`, 0o755);
  const file = join(out, `lokits_${VERSION}_${architecture}.deb`);
  // Use gzip, which every dpkg can read. Compressing with xz would take a minute.
  runTool(["dpkg-deb", "--root-owner-group", "-Zgzip", "-z6", "--build", stage.path, file]);
  return file;
}

/** The maintainer comes from the environment variables that Debian's tools read. */
function formatControlFile(architecture: string, sizeBytes: number): string {
  const { DEBFULLNAME = "lokits", DEBEMAIL = "root@localhost" } = process.env;
  return `Package: lokits
Version: ${VERSION}
Architecture: ${architecture}
Maintainer: ${DEBFULLNAME} <${DEBEMAIL}>
Installed-Size: ${Math.ceil(sizeBytes / 1024)}
Depends: libc6 (>= 2.28)
Suggests: bzip2, xz-utils
Section: admin
Priority: optional
Description: log database and command line, compatible with Grafana Loki
 lokits reads and writes Loki's buckets, speaks its protocols and takes its
 configuration. Its command line queries a server, a bucket or plain log files.
`;
}
