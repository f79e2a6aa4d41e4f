/** `/signin` and `/register`. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { Problem } from "../../rtc/src/problem";
import { client, useWho } from "../api/keystone";
import { registration } from "../api/queries";
import { API_BASE } from "../config";
import { go, useTitle } from "../router";
import { common, knownProblems } from "../text/common";
import { recoveryTexts } from "../text/recovery";
import { studio } from "../text/studio";
import { Note, Refusal } from "../ui/notice";
import { useSite } from "../ui/site";
import { useWork } from "../ui/work";
import { NewPassword } from "./password";

export function Account({ register }: { register: boolean }): JSX.Element {
  const text = studio.account;
  const { busy, problem, run } = useWork();
  const who = useWho();
  const { company_login, mail } = useSite();
  const closed = useQuery(registration).data?.open === false;
  const name = register ? common.signUp : common.signIn;
  useTitle(name);
  useEffect(() => {
    if (who.phase === "in") go(after(location.hash), true);
  }, [who.phase]);

  const fromSso = problem ? undefined : returned(knownProblems());
  const wantsCode = problem instanceof Problem && ["code-needed", "wrong-code"].includes(problem.code);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const field = (name: string): string => String(form.get(name) ?? "");
    const email = field("email").trim();
    const password = field("password");
    return run(() =>
      register ? client.register(email, password, field("name").trim()) : client.login(email, password, field("code")),
    );
  };
  if (register && closed)
    return (
      <section class="narrow">
        <h1>{name}</h1>
        <p class="lead">{text.inviteOnly}</p>
        <p>
          {text.hasAccount} <a href={`/signin${location.hash}`}>{common.signIn}</a>
        </p>
      </section>
    );
  return (
    <section class="narrow">
      <h1>{name}</h1>
      <p class="lead">{register ? text.register : text.welcome}</p>
      {!register && who.phase === "out" && who.expired && <Note>{text.expired}</Note>}
      <form class="panel" onSubmit={(event) => void submit(event)}>
        {register && (
          <label>
            {text.name} <span class="hint">{text.nameHint}</span>
            <input name="name" maxLength={80} autocomplete="nickname" />
          </label>
        )}
        <label>
          {studio.email}
          <input name="email" type="email" required autocomplete="username" />
        </label>
        {register ? (
          <NewPassword label={studio.password.password} />
        ) : (
          <label>
            {studio.password.password}
            <input name="password" type="password" required maxLength={256} autocomplete="current-password" />
          </label>
        )}
        {!register && wantsCode && (
          <label>
            {studio.totp.code} <span class="hint">{studio.totp.fromApp}</span>
            <input name="code" required inputMode="numeric" autocomplete="one-time-code" maxLength={7} />
          </label>
        )}
        <Refusal problem={problem ?? fromSso}>
          {fromSso?.code === "email-unverified" && <p class="soft">{recoveryTexts.trust}</p>}
        </Refusal>
        <button type="submit" class="primary" disabled={busy}>
          {busy ? common.oneMoment : name}
        </button>
      </form>
      {company_login && (
        <p>
          <a class="button" href={`${API_BASE}/v1/auth/oidc?to=${encodeURIComponent(location.hash.slice(1))}`}>
            {text.company}
          </a>
        </p>
      )}
      {!closed && (
        <p>
          {register ? text.hasAccount : text.isNew}{" "}
          <a href={(register ? "/signin" : "/register") + location.hash}>{register ? common.signIn : common.signUp}</a>
        </p>
      )}
      {!register && <p class="soft">{mail ? <a href="/forgot">{recoveryTexts.forgot}</a> : text.forgot}</p>}
    </section>
  );
}

/** The error with which SSO redirected back. */
function returned(problems: Record<string, string>): Problem | undefined {
  const code = new URLSearchParams(location.search).get("problem") ?? "";
  return Object.hasOwn(problems, code) ? new Problem(401, code, problems[code] ?? code) : undefined;
}

/** Where to go after signing in: the page that asked for it, if it is one of ours. */
export function after(hash: string): string {
  // The return from SSO has the query percent-encoded.
  const path = hash.includes("%3F") ? (new URLSearchParams(`to=${hash.slice(1)}`).get("to") ?? "") : hash.slice(1);
  return path.startsWith("/") && !/^\/[/\\\s]/.test(path) ? path : "/streams";
}
