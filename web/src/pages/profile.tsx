/** `/account`: account settings, sign-ins, and account deletion. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { Problem } from "../../rtc/src/problem";
import { call, client, useWho } from "../api/keystone";
import type { UpdateMe, User } from "../api/schema";
import { API_BASE } from "../config";
import { go, useTitle } from "../router";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { Dialog } from "../ui/dialog";
import { useEditing } from "../ui/editing";
import { Note, Refusal } from "../ui/notice";
import { Head } from "../ui/parts";
import { Cover } from "../ui/picture";
import { useSite } from "../ui/site";
import { day } from "../ui/time";
import { PictureField } from "../ui/upload";
import { useWork } from "../ui/work";
import { ApiKeys } from "./api-keys";
import { ChangeHandle } from "./handle";
import { ChangePassword, CurrentPassword } from "./password";
import { Usage } from "./quota";
import { SignIns } from "./sign-ins";
import { TwoFactor } from "./totp";
import { UsageCharts } from "./usage/charts";

const FACE = { width: 256, height: 256 };

export function Profile(): JSX.Element | null {
  useTitle(common.account);
  const who = useWho();
  if (who.phase !== "in") return null;
  return (
    <section>
      <Head title={common.account} />
      <div class="stack">
        <Details user={who.user} />
        {!who.user.watch_only && <Usage owner={who.user.id} />}
        {!who.user.watch_only && <UsageCharts account="me" />}
        {!who.user.watch_only && <ChangeHandle />}
        <ChangePassword email={who.user.email} />
        <TwoFactor user={who.user} />
        <SignIns />
        {!who.user.watch_only && <ApiKeys user={who.user} />}
        <Delete user={who.user} />
      </div>
    </section>
  );
}

/** Name and email. A new email needs the password, which is asked for only then. */
function Details({ user }: { user: User }): JSX.Element {
  const text = studio.account;
  const { busy, problem, run } = useWork();
  const [email, setEmail] = useState(user.email);
  const [saved, setSaved] = useState(false);
  const { form, loaded, loads, load, changes } = useEditing(user, (fields) => {
    const data = new FormData(fields);
    return { display_name: String(data.get("display_name")), email: String(data.get("email")).trim() };
  });
  const moved = email.trim() !== loaded.email;
  const save = async (body: UpdateMe): Promise<void> => {
    const updated = await call("PATCH /v1/auth/me", { body });
    client.update(updated);
    setEmail(updated.email);
    load(updated);
  };
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const password = String(new FormData(event.currentTarget as HTMLFormElement).get("current") ?? "");
    const edited = changes();
    setSaved(!edited || (await run(() => save({ ...edited, ...(moved && { current_password: password }) }))));
  };
  return (
    <form class="panel" ref={form} onSubmit={(event) => void submit(event)} onInput={() => setSaved(false)}>
      <h2>{text.profile}</h2>
      <PictureField
        label={text.picture}
        path="auth/me"
        shape={FACE}
        has={Boolean(user.picture)}
        onChanged={(picture) => client.update({ ...user, picture })}
      >
        <span class="face">
          <Cover id={user.id} title={user.display_name} picture={user.picture} />
        </span>
      </PictureField>
      <dl class="facts">
        <dt>{text.role}</dt>
        <dd>{text.roles[user.watch_only ? "viewer" : user.role]}</dd>
        <dt>{text.joined}</dt>
        <dd>{day(user.created_at)}</dd>
      </dl>
      <label>
        {text.name}
        <input
          key={loads}
          name="display_name"
          defaultValue={loaded.display_name}
          required
          maxLength={80}
          pattern=".*\S.*"
          title={text.enterName}
          autocomplete="nickname"
        />
      </label>
      <label>
        {studio.email}
        <input
          type="email"
          name="email"
          value={email}
          onInput={({ currentTarget }) => setEmail(currentTarget.value)}
          required
          autocomplete="username"
        />
      </label>
      {moved && (
        <>
          <p class="soft">{text.emailSignsOut}</p>
          <CurrentPassword />
        </>
      )}
      <Refusal problem={problem} />
      <div class="actions">
        <button type="submit" disabled={busy}>
          {busy ? studio.settings.saving : studio.settings.save}
        </button>
        <span role="status" class="soft">
          {saved ? studio.settings.saved : ""}
        </span>
      </div>
    </form>
  );
}

function Delete({ user }: { user: User }): JSX.Element {
  const text = studio.account;
  const { busy, problem, run } = useWork();
  const bySso = useSite().company_login && user.sso;
  const mustSignIn = problem instanceof Problem && problem.code === "reauthentication-needed";
  const [asking, setAsking] = useState(false);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const password = String(new FormData(event.currentTarget as HTMLFormElement).get("current") ?? "");
    if (!(await run(() => call("DELETE /v1/auth/me", { body: bySso ? {} : { current_password: password } })))) return;
    // Deleting the account has ended the sign-in. This clears its cookie.
    void client.logout().catch(() => undefined);
    go("/");
  };
  return (
    <div class="panel edge-bad">
      <h2>{text.delete}</h2>
      <p class="soft">{text.deleteMeans}</p>
      <div class="actions">
        <button type="button" class="danger" onClick={() => setAsking(true)}>
          {text.delete}
        </button>
      </div>
      {asking && (
        <Dialog title={text.deleteAsk} onClose={() => setAsking(false)}>
          <form onSubmit={(event) => void submit(event)}>
            <p>{bySso ? studio.settings.final : text.deleteFinal}</p>
            <input type="email" name="username" value={user.email} autocomplete="username" hidden readOnly />
            {!bySso && <CurrentPassword />}
            {mustSignIn ? (
              <Note tone="warn">
                <p>{text.signInAgain}</p>
                <a class="button small" href={`${API_BASE}/v1/auth/oidc?to=/account`}>
                  {text.company}
                </a>
              </Note>
            ) : (
              <Refusal problem={problem} />
            )}
            <div class="actions end">
              <button type="button" onClick={() => setAsking(false)} disabled={busy}>
                {common.cancel}
              </button>
              <button type="submit" class="danger" disabled={busy}>
                {busy ? common.oneMoment : text.delete}
              </button>
            </div>
          </form>
        </Dialog>
      )}
    </div>
  );
}
