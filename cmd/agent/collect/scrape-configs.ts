/** Turns the values of `--collect` into the agent's scrape configs, which decide the labels. */
import { existsSync, statSync } from "node:fs";
import { homedir, hostname } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import type { CollectSource } from "../../../core/config/collect-sources.ts";
import { findDefaultDaemon, findDockerTls } from "./docker-environment.ts";
import { CONTAINER_HOST_NAME, findOwnContainer, findOwnInvocation } from "./own-output.ts";

export interface CollectJob extends Pick<CollectSource, "kind" | "name"> {
  /** The job's name is part of the key of a journal's saved position. */
  readonly scrape: { readonly job_name: string; readonly [key: string]: unknown };
}

/** All globs form one job, so that a file is read once however many match it. */
export function planJobs(sources: readonly CollectSource[], maxAgeMs: number): CollectJob[] {
  const ofKind = (wanted: CollectSource["kind"]) => sources.filter(({ kind }) => kind === wanted);
  const [daemons, globs] = [ofKind("docker"), ofKind("files")];
  const jobs = [
    ...daemons.map(planDocker),
    ...ofKind("journal").map((source) => planJournal(source, maxAgeMs, daemons.length > 0)),
    ...(globs.length > 0 ? [planFiles(globs)] : []),
  ];
  // Two values may be spellings of one source.
  return [...new Map(jobs.map((job) => [job.scrape.job_name, job])).values()];
}

function planDocker(source: CollectSource): CollectJob {
  const address = source.location || process.env["DOCKER_HOST"] || findDefaultDaemon();
  const host = address.includes("://") ? address : `unix://${resolve(address)}`;
  const meta = "__meta_docker_container";
  const rules = [
    ...drop(`${meta}_id`, findOwnContainer()?.concat(".*")),
    ...drop(`${meta}_label_lokits_collect`, "false"),
    copy(`${meta}_name`, "container", "/?(.+)"),
    copy(`${meta}_log_stream`, "stream"),
    copy(`${meta}_label_com_docker_compose_project`, "compose_project"),
    copy(`${meta}_label_com_docker_compose_service`, "compose_service"),
    copy("container", "service_name"),
    copy(`${meta}_label_com_docker_swarm_service_name`, "service_name"),
    copy("compose_service", "service_name"),
    ...Object.entries(commonLabels("docker")).map(([name, value]) => ({
      target_label: name,
      replacement: value,
    })),
  ];
  const docker_sd_configs = [
    { host, refresh_interval: "5s", ...(source.location === "" && findDockerTls(host)) },
  ];
  const scrape = { job_name: `docker:${host}`, docker_sd_configs, relabel_configs: rules };
  return { ...source, scrape };
}

function planJournal(source: CollectSource, maxAgeMs: number, hasDocker: boolean): CollectJob {
  const path = source.location && resolve(source.location);
  const [unit, container] = ["__journal__systemd_unit", "__journal_container_id_full"];
  const rules = [
    ...drop("__journal__systemd_invocation_id", findOwnInvocation()),
    ...drop(container, findOwnContainer()?.concat(".*")),
    // With Docker's journald driver, the other source has the same lines.
    ...(hasDocker && path === "" ? drop([unit, container], "docker.service;.+") : []),
    copy(unit, "unit"),
    copy("__journal__systemd_user_unit", "unit"),
    // systemd's own messages about a unit, such as its failure, belong to that unit.
    copy(["unit", "__journal_unit"], "unit", "init.scope;(.+)"),
    copy(["unit", "__journal_user_unit"], "unit", "init.scope;(.+)"),
    // So does the report of its core dump, as in `journalctl -u`.
    ...["__journal_coredump_unit", "__journal_coredump_user_unit"].map((crashed) =>
      copy([unit, crashed], "unit", "systemd-coredump@[^;]*;(.+)"),
    ),
    copy("__journal_syslog_identifier", "service_name"),
    copy("unit", "service_name", String.raw`([^@]+)(?:@.*)?\.service`),
    copy("__journal_container_name", "container"),
    copy("container", "service_name"),
    copy("__journal__hostname", "host"),
    // All of a service's output has the priority 6, so there the text decides the level.
    copy("__journal_priority", "level", "[012]", "critical"),
    copy("__journal_priority", "level", "3", "error"),
    copy("__journal_priority", "level", "4", "warn"),
    copy("__journal_priority", "level", "7", "debug"),
  ];
  const labels = { ...commonLabels("journal"), service_name: "journal" };
  const journal = { path, max_age: `${maxAgeMs}ms`, labels };
  return { ...source, scrape: { job_name: `journal:${path}`, journal, relabel_configs: rules } };
}

function planFiles(globs: readonly CollectSource[]): CollectJob {
  const static_configs = globs.map(({ location }) => {
    // The quotes that keep a shell from expanding a glob also keep it from expanding `~`.
    const path = resolve(location.replace(/^~(?=\/)/, homedir));
    const isFolder = existsSync(path) && statSync(path).isDirectory();
    const __path__ = isFolder ? join(path, "**/*.log") : path;
    return { labels: { ...commonLabels("files"), __path__ } };
  });
  const name = globs.map(({ name }) => name).join(", ");
  return { kind: "files", name, scrape: { job_name: "files", static_configs } };
}

/** `shop-2026-01-02.log` belongs to `shop`, and `nginx/access.log` to `nginx`. */
export function guessServiceName(path: string): string {
  const stem = basename(path).replace(/(?:\.(?:log|txt|jsonl?|out|err|\d+)\b|[-_]?\d{4}).*/, "");
  if (!/^(?:|\d+|access|error|current|log|out|output|std(?:out|err))$/.test(stem)) return stem;
  const folders = dirname(path).split(/[\\/]/);
  return folders.findLast((name) => !/^(?:|var|logs?)$/.test(name)) ?? basename(path);
}

/** A container's generated host name would start new streams whenever it is recreated. */
function commonLabels(job: string): Record<string, string> {
  return CONTAINER_HOST_NAME.test(hostname()) ? { job } : { job, host: hostname() };
}

function copy(from: string | string[], to: string, regex = "(.+)", replacement = "$1"): object {
  return { source_labels: [from].flat(), target_label: to, regex, replacement };
}

function drop(labels: string | string[], regex: string | undefined): object[] {
  return regex ? [{ action: "drop", source_labels: [labels].flat(), regex }] : [];
}
