/** `/admin/setup`: whether SSO, mail and the reverse proxy work. */
import { useQuery } from "@tanstack/preact-query";
import { Fragment, type JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { MailCheck, MailTest, SsoCheck } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { Note, Refusal, words } from "../../ui/notice";
import { useWork } from "../../ui/work";

export function Setup(): JSX.Element {
  const text = admin.setup;
  const { data, error, refetch } = useQuery({
    queryKey: ["integrations"],
    queryFn: ({ signal }) => call("GET /v1/diagnostics/integrations", { signal }),
    // Each request logs in at the provider and the mail server.
    refetchOnWindowFocus: false,
  });
  if (error) return <Refusal problem={error} again={() => void refetch()} />;
  if (!data) return <Note>{text.checking}</Note>;
  return (
    <div class="stack setup">
      <section class="panel">
        <h2>{admin.users.sso}</h2>
        {data.sso ? <Sso {...data.sso} /> : <p class="soft">{text.off("OIDC_ISSUER")}</p>}
      </section>
      <section class="panel">
        <h2>{text.mail}</h2>
        {data.mail ? <Mail {...data.mail} /> : <p class="soft">{text.off("SMTP_URL")}</p>}
      </section>
      <section class="panel">
        <h2>{text.proxy}</h2>
        <Connection shared={data.shared_address} />
      </section>
    </div>
  );
}

function Facts({ of }: { of: Record<string, unknown> }): JSX.Element {
  return (
    <dl class="facts">
      {Object.entries(of).map(([name, value]) => (
        <Fragment key={name}>
          <dt>{name}</dt>
          <dd>{typeof value === "string" ? value : JSON.stringify(value)}</dd>
        </Fragment>
      ))}
    </dl>
  );
}

function Result({ error, success }: { error: string | null | undefined; success: string }): JSX.Element {
  return <Note tone={error ? "bad" : "good"}>{error ? words(error) : success}</Note>;
}

function Sso(check: SsoCheck): JSX.Element {
  const text = admin.setup;
  return (
    <>
      <Result error={check.error} success={text.connected} />
      {check.unverified_accounts > 0 && !check.trusts_email && (
        <Note tone="warn">{text.unverified(check.unverified_accounts)}</Note>
      )}
      {check.overage_accounts > 0 && <Note tone="warn">{text.overage(check.overage_accounts)}</Note>}
      <Facts of={{ [text.issuer]: check.issuer, [text.redirect]: check.redirect_uri }} />
      <h3>{text.own}</h3>
      <OwnClaims />
    </>
  );
}

function OwnClaims(): JSX.Element {
  const { setup: text, users } = admin;
  const { data, error } = useQuery({
    queryKey: ["claims"],
    queryFn: ({ signal }) => call("GET /v1/auth/me/claims", { signal }),
  });
  if (!data) return <Refusal problem={error} />;
  if (Object.keys(data.claims).length === 0) return <p class="soft">{text.noClaims}</p>;
  const results = {
    [users.heads.email]: data.email_verified ? text.verified : text.notVerified,
    [users.heads.role]: data.role ? users.roles[data.role] : text.noRole,
    [text.groups]: data.groups.join(" · ") || "–",
  };
  return (
    <>
      <Facts of={results} />
      <h3>{text.claims}</h3>
      <Facts of={data.claims} />
    </>
  );
}

function Mail({ server, from, error, queued, failed, last_error }: MailCheck): JSX.Element {
  const text = admin.setup;
  const { busy, problem, run } = useWork();
  const [test, setTest] = useState<MailTest>();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const email = String(new FormData(event.currentTarget as HTMLFormElement).get("email"));
    setTest(undefined);
    void run(async () => setTest(await call("POST /v1/mail:test", { body: { email } })));
  };
  return (
    <>
      <Result error={error} success={text.connected} />
      {last_error && !error && <Note tone="warn">{words(last_error)}</Note>}
      <Facts of={{ [text.server]: server, [text.from]: from, [text.queued]: queued, [text.failed]: failed }} />
      <form class="filter" onSubmit={submit}>
        <label class="inline">
          {text.recipient}
          <input name="email" type="email" required autocomplete="email" />
        </label>
        <button type="submit" disabled={busy}>
          {busy ? common.oneMoment : text.send}
        </button>
      </form>
      <Refusal problem={problem} />
      {test && <Result error={test.error} success={text.sent} />}
    </>
  );
}

function Connection({ shared }: { shared: string | null | undefined }): JSX.Element {
  const text = admin.setup;
  const { data, error } = useQuery({
    queryKey: ["connection"],
    queryFn: ({ signal }) => call("GET /v1/site/connection", { signal }),
  });
  if (!data) return <Refusal problem={error} />;
  const proxy = data.untrusted_proxy ? data.address : shared;
  return (
    <>
      {data.site_url !== location.origin && <Note tone="warn">{text.otherSite(location.origin)}</Note>}
      {proxy && <Note tone="warn">{text.shared(proxy)}</Note>}
      <Facts of={{ [text.address]: data.address, [text.links]: data.site_url }} />
    </>
  );
}
