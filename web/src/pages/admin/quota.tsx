/** Overrides the default quotas for one user. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { AccountQuota, QuotaOverrides, User } from "../../api/schema";
import { admin } from "../../text/admin";
import { studio } from "../../text/studio";
import { Dialog, FormEnd } from "../../ui/dialog";
import { useEditing } from "../../ui/editing";
import { Refusal } from "../../ui/notice";
import { Waiting } from "../../ui/parts";
import { useWork } from "../../ui/work";
import { QUOTAS } from "../quota";

const UNLIMITED = -1;

function overridesOf(form: FormData): QuotaOverrides {
  const overrides: QuotaOverrides = {};
  for (const { name, scale } of QUOTAS) {
    if (form.has(`${name}_unlimited`)) overrides[name] = UNLIMITED;
    else if (form.get(name)) overrides[name] = Math.round(Number(form.get(name)) * scale);
  }
  return overrides;
}

export function EditQuotas({ user, onClose }: { user: User; onClose: () => void }): JSX.Element {
  const path = { user: user.id };
  const { data, error, refetch } = useQuery({
    queryKey: ["quota", user.id],
    queryFn: ({ signal }) => call("GET /v1/users/{user}/quota", { path, signal }),
    // The form keeps the values that it starts from, so they must not be cached ones.
    gcTime: 0,
  });
  return (
    <Dialog title={`${admin.users.quotas}: ${user.display_name}`} onClose={onClose}>
      {!data && (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting />)}
      {data && <QuotaForm user={user} account={data} onClose={onClose} />}
    </Dialog>
  );
}

function QuotaForm({
  user,
  account,
  onClose,
}: {
  user: User;
  account: AccountQuota;
  onClose: () => void;
}): JSX.Element {
  const path = { user: user.id };
  const work = useWork();
  const { form, loaded, changes } = useEditing(account, (fields) => overridesOf(new FormData(fields)));
  const save = async (edited: QuotaOverrides): Promise<void> => {
    // The API replaces all overrides, so the untouched ones get their present values.
    const { overrides } = await call("GET /v1/users/{user}/quota", { path });
    await call("PUT /v1/users/{user}/quota", { path, body: { ...overrides, ...edited } });
  };
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const edited = changes();
    if (!edited || (await work.run(() => save(edited)))) onClose();
  };
  return (
    <form ref={form} onSubmit={(event) => void submit(event)}>
      {QUOTAS.filter(({ name }) => name in loaded.usage).map((quota) => (
        <Limit key={quota.name} quota={quota} account={loaded} />
      ))}
      <FormEnd work={work} verb={studio.settings.save} onClose={onClose} />
    </form>
  );
}

function Limit({ quota, account }: { quota: (typeof QUOTAS)[number]; account: AccountQuota }): JSX.Element {
  const text = admin.users;
  const { name, format, scale, unit } = quota;
  const override = account.overrides[name];
  const byDefault = account.defaults[name];
  const [unlimited, setUnlimited] = useState(override === UNLIMITED);
  return (
    <fieldset class="limit" aria-label={studio.quota.names[name]}>
      <label>
        {studio.quota.names[name]}
        {unit && ` (${unit})`} <span class="hint">{text.inUse(format(account.usage[name]))}</span>
        <input
          name={name}
          type="number"
          min={0}
          step={unit ? "any" : 1}
          disabled={unlimited}
          defaultValue={override == null || override === UNLIMITED ? "" : String(override / scale)}
          placeholder={text.byDefault(byDefault == null ? text.unlimited : format(byDefault))}
        />
      </label>
      <label class="check">
        <input
          name={`${name}_unlimited`}
          type="checkbox"
          checked={unlimited}
          onChange={({ currentTarget }) => setUnlimited(currentTarget.checked)}
        />
        {text.unlimited}
      </label>
    </fieldset>
  );
}
