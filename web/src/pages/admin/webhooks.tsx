/** `/admin/webhooks`: webhooks and their deliveries. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { deliveries, webhooks } from "../../api/admin-queries";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Delivery, EventType, Webhook } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { Copy } from "../../ui/copy";
import { Confirm } from "../../ui/dialog";
import { type Columns, Listing } from "../../ui/listing";
import { Note, Refusal } from "../../ui/notice";
import { Empty, State, Waiting } from "../../ui/parts";
import { between, local, moment, span } from "../../ui/time";
import { useWork } from "../../ui/work";
import type { Tone } from "./shares";

/** The event types that a webhook can subscribe to. */
const eventTypes = (): EventType[] =>
  (Object.keys(admin.webhooks.types) as EventType[]).filter((type) => type !== "webhook.test");
const OPT_IN: readonly EventType[] = [
  "session.started",
  "session.ended",
  "stream.health",
  "stream.encoder_changed",
  "stream.crash_suspected",
  "problem.started",
  "problem.ended",
];
const TONES: Record<Delivery["state"], Tone> = { pending: "warn", delivered: "good", failed: "bad" };
const DAY_MS = 86_400_000;

const renew = () => queries.invalidateQueries({ queryKey: ["webhooks"] });

export function Webhooks(): JSX.Element {
  const text = admin.webhooks;
  const { data, error, refetch } = useQuery(webhooks);
  /** Shown once. */
  const [secret, setSecret] = useState<string>();
  return (
    <div class="stack">
      <p class="soft">{text.lead}</p>
      <Create onSecret={setSecret} />
      {secret && (
        <Note tone="good">
          <p>{text.keep}</p>
          <Copy label={text.secret} value={secret} mask={[secret]} secret once />
        </Note>
      )}
      {data ? (
        data.items.map((one) => <One key={one.id} webhook={one} onSecret={setSecret} />)
      ) : error ? (
        <Refusal problem={error} again={() => void refetch()} />
      ) : (
        <Waiting what={text.loading} />
      )}
      {data?.items.length === 0 && (
        <Empty icon="info" title={text.none}>
          <p>{text.noneYet}</p>
        </Empty>
      )}
    </div>
  );
}

function Create({ onSecret }: { onSecret: (secret: string | undefined) => void }): JSX.Element {
  const text = admin.webhooks;
  const { busy, problem, run } = useWork();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const form = event.currentTarget as HTMLFormElement;
    const given = new FormData(form);
    const body = { url: String(given.get("url") ?? "").trim(), events: given.getAll("events") as EventType[] };
    onSecret(undefined);
    return run(async () => {
      onSecret((await call("POST /v1/webhooks", { body })).secret);
      form.reset();
      await renew();
    });
  };
  return (
    <form class="panel" onSubmit={(event) => void submit(event)}>
      <label>
        {text.url}
        <input name="url" type="url" required maxLength={2000} placeholder={text.urlExample} />
      </label>
      <fieldset class="plain">
        <legend>{text.events}</legend>
        {eventTypes().map((type) => (
          <label key={type} class="check">
            <input type="checkbox" name="events" value={type} defaultChecked={!OPT_IN.includes(type)} />{" "}
            {text.types[type]}
          </label>
        ))}
      </fieldset>
      <Refusal problem={problem} />
      <div class="actions">
        <button type="submit" class="primary" disabled={busy}>
          {busy ? common.oneMoment : text.create}
        </button>
      </div>
    </form>
  );
}

type Question = "secret" | "replay" | "delete";

function One({ webhook, onSecret }: { webhook: Webhook; onSecret: (secret: string) => void }): JSX.Element {
  const text = admin.webhooks;
  const { busy, problem, run } = useWork();
  const [asked, setAsked] = useState<Question>();
  const [open, setOpen] = useState(false);
  const path = { webhook: webhook.id };
  const act = (work: () => Promise<unknown>) => run(() => work().finally(renew));
  const test = async () => {
    if (await act(() => call("POST /v1/webhooks/{webhook}:test", { path }))) setOpen(true);
  };
  const turn = () => act(() => call("PATCH /v1/webhooks/{webhook}", { path, body: { enabled: !webhook.enabled } }));
  return (
    <section class="panel" aria-label={webhook.url}>
      <div class="head-row">
        <h2>{webhook.url}</h2>
        <div class="actions">
          {webhook.pending > 0 && <State is={text.pending(webhook.pending)} tone="warn" />}
          {webhook.failed > 0 && <State is={text.failed(webhook.failed)} tone="bad" />}
          <State is={webhook.enabled ? text.on : text.off} tone={webhook.enabled ? "good" : "plain"} />
        </div>
      </div>
      <p class="soft">{webhook.events.map((type) => text.types[type]).join(" · ")}</p>
      <div class="actions">
        <button type="button" class="small" disabled={busy || !webhook.enabled} onClick={() => void test()}>
          {text.test}
        </button>
        <button type="button" class="small" onClick={() => setAsked("replay")}>
          {text.replay}
        </button>
        <button type="button" class="small" onClick={() => setAsked("secret")}>
          {text.newSecret}
        </button>
        <button type="button" class="small" disabled={busy} onClick={() => void turn()}>
          {webhook.enabled ? text.turnOff : text.turnOn}
        </button>
        <button type="button" class="small danger" onClick={() => setAsked("delete")}>
          {text.delete}
        </button>
      </div>
      <Refusal problem={problem} />
      <details open={open} onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
        <summary>{text.deliveries}</summary>
        {open && <Deliveries of={webhook.id} />}
      </details>
      {asked && <Ask {...{ asked, path, onSecret }} onClose={() => setAsked(undefined)} />}
    </section>
  );
}

function Ask({
  asked,
  path,
  onSecret,
  onClose,
}: {
  asked: Question;
  path: { webhook: string };
  onSecret: (secret: string) => void;
  onClose: () => void;
}): JSX.Element {
  const text = admin.webhooks;
  const [from, setFrom] = useState(() => local(Date.now() - DAY_MS));
  const close = () => {
    onClose();
    void renew();
  };
  switch (asked) {
    case "secret":
      return (
        <Confirm
          title={text.newSecretAsk}
          verb={text.newSecret}
          act={async () => onSecret((await call("POST /v1/webhooks/{webhook}:rotate-secret", { path })).secret)}
          onClose={close}
        >
          <p>{text.newSecretMeans}</p>
        </Confirm>
      );
    case "replay":
      return (
        <Confirm
          title={text.replayAsk}
          verb={text.replay}
          act={() => call("POST /v1/webhooks/{webhook}:replay", { path, body: { from: new Date(from).toISOString() } })}
          onClose={close}
        >
          <label>
            {text.since}
            <input
              type="datetime-local"
              required
              value={from}
              onInput={({ currentTarget }) => setFrom(currentTarget.value)}
            />
          </label>
          <p class="soft">{text.replayMeans}</p>
        </Confirm>
      );
    case "delete":
      return (
        <Confirm
          title={text.deleteAsk}
          verb={text.delete}
          act={() => call("DELETE /v1/webhooks/{webhook}", { path })}
          onClose={close}
        >
          <p>{text.deleteMeans}</p>
        </Confirm>
      );
  }
}

const DELIVERIES = {
  event: ({ type }) => admin.webhooks.types[type] ?? type,
  about: ({ subject }) => <code>{subject}</code>,
  at: ({ at }) => moment(at),
  state: ({ state, next_at }) => (
    <span title={next_at ? admin.webhooks.next(span(between(new Date().toISOString(), next_at))) : undefined}>
      <State is={admin.webhooks.states[state]} tone={TONES[state]} />
    </span>
  ),
  tries: ({ tries }) => tries,
  answer: ({ status, error }) => error ?? status ?? "–",
} satisfies Columns<Delivery>;

function Deliveries({ of }: { of: string }): JSX.Element {
  const text = admin.webhooks;
  return (
    <Listing
      label={text.deliveries}
      text={{ loading: text.loadingDeliveries, heads: text.heads }}
      query={useInfiniteQuery(deliveries(of))}
      columns={DELIVERIES}
      empty={<p class="soft">{text.noDeliveries}</p>}
    />
  );
}
