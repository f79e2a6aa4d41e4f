/** Two-factor authentication, on `/account`. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, client } from "../api/keystone";
import { queries } from "../api/queries";
import type { NewTotp, User } from "../api/schema";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { Copy } from "../ui/copy";
import { Dialog } from "../ui/dialog";
import { Refusal } from "../ui/notice";
import { Qr } from "../ui/qr";
import { useWork } from "../ui/work";
import { CurrentPassword } from "./password";

export function TwoFactor({ user }: { user: User }): JSX.Element {
  const text = studio.totp;
  const { busy, problem, run } = useWork();
  const [made, setMade] = useState<NewTotp>();
  const [asking, setAsking] = useState(false);
  const begin = () =>
    run(async () => {
      if (!user.two_factor) setMade(await call("POST /v1/auth/totp"));
      setAsking(true);
    });
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <p class="soft">{user.two_factor ? text.on : text.means}</p>
      {!asking && <Refusal problem={problem} />}
      <div class="actions">
        <button type="button" onClick={() => void begin()} disabled={busy}>
          {user.two_factor ? text.disable : text.enable}
        </button>
      </div>
      {asking && (
        <Turn
          made={made}
          onClose={() => {
            setAsking(false);
            setMade(undefined);
          }}
        />
      )}
    </div>
  );
}

/** The dialog that turns two-factor authentication on with the secret in `made`, or off if there is none. */
function Turn({ made, onClose }: { made: NewTotp | undefined; onClose: () => void }): JSX.Element {
  const text = studio.totp;
  const { busy, problem, run } = useWork();
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const field = (name: string) => String(form.get(name) ?? "");
    const current_password = field("current");
    const turned = await run(async () => {
      const body = { current_password, secret: made?.secret ?? "", code: field("code") };
      client.update(
        made
          ? await call("PUT /v1/auth/totp", { body })
          : await call("DELETE /v1/auth/totp", { body: { current_password, code: body.code } }),
      );
    });
    if (!turned) return;
    void queries.invalidateQueries({ queryKey: ["sign-ins"] });
    onClose();
  };
  return (
    <Dialog title={text.title} onClose={onClose}>
      <form onSubmit={(event) => void submit(event)}>
        {made ? (
          <>
            <p>{text.scan}</p>
            <Qr text={made.uri} label={text.qr} />
            <Copy label={text.qr} value={made.secret} />
          </>
        ) : (
          <p>{text.disableMeans}</p>
        )}
        <label>
          {text.code} <span class="hint">{text.fromApp}</span>
          <input name="code" required inputMode="numeric" autocomplete="one-time-code" maxLength={7} />
        </label>
        <CurrentPassword />
        <Refusal problem={problem} />
        <div class="actions end">
          <button type="button" onClick={onClose} disabled={busy}>
            {common.cancel}
          </button>
          <button type="submit" class={made ? "primary" : "danger"} disabled={busy}>
            {busy ? common.oneMoment : made ? text.enable : text.disable}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
