/** Who asks, and for which tenant. */

import { useSignal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { isTenant } from "../state/address.ts";
import { ApiError, ask, problemOf } from "../state/api.ts";
import {
  basicHeader,
  credentials,
  keepCredentials,
  needsSignIn,
  waitSeconds,
} from "../state/credentials.ts";
import { clearHistory } from "../state/history.ts";
import { session } from "../state/session.ts";
import { start } from "../state/start.ts";
import { show, view } from "../state/view.ts";
import { Button, Choice, Problem, Switch } from "../view/controls.tsx";
import { Dialog } from "./dialog.tsx";
import { Card, Form } from "./pieces.tsx";

export function SignIn() {
  useLayoutEffect(() => document.querySelector("input")?.focus(), [needsSignIn.value]);
  return (
    <main class="screen door">
      {needsSignIn.value === "tenant" ? (
        <Card title="This server has tenants">
          <TenantForm />
        </Card>
      ) : (
        <Card title={`Sign in to ${location.host}`}>
          <NameForm />
        </Card>
      )}
    </main>
  );
}

function NameForm() {
  const by = useSignal<"Password" | "Token">("Password");
  const inTab = useSignal(false);
  const problem = useSignal("");
  const take = async (field: (name: string) => string) => {
    const isToken = by.value === "Token";
    const header = isToken
      ? `Bearer ${field("token").trim()}`
      : basicHeader(field("username"), field("password"));
    problem.value = "";
    try {
      await ask("loki/api/v1/session", { headers: { Authorization: header } });
      keepCredentials(header, { inTab: inTab.value });
      await start();
    } catch (error) {
      const words = {
        401: `${isToken ? "The token" : "Name or password"} is wrong.`,
        429: `Too many tries. Wait ${waitSeconds.value} s.`,
      };
      problem.value =
        (error instanceof ApiError && words[error.status as 401 | 429]) || problemOf(error);
    }
  };
  return (
    <Form take={take}>
      <Choice name="Sign in by" of={by} among={["Password", "Token"]} />
      {by.value === "Token" ? (
        <label>
          Token <input name="token" type="password" pattern="[ -~]+" required />
        </label>
      ) : (
        <>
          <label>
            Name <input name="username" autocomplete="username" autocapitalize="off" required />
          </label>
          <label>
            Password{" "}
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
        </>
      )}
      <Switch of={inTab}>Stay signed in while this tab is open</Switch>
      <Problem text={problem.value} />
      <button type="submit" class="main">
        Sign in
      </button>
    </Form>
  );
}

export function TenantDialog() {
  const { name, tenants } = session.value ?? {};
  const signOut = () => {
    keepCredentials("", { inTab: false });
    clearHistory();
    // Nothing that was read stays in memory, nor the search in the address.
    location.replace(location.pathname);
  };
  return (
    <Dialog title={name ? `Signed in as ${name}` : "Tenant"}>
      {tenants?.wanted !== false && <TenantForm />}
      {credentials.value !== "" && (
        <div class="item">
          <Button act={signOut}>Sign out</Button>
        </div>
      )}
    </Dialog>
  );
}

function TenantForm() {
  const problem = useSignal("");
  const { read = ["*"], several = false } = session.value?.tenants ?? {};
  const known = read.filter((name) => name !== "*");
  const choose = (tenant: string) => {
    problem.value = isTenant(tenant)
      ? ""
      : "A tenant's name has letters, digits and ! - _ . * ' ( )";
    if (problem.value !== "") return;
    show({ tenant, line: "" });
    void start();
  };
  const offered = several && known.length > 1 ? [...known, known.join("|")] : known;
  return (
    <Form take={(field) => choose(field("tenant").trim())}>
      {known.length > 0 && (
        <div class="row" role="group" aria-label="Your tenants">
          {offered.map((name) => (
            <Button key={name} pressed={name === view.value.tenant} act={() => choose(name)}>
              {name.includes("|") ? "All together" : name}
            </Button>
          ))}
        </div>
      )}
      <label>
        Tenant{several && ", or several as a|b"}{" "}
        <input name="tenant" defaultValue={view.value.tenant} autocapitalize="off" required />
      </label>
      <Problem text={problem.value} />
      <button type="submit" class="main">
        Open
      </button>
    </Form>
  );
}
