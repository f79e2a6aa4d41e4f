/** The list of accounts, and the audit log. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { audit, users } from "../../api/admin-queries";
import { call, useWho } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { AuditEntry, Invitation, NewUser, PasswordReset, UpdateUser, User } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { Copy } from "../../ui/copy";
import { Dialog } from "../../ui/dialog";
import { type Columns, Listing, type Sorts } from "../../ui/listing";
import { Note, Refusal, words } from "../../ui/notice";
import { Empty, State } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { day, moment } from "../../ui/time";
import { useWork } from "../../ui/work";
import { InviteMany } from "./invite-many";
import { EditQuotas } from "./quota";

function statusOf({ expires_at, mail_queued, mail_error }: Invitation): Parameters<typeof State>[0] {
  const text = admin.invitations;
  if (!expires_at) return { is: text.expired, tone: "warn" };
  if (!mail_error) return { is: text.pending, tone: "plain" };
  return mail_queued ? { is: text.queued, tone: "warn" } : { is: text.failed, tone: "bad" };
}

const ACCOUNTS = {
  name: ({ display_name }) => display_name,
  email: ({ email }) => email,
  role: ({ role, disabled_at, watch_only }) =>
    disabled_at ? (
      <State is={admin.users.disabled} tone="bad" />
    ) : (
      <State is={admin.users.roles[watch_only ? "viewer" : role]} tone={role === "admin" ? "good" : "plain"} />
    ),
  joined: ({ created_at, invitation }) => (invitation ? <State {...statusOf(invitation)} /> : day(created_at)),
} satisfies Columns<User>;
const ID = { id: ({ id }) => <code>{id}</code> } satisfies Columns<User>;

const SORTS: Sorts<User, keyof typeof ACCOUNTS> = {
  name: ({ display_name }) => display_name,
  email: ({ email }) => email,
  role: ({ role, disabled_at }) => (disabled_at ? "" : role),
  joined: ({ created_at, invitation }) => (invitation ? Number.MAX_SAFE_INTEGER : Date.parse(created_at)),
};

export function Users(): JSX.Element {
  const who = useWho();
  const me = who.phase === "in" ? who.user.id : undefined;
  const query = useInfiniteQuery(users);
  const [chosen, setChosen] = useState<string>();
  const user = query.data?.pages.flatMap((page) => page.items).find(({ id }) => id === chosen);
  const [limiting, setLimiting] = useState<User>();
  const change = (one: User) => (
    <>
      <button type="button" class="small" onClick={() => setLimiting(one)}>
        {admin.users.quotas}
        <span class="sr"> {one.email}</span>
      </button>{" "}
      {one.id === me ? (
        <span class="soft">{admin.users.you}</span>
      ) : (
        <button type="button" class="small" onClick={() => setChosen(one.id)}>
          {admin.users.change}
          <span class="sr"> {one.email}</span>
        </button>
      )}
    </>
  );
  return (
    <div class="stack">
      <Add />
      <Listing
        label={admin.tabs.users}
        text={admin.users}
        query={query}
        columns={{ ...ACCOUNTS, change, ...ID }}
        textOf={({ id, display_name, email, invitation }) =>
          `${display_name} ${email} ${id} ${invitation ? statusOf(invitation).is : ""}`
        }
        sorts={SORTS}
      />
      {limiting && <EditQuotas user={limiting} onClose={() => setLimiting(undefined)} />}
      {user && <Change key={user.id} user={user} onClose={() => setChosen(undefined)} />}
    </div>
  );
}

const renew = () => queries.invalidateQueries({ queryKey: ["users"] });

/** A link that sets a password, and whether it was mailed. */
function ResetLink({ label, reset, to }: { label: string; reset: PasswordReset; to: User }): JSX.Element {
  return (
    <>
      {reset.mailed && <p>{admin.users.mailed(to.email)}</p>}
      {reset.mailed === false && (
        <p class="bad-text">{reset.mail_queued ? admin.invitations.willRetry : admin.users.notMailed}</p>
      )}
      <Copy label={label} value={reset.url ?? `${location.origin}/reset#${reset.code}`} secret />
    </>
  );
}

/** Creates an account for another person. */
function Add(): JSX.Element {
  const { busy, problem, run } = useWork();
  const { mail } = useSite();
  const [made, setMade] = useState<NewUser>();
  const [isListOpen, setListOpen] = useState(false);
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const data = new FormData(form);
    const name = String(data.get("name") ?? "").trim();
    const body = {
      email: String(data.get("email") ?? "").trim(),
      ...(name && { display_name: name }),
      ...(data.has("watch_only") && { watch_only: true }),
    };
    setMade(undefined);
    return run(async () => {
      setMade(await call("POST /v1/users", { body }));
      form.reset();
      await renew();
    });
  };
  return (
    <div class="stack">
      <form class="filter" onSubmit={(event) => void submit(event)}>
        <label class="inline">
          {admin.users.invite}
          <input name="email" type="email" required placeholder={admin.users.inviteExample} autocomplete="off" />
        </label>
        <label class="inline">
          {admin.users.heads.name}
          <input name="name" maxLength={80} autocomplete="off" />
        </label>
        <label class="check">
          <input type="checkbox" name="watch_only" />
          {admin.users.watchOnly}
        </label>
        <button type="submit" disabled={busy}>
          {busy ? common.oneMoment : mail ? admin.users.sendInvite : admin.users.createInvite}
        </button>
        <button type="button" onClick={() => setListOpen(true)}>
          {admin.invitations.many}
        </button>
      </form>
      {isListOpen && <InviteMany onInvited={renew} onClose={() => setListOpen(false)} />}
      <Refusal problem={problem} />
      {made && (
        <Note tone="good">
          {!made.reset.mailed && <p>{admin.users.send(made.user.email)}</p>}
          <ResetLink label={admin.users.invitation} reset={made.reset} to={made.user} />
        </Note>
      )}
    </div>
  );
}

/** Repeats a pending invitation, or else makes a reset link. */
function NewLink({ user }: { user: User }): JSX.Element {
  const { users: text, invitations } = admin;
  const { busy, problem, run } = useWork();
  const [link, setLink] = useState<PasswordReset>();
  const invitation = user.disabled_at ? undefined : user.invitation;
  const make = async () => {
    const route = invitation ? "POST /v1/users/{user}:invite" : "POST /v1/users/{user}:reset-password";
    setLink(await call(route, { path: { user: user.id } }).finally(renew));
  };
  return (
    <div>
      <h3>{invitation ? text.invitation : text.forgot}</h3>
      <p class="soft">{invitation ? invitations.againMeans : text.forgotMeans}</p>
      {invitation?.mail_error && <p class="bad-text">{words(invitation.mail_error)}</p>}
      {link === undefined ? (
        <button type="button" disabled={busy} onClick={() => void run(make)}>
          {invitation ? invitations.again : text.createReset}
        </button>
      ) : (
        <ResetLink label={invitation ? text.invitation : text.resetLink} reset={link} to={user} />
      )}
      <Refusal problem={problem} />
    </div>
  );
}

/** An administrator's actions on an account. */
function Change({ user, onClose }: { user: User; onClose: () => void }): JSX.Element {
  const text = admin.users;
  const { busy, problem, run } = useWork();
  const [successor, setSuccessor] = useState("");
  const transfer = user.streams && successor.trim() ? { transfer_to: successor.trim() } : {};
  const path = { user: user.id };
  const act = (work: () => Promise<unknown>) => run(() => work().finally(renew));
  const update = (body: UpdateUser) => act(() => call("PATCH /v1/users/{user}", { path, body }));
  const operator = user.role === "admin";
  return (
    <Dialog title={user.display_name} onClose={onClose}>
      <div class="stack">
        <p class="soft">{user.email}</p>
        <NewLink user={user} />
        {user.sso && (
          <div>
            <h3>{text.sso}</h3>
            <p class="soft">{text.ssoMeans}</p>
            <button
              type="button"
              disabled={busy}
              onClick={() => void act(() => call("DELETE /v1/users/{user}/sso", { path }))}
            >
              {text.unlink}
            </button>
          </div>
        )}
        <div>
          <h3>{text.heads.role}</h3>
          <p class="soft">{operator ? text.adminMeans : user.watch_only ? text.viewerMeans : text.userMeans}</p>
          <div class="actions">
            {!user.watch_only && (
              <button type="button" disabled={busy} onClick={() => void update({ role: operator ? "user" : "admin" })}>
                {operator ? text.removeAdmin : text.makeAdmin}
              </button>
            )}
            {!operator && (
              <button
                type="button"
                disabled={busy}
                onClick={() => void update({ watch_only: !user.watch_only, ...transfer })}
              >
                {user.watch_only ? text.makeUser : text.makeViewer}
              </button>
            )}
          </div>
        </div>
        {Boolean(user.streams) && (
          <div>
            <h3>{text.owns(user.streams ?? 0)}</h3>
            <p class="soft">{text.ownsMeans}</p>
            <div class="filter">
              <label>
                {text.transferTo}
                <input
                  type="email"
                  value={successor}
                  onInput={({ currentTarget }) => setSuccessor(currentTarget.value)}
                />
              </label>
              <button type="button" disabled={busy || !transfer.transfer_to} onClick={() => void update(transfer)}>
                {text.transfer}
              </button>
            </div>
          </div>
        )}
        <div>
          <h3>{user.disabled_at ? text.disabled : text.disable}</h3>
          <p class="soft">{user.disabled_at ? text.disabledSince(day(user.disabled_at)) : text.disableMeans}</p>
          <button
            type="button"
            class={user.disabled_at ? undefined : "danger"}
            disabled={busy}
            onClick={() => void update(user.disabled_at ? { disabled: false } : { disabled: true, ...transfer })}
          >
            {user.disabled_at ? text.enable : text.disable}
          </button>
        </div>
      </div>
      <Refusal problem={problem} />
      <div class="actions end">
        <button type="button" onClick={onClose}>
          {text.close}
        </button>
      </div>
    </Dialog>
  );
}

const ENTRIES = {
  what: sentence,
  when: ({ at }) => moment(at),
  to: ({ target }) => <code>{target}</code>,
  from: ({ ip }) => ip ?? "–",
} satisfies Columns<AuditEntry>;

/** A newer server may know more actions than this page. */
function sentence({ action, actor, actor_name, target, target_name, detail }: AuditEntry): string {
  const text = admin.audit;
  const who = actor_name ?? (actor ? text.deletedUser : text.cluster);
  const what = target_name ?? target.slice(target.indexOf("/") + 1);
  const actions: Record<string, (who: string, what: string, how: Record<string, unknown>) => string> = text.actions;
  return actions[action]?.(who, what, detail) ?? `${who}: ${action}`;
}

export function Audit(): JSX.Element {
  const [search, setSearch] = useState("");
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    setSearch(String(new FormData(event.currentTarget as HTMLFormElement).get("search") ?? "").trim());
  };
  return (
    <div class="stack">
      <form class="filter" onSubmit={submit}>
        <label class="inline">
          {common.search}
          <input name="search" type="search" maxLength={120} placeholder={admin.audit.example} />
        </label>
        <button type="submit">{common.search}</button>
      </form>
      <Listing
        label={admin.tabs.audit}
        text={admin.audit}
        query={useInfiniteQuery(audit(search))}
        columns={ENTRIES}
        empty={
          search ? (
            <p class="soft">{common.noMatch}</p>
          ) : (
            <Empty icon="info" title={admin.audit.none}>
              <p>{admin.audit.noneYet}</p>
            </Empty>
          )
        }
      />
    </div>
  );
}
