/** The forms for signing in and for choosing a tenant. */

import { useSignal } from "@preact/signals";
import { useLayoutEffect } from "preact/hooks";
import { ApiError, apiFetch, errorMessage, postJson } from "../state/api.ts";
import {
  acceptsPasswords,
  basicAuthHeader,
  credentials,
  needsSignIn,
  offersSingleSignOn,
  retryAfterSeconds,
  sendToOtherTabs,
  storeCredentials,
} from "../state/credentials.ts";
import { clearHistory } from "../state/history.ts";
import { loadView } from "../state/load-view.ts";
import { persistedBoolean } from "../state/local-storage.ts";
import { saveViewForLogin } from "../state/login-return.ts";
import { session } from "../state/session.ts";
import { isTenant } from "../state/url-fragment.ts";
import { updateView, view } from "../state/view.ts";
import { Button, ErrorMessage, SegmentedControl, Switch } from "../view/controls.tsx";
import { Card, Form } from "./components.tsx";
import { Dialog } from "./dialog.tsx";

export function SignIn() {
  // Ask the other tabs for credentials, in case one of them is signed in.
  useLayoutEffect(() => sendToOtherTabs({ kind: "request" }), []);
  useLayoutEffect(() => document.querySelector("input")?.focus(), [needsSignIn.value]);
  return (
    <main class="screen sign-in">
      {needsSignIn.value === "tenant" ? (
        <Card title="Select a tenant">
          <TenantForm />
        </Card>
      ) : (
        <Card title={`Sign in to ${location.host}`}>
          {offersSingleSignOn.value ? <SingleSignOn /> : <CredentialsForm />}
        </Card>
      )}
    </main>
  );
}

function SingleSignOn() {
  const usesCredentials = useSignal(false);
  if (usesCredentials.value) return <CredentialsForm />;
  const startLogin = () => {
    saveViewForLogin();
    location.assign("auth/login");
  };
  const showCredentialsForm = () => {
    usesCredentials.value = true;
  };
  return (
    <Form onSubmit={startLogin}>
      <button type="submit" class="main">
        Sign in with single sign-on
      </button>
      <Button className="bare" onClick={showCredentialsForm}>
        Use a password or token
      </Button>
    </Form>
  );
}

/** It is off at first, because other pages of the same origin can read what the tab stores. */
const staysSignedIn = persistedBoolean("stay-signed-in", false);

function CredentialsForm() {
  const method = useSignal<"Password" | "Token">(acceptsPasswords.value ? "Password" : "Token");
  const errorText = useSignal("");
  const submit = async (field: (name: string) => string) => {
    const isToken = method.value === "Token";
    const header = isToken
      ? `Bearer ${field("token").trim()}`
      : basicAuthHeader(field("username"), field("password"));
    errorText.value = "";
    try {
      await apiFetch("loki/api/v1/session", { headers: { Authorization: header } });
      storeCredentials(header, { staysSignedIn: staysSignedIn.value });
      await loadView();
    } catch (error) {
      errorText.value = describeSignInError(error, isToken ? "token" : "name or password");
    }
  };
  return (
    <Form onSubmit={submit}>
      <SegmentedControl name="Sign-in method" state={method} options={["Password", "Token"]} />
      {method.value === "Token" ? (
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
      <Switch state={staysSignedIn}>Stay signed in until all tabs are closed</Switch>
      <ErrorMessage text={errorText.value} />
      <button type="submit" class="main">
        Sign in
      </button>
    </Form>
  );
}

function describeSignInError(error: unknown, credentialName: string): string {
  const status = error instanceof ApiError ? error.status : undefined;
  if (status === 401) return `Invalid ${credentialName}.`;
  if (status === 429) return `Too many attempts. Wait ${retryAfterSeconds.value} s.`;
  return errorMessage(error);
}

export function TenantDialog() {
  const { name, kind, tenants, selectors } = session.value ?? {};
  const errorText = useSignal("");
  const signOut = async () => {
    try {
      // The kind "session" means single sign-on, which also needs a logout request to the server.
      const logout =
        kind === "session" ? await postJson<{ url: string }>("auth/logout", {}) : undefined;
      storeCredentials("", { staysSignedIn: false });
      sendToOtherTabs({ kind: "sign-out" });
      clearHistory();
      // Leave the page, so that no results stay in memory and no search stays in the URL.
      location.replace(logout?.url ?? location.pathname);
    } catch (error) {
      errorText.value = errorMessage(error);
    }
  };
  return (
    <Dialog title={name ? `Signed in as ${name}` : "Tenant"}>
      {tenants?.wanted !== false && <TenantForm />}
      {selectors && (
        <p class="item">You can read the streams that match {selectors.join(" or ")}</p>
      )}
      <ErrorMessage text={errorText.value} />
      {(credentials.value !== "" || kind === "session") && (
        <div class="item">
          <Button onClick={signOut}>Sign out</Button>
        </div>
      )}
    </Dialog>
  );
}

function TenantForm() {
  const errorText = useSignal("");
  // The tenant "*" permits reading any tenant.
  const { read: permittedTenants = ["*"], several: allowsMultiTenant = false } =
    session.value?.tenants ?? {};
  const readable = permittedTenants.filter((name) => name !== "*");
  const choose = (tenant: string) => {
    errorText.value = isTenant(tenant)
      ? ""
      : "A tenant ID may contain letters, digits and ! - _ . * ' ( )";
    if (errorText.value !== "") return;
    updateView({ tenant, line: "" });
    void loadView();
  };
  const choices = [...readable];
  // Add the "All tenants" choice. The server expands `*` only for an authenticated user, whose
  // session has a `kind`.
  if (allowsMultiTenant && permittedTenants.includes("*") && session.value?.kind) choices.push("*");
  else if (allowsMultiTenant && readable.length > 1) choices.push(readable.join("|"));
  return (
    <Form onSubmit={(field) => choose(field("tenant").trim())}>
      {choices.length > 0 && (
        <div class="row" role="group" aria-label="Your tenants">
          {choices.map((name) => (
            <Button key={name} pressed={name === view.value.tenant} onClick={() => choose(name)}>
              {readable.includes(name) ? name : "All tenants"}
            </Button>
          ))}
        </div>
      )}
      <label>
        Tenant{allowsMultiTenant && ", or several as a|b"}{" "}
        <input name="tenant" defaultValue={view.value.tenant} autocapitalize="off" required />
      </label>
      <ErrorMessage text={errorText.value} />
      <button type="submit" class="main">
        Open
      </button>
    </Form>
  );
}
