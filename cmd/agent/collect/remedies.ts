/** Adds to a source's error what the user can do about it. */
import type { CollectSource } from "../../../core/config/collect-sources.ts";

const DENIED = /EACCES|EPERM|permission|not seeing messages/i;

const joinGroup = (group: string) =>
  `run "sudo usermod -aG ${group} $USER" and log in again; a systemd unit needs SupplementaryGroups=${group}, and a container that group's number in group_add`;

const REMEDIES: Record<CollectSource["kind"], readonly (readonly [RegExp, string])[]> = {
  docker: [
    [DENIED, joinGroup("docker")],
    [
      /ENOENT|ECONNREFUSED/,
      "start Docker, or name its socket with --collect docker:PATH; a container needs the socket mounted",
    ],
    [
      /does not support reading/,
      "give the container the logging driver json-file or local, or the label lokits.collect=false",
    ],
    [/want unix:/, "forward that daemon's socket, or collect on its own host"],
    [/returned 403/, "allow GET requests for containers and events in the socket's proxy"],
  ],
  journal: [
    [/failed to start journalctl/, "install systemd's journalctl, and put it on the PATH"],
    [DENIED, joinGroup("systemd-journal")],
    [/No journal files|No such file/, "name the journal with --collect journal:DIRECTORY"],
  ],
  files: [
    [DENIED, `let this user read it; for most of /var/log, ${joinGroup("adm")}`],
    [/is compressed/, 'import it once with "lokits ingest", and leave it out of the glob'],
  ],
};

export function addRemedy(kind: CollectSource["kind"], error: string): string {
  const remedy = REMEDIES[kind].find(([pattern]) => pattern.test(error))?.[1];
  return remedy === undefined ? error : `${error.replace(/\.$/, "")}: ${remedy}`;
}
