/** Who can watch a stream. "Signed-in only" is a private stream with an audience. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { registration } from "../../api/queries";
import type { Stream, Visibility } from "../../api/schema";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { Note } from "../../ui/notice";
import { useSite } from "../../ui/site";

export function AccessFields(saved: Partial<Stream>): JSX.Element {
  const [edited, setEdited] = useState<string>();
  const chosen = edited ?? (saved.visibility === "private" && saved.audience ? "audience" : saved.visibility);
  const choices = { ...common.visibility, audience: { label: common.signedInOnly, means: eventTexts.audience.means } };
  return (
    <>
      <fieldset>
        <legend>{studio.streams.whoWatches}</legend>
        {Object.entries(choices).map(([value, { label, means }]) => (
          <label key={value} class="choice">
            <input
              type="radio"
              name="visibility"
              value={value}
              checked={value === chosen}
              onInput={() => setEdited(value)}
            />
            <span>
              <strong>{label}</strong>
              <span class="soft">{means}</span>
            </span>
          </label>
        ))}
      </fieldset>
      {chosen === "audience" && <AudienceFields {...saved} />}
    </>
  );
}

function AudienceFields({ audience }: Partial<Stream>): JSX.Element {
  const text = eventTexts.audience;
  const { company_login } = useSite();
  const isOpen = useQuery(registration).data?.open;
  const [edited, setEdited] = useState<string>();
  const chosen = edited ?? (!audience || audience.signed_in ? "everyone" : "selected");
  const list = (name: "groups" | "users") => (
    <label>
      {text[name]} <span class="hint">{text[`${name}Means`]}</span>
      <textarea name={name} rows={4} autocapitalize="off" defaultValue={audience?.[name]?.join("\n") ?? ""} />
    </label>
  );
  return (
    <fieldset class="audience">
      <legend>{text.title}</legend>
      <div class="checks">
        {(["everyone", "selected"] as const).map((value) => (
          <label key={value} class="check">
            <input
              type="radio"
              name="audience"
              value={value}
              checked={value === chosen}
              onInput={() => setEdited(value)}
            />
            {text[value]}
          </label>
        ))}
      </div>
      {chosen === "selected" && Boolean(company_login || audience?.groups?.length) && list("groups")}
      {chosen === "selected" && list("users")}
      {chosen === "everyone" && isOpen && <Note tone="warn">{text.open}</Note>}
    </fieldset>
  );
}

export function accessOf(data: FormData, saved: Partial<Stream>): Pick<Stream, "visibility" | "audience"> {
  const visibility = data.get("visibility") as Visibility | "audience";
  if (visibility !== "audience") {
    // A stream that is not private may have an audience that the form does not show. It must not apply once "Private" is chosen.
    const keepsAudience = visibility !== "private" && visibility === saved.visibility;
    return { visibility, ...(saved.audience && { audience: keepsAudience ? saved.audience : null }) };
  }
  const list = (name: string, separator: RegExp) =>
    String(data.get(name) ?? "")
      .split(separator)
      .map((item) => item.trim())
      .filter(Boolean);
  // A group's name may have spaces and commas, as in LDAP.
  const audience = {
    signed_in: data.get("audience") === "everyone",
    groups: list("groups", /\n/),
    users: list("users", /[\s,;]/),
  };
  return { visibility: "private", audience };
}
