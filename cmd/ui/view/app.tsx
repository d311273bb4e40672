/** The root component: header, navigation, the current screen and dialog. */

import { effect } from "@preact/signals";
import { needsSignIn } from "../state/credentials.ts";
import { dialog, openDialog } from "../state/dialog.ts";
import { largeText, theme } from "../state/preferences.ts";
import { searchError } from "../state/search.ts";
import { session } from "../state/session.ts";
import { formatFragment, SCREENS } from "../state/url-fragment.ts";
import { screen, view } from "../state/view.ts";
import { abbreviate } from "../text/escape.ts";
import { Button, ErrorMessage, Notice } from "./controls.tsx";
import { Icon } from "./icon.tsx";
import { LazyDialog, LazyResult, LazyScreen } from "./lazy.tsx";
import { OverviewScreen } from "./overview-screen.tsx";
import { SearchScreen } from "./search-screen.tsx";

const SCREEN_TITLES = {
  overview: "Overview",
  search: "Search",
  alerts: "Alerts",
  storage: "Storage",
  deletes: "Deletes",
  server: "Server",
};

effect(() => {
  document.documentElement.className = `${theme.value}${largeText.value ? " large" : ""}`;
  const query = screen.value === "search" && abbreviate(view.value.query, 60);
  document.title = `${query || SCREEN_TITLES[screen.value]} · lokits`;
});

export function App() {
  // `needsSignIn` is empty unless the server has asked for credentials or a tenant.
  const isSignedIn = needsSignIn.value === "";
  const identity = [session.value?.name, view.value.tenant].filter(Boolean).join(" · ");
  return (
    <>
      <header class="top">
        <h1>lokits</h1>
        {isSignedIn && (
          <nav aria-label="Screens">
            {SCREENS.map((name) => (
              <a
                key={name}
                href={formatFragment({ ...view.value, screen: name, line: "", by: "" })}
                aria-current={name === screen.value ? "page" : undefined}
              >
                {SCREEN_TITLES[name]}
              </a>
            ))}
          </nav>
        )}
        <div class="row">
          {isSignedIn && identity && (
            <Button className="bare" onClick={() => openDialog("TenantDialog")}>
              {abbreviate(identity, 24)} <Icon name="chevronDown" />
            </Button>
          )}
          <Button icon="contrast" name="Toggle theme" onClick={toggleTheme} />
          {isSignedIn && (
            <Button
              icon="circleQuestionMark"
              name="Keyboard shortcuts"
              onClick={() => openDialog("ShortcutsDialog")}
            />
          )}
        </div>
      </header>
      {isSignedIn && session.value && <LazyResult component="OutageNotice" />}
      {isSignedIn && session.value && <LazyResult component="TrialNotice" />}
      {isSignedIn ? <Screen /> : <LazyDialog component="SignIn" />}
      {isSignedIn && dialog.value && <LazyDialog component={dialog.value} />}
      {!dialog.value && <Notice />}
    </>
  );
}

function Screen() {
  if (screen.value === "search") return <SearchScreen />;
  return (
    <main class="screen">
      <ErrorMessage text={searchError.value} />
      {session.value &&
        (screen.value === "overview" ? (
          <OverviewScreen key={view.value.tenant} />
        ) : (
          <LazyScreen key={view.value.tenant} component={screen.value} />
        ))}
    </main>
  );
}

/** Toggles between the system theme and its opposite. */
function toggleTheme(): void {
  const other = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  theme.value = theme.value === other ? "" : other;
}
