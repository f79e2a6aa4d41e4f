/** A new password: on `/account` with the current one, and on `/reset#CODE` with a link, which `/forgot` requests. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, client } from "../api/keystone";
import { go, useTitle } from "../router";
import { common } from "../text/common";
import { recoveryTexts } from "../text/recovery";
import { studio } from "../text/studio";
import { Note, Refusal } from "../ui/notice";
import { useSite } from "../ui/site";
import { useWork } from "../ui/work";

/** control-api's limits. */
export const PASSWORD_MIN = 10;
const PASSWORD_MAX = 256;

/** The field for a new password. Browsers offer to generate one. */
export function NewPassword({ label }: { label: string }): JSX.Element {
  return (
    <label>
      {label} <span class="hint">{studio.password.atLeast(PASSWORD_MIN)}</span>
      <input
        name="password"
        type="password"
        required
        minLength={PASSWORD_MIN}
        maxLength={PASSWORD_MAX}
        autocomplete="new-password"
      />
    </label>
  );
}

/** The field for the current password. */
export function CurrentPassword(): JSX.Element {
  return (
    <label>
      {studio.password.current}
      <input name="current" type="password" required maxLength={PASSWORD_MAX} autocomplete="current-password" />
    </label>
  );
}

/** Calls `send` with the form's values, and tracks the result. */
function useForm(send: (text: (field: string) => string) => Promise<unknown>) {
  const { busy, problem, run } = useWork();
  const [done, setDone] = useState(false);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const data = new FormData(form);
    setDone(false);
    if (!(await run(() => send((field) => String(data.get(field) ?? ""))))) return;
    form.reset();
    setDone(true);
  };
  return { problem, busy, done, submit };
}

export function ChangePassword({ email }: { email: string }): JSX.Element {
  const { problem, busy, done, submit } = useForm((text) =>
    call("POST /v1/auth/password", {
      body: { current_password: text("current"), password: text("password") },
    }),
  );
  return (
    <form class="panel" onSubmit={(event) => void submit(event)}>
      <h2>{studio.password.password}</h2>
      <p class="soft">{studio.password.signsOut}</p>
      {/* Identifies the account for password managers. */}
      <input type="email" name="username" value={email} autocomplete="username" hidden readOnly />
      <CurrentPassword />
      <NewPassword label={studio.password.new} />
      <Refusal problem={problem} />
      {done && <Note tone="good">{studio.password.changed}</Note>}
      <div class="actions">
        <button type="submit" disabled={busy}>
          {busy ? common.oneMoment : studio.password.change}
        </button>
      </div>
    </form>
  );
}

export function ResetPassword(): JSX.Element {
  const code = location.hash.slice(1);
  const { mail } = useSite();
  const { data: account, error } = useQuery({
    queryKey: ["reset", code],
    queryFn: () => call("POST /v1/auth/password:check", { body: { code }, anonymous: true }),
    enabled: code !== "",
    staleTime: Number.POSITIVE_INFINITY,
    gcTime: 0,
  });
  const title = account?.invited ? recoveryTexts.welcome : studio.password.new;
  useTitle(title);
  const { problem, busy, done, submit } = useForm(async (text) => {
    await call("POST /v1/auth/password:reset", { body: { code, password: text("password") } });
    // If this fails, as with two-factor authentication, the page offers the usual sign-in.
    if (account)
      await client.login(account.email, text("password")).then(
        () => go("/streams", true),
        () => undefined,
      );
  });
  return (
    <section class="narrow">
      <h1>{title}</h1>
      {code === "" && <Note tone="warn">{studio.password.incomplete}</Note>}
      {done ? (
        <>
          <Note tone="good">{studio.password.done}</Note>
          <p>
            <a class="button primary" href="/signin">
              {common.signIn}
            </a>
          </p>
        </>
      ) : (
        <form class="panel" onSubmit={(event) => void submit(event)}>
          {account && (
            <>
              <p>{recoveryTexts.choose(account.display_name)}</p>
              {!account.invited && <p>{recoveryTexts.revokes}</p>}
              <label>
                {studio.email}
                <input type="email" name="username" value={account.email} autocomplete="username" readOnly />
              </label>
            </>
          )}
          <NewPassword label={studio.password.new} />
          <Refusal problem={problem ?? error}>{mail && error && <a href="/forgot">{recoveryTexts.newLink}</a>}</Refusal>
          <button type="submit" class="primary" disabled={busy || !(account || error)}>
            {busy ? common.oneMoment : studio.password.set}
          </button>
        </form>
      )}
    </section>
  );
}

export function ForgotPassword(): JSX.Element {
  useTitle(recoveryTexts.forgot);
  const { mail } = useSite();
  const { problem, busy, done, submit } = useForm((text) =>
    call("POST /v1/auth/password:forgot", { body: { email: text("email").trim() }, anonymous: true }),
  );
  return (
    <section class="narrow">
      <h1>{recoveryTexts.forgot}</h1>
      <p class="lead">{mail ? recoveryTexts.means : studio.account.forgot}</p>
      {mail && (
        <form class="panel" onSubmit={(event) => void submit(event)}>
          <label>
            {studio.email}
            <input name="email" type="email" required autocomplete="username" />
          </label>
          <Refusal problem={problem} />
          {done && <Note tone="good">{recoveryTexts.sent}</Note>}
          <button type="submit" class="primary" disabled={busy}>
            {busy ? common.oneMoment : recoveryTexts.send}
          </button>
        </form>
      )}
    </section>
  );
}
