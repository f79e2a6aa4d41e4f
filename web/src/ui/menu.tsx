/** The right side of the top bar: language, theme and account. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { client, useWho } from "../api/keystone";
import { registration } from "../api/queries";
import type { User } from "../api/schema";
import { go } from "../router";
import { common } from "../text/common";
import { choose, LANGUAGES, type Language, useLanguage } from "../text/language";
import { Icon } from "./icons";
import { Cover } from "./picture";
import { usePopover } from "./popover";
import { apply, next, type Theme, theme } from "./theme";

const ICONS = { auto: "auto", light: "sun", dark: "moon" } as const;

/** A viewer returns to the stream after signing in. */
const returnHash = (): string =>
  location.pathname.startsWith("/watch/") ? `#${location.pathname}${location.search}` : "";

export function Menu(): JSX.Element {
  const who = useWho();
  return (
    <div class="menu">
      {who.phase !== "in" && <LanguageButton short />}
      <ThemeButton />
      {who.phase === "out" && (
        <>
          <a class="button quiet" href={`/signin${returnHash()}`}>
            {common.signIn}
          </a>
          <Register />
        </>
      )}
      {who.phase === "in" && <AccountMenu user={who.user} />}
    </div>
  );
}

/** Shown unless registration is known to be closed. */
function Register(): JSX.Element | null {
  const { data } = useQuery(registration);
  if (data?.open === false) return null;
  return (
    <a class="button primary" href={`/register${returnHash()}`}>
      {common.signUp}
    </a>
  );
}

/** Offers the other language by its own name, or in the bar by its code. */
function LanguageButton({ short = false }: { short?: boolean }): JSX.Element {
  const other: Language = useLanguage() === "en" ? "de" : "en";
  const name = LANGUAGES[other];
  return (
    <button
      type="button"
      class={short ? "quiet round" : undefined}
      lang={other}
      onClick={() => void choose(other)}
      title={name}
    >
      {short ? other.toUpperCase() : name}
    </button>
  );
}

function ThemeButton(): JSX.Element {
  const [now, set] = useState<Theme>(theme);
  const turn = () => {
    const chosen = next(now);
    apply(chosen);
    set(chosen);
  };
  return (
    <button
      type="button"
      class="quiet round"
      onClick={turn}
      aria-label={common.menu.theme[now]}
      title={common.menu.theme[now]}
    >
      <Icon name={ICONS[now]} />
    </button>
  );
}

function AccountMenu({ user }: { user: User }): JSX.Element {
  const { root, open, set } = usePopover();
  const leave = () => {
    void client.logout().catch(() => undefined);
    go("/");
  };
  return (
    <div class="account" ref={root}>
      <button
        type="button"
        class="quiet round avatar"
        aria-expanded={open}
        aria-label={common.menu.accountOf(user.display_name)}
        onClick={() => set(!open)}
      >
        <Cover id={user.id} title={user.display_name} picture={user.picture} />
      </button>
      {open && (
        <div class="sheet">
          <p>
            <strong>{user.display_name}</strong>
            <br />
            <span class="soft">{user.email}</span>
          </p>
          <a href="/account" onClick={() => set(false)}>
            {common.account}
          </a>
          <LanguageButton />
          <button type="button" onClick={leave}>
            {common.signOut}
          </button>
        </div>
      )}
    </div>
  );
}
