/** `/admin/enrol`: a new media node, and what goes into its srs.conf. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { EnrolNode, NewNode } from "../../api/schema";
import { useTitle } from "../../router";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { Copy } from "../../ui/copy";
import { Note, Refusal } from "../../ui/notice";
import { Head } from "../../ui/parts";
import { useWork } from "../../ui/work";

/** Converts the form to a request body, omitting empty fields. */
export function enrolment(form: FormData): EnrolNode {
  const text = (name: string): string => String(form.get(name) ?? "").trim();
  const optional = (name: string): Record<string, string> => (text(name) === "" ? {} : { [name]: text(name) });
  const number = (name: string): Record<string, number> => (text(name) === "" ? {} : { [name]: Number(text(name)) });
  const addresses = Object.assign({}, ...["http", "rtmp", "srt", "rtc"].map(optional));
  return {
    id: text("id"),
    weight: Number(text("weight") || "1"),
    ...optional("zone"),
    ...optional("region"),
    ...optional("hooks_to"),
    ...(text("api") === "" ? {} : { at: { api: text("api"), ...addresses } }),
    limits: { ...number("streams"), ...number("clients"), ...number("bandwidth_kbps") },
  };
}

export function Enrol(): JSX.Element {
  useTitle(admin.addNode);
  const [made, setMade] = useState<NewNode>();
  return (
    <section class="reading">
      <Head title={admin.addNode} back={{ href: "/admin", label: admin.tabs.overview }} />
      {made ? <Made made={made} /> : <Form onMade={setMade} />}
    </section>
  );
}

function Made({ made }: { made: NewNode }): JSX.Element {
  return (
    <div class="panel">
      <Note tone="good">
        <p>
          <strong>{admin.enrol.added(made.node.id)}</strong> {admin.enrol.joins}
        </p>
      </Note>
      <p>{admin.enrol.lines}</p>
      <Copy label="srs.conf" value={made.srs_conf} secret block />
      <div class="actions">
        <a class="button primary" href={`/admin/nodes/${made.node.id}`}>
          {admin.enrol.show}
        </a>
      </div>
    </div>
  );
}

function Form({ onMade }: { onMade: (made: NewNode) => void }): JSX.Element {
  const text = admin.enrol;
  const { busy, problem, run } = useWork();
  const submit = (event: SubmitEvent) => {
    event.preventDefault();
    const body = enrolment(new FormData(event.currentTarget as HTMLFormElement));
    return run(async () => {
      onMade(await call("POST /v1/nodes", { body }));
      void queries.invalidateQueries({ queryKey: ["nodes"] });
    });
  };
  return (
    <form class="panel" onSubmit={(event) => void submit(event)}>
      <label>
        {text.id} <span class="hint">{text.idHint}</span>
        <input name="id" required maxLength={64} placeholder="node-9" />
      </label>
      <div class="columns">
        <label>
          {text.api}
          <input name="api" placeholder="10.0.0.9:1985" />
        </label>
        <label>
          {text.httpServer}
          <input name="http" placeholder="10.0.0.9:8080" />
        </label>
        <label>
          RTMP
          <input name="rtmp" placeholder="10.0.0.9:1935" />
        </label>
        <label>
          WebRTC (UDP)
          <input name="rtc" placeholder="10.0.0.9:8000" />
        </label>
        <label>
          SRT (UDP)
          <input name="srt" placeholder="10.0.0.9:10080" />
        </label>
        <label>
          {admin.node.weight} <span class="hint">{text.weightHint}</span>
          <input name="weight" type="number" min={1} max={100} defaultValue="1" />
        </label>
      </div>
      <p class="soft">{text.addresses}</p>
      <details>
        <summary>{text.more}</summary>
        <div class="columns">
          <label>
            {admin.node.zone}
            <input name="zone" maxLength={64} />
          </label>
          <label>
            {admin.node.region}
            <input name="region" maxLength={64} />
          </label>
          <label>
            {text.hooks} <span class="hint">{text.hooksHint}</span>
            <input name="hooks_to" />
          </label>
          <label>
            {text.maxStreams}
            <input name="streams" type="number" min={1} />
          </label>
          <label>
            {text.maxClients}
            <input name="clients" type="number" min={1} />
          </label>
          <label>
            {text.maxBitrate}
            <input name="bandwidth_kbps" type="number" min={1} />
          </label>
        </div>
      </details>
      <Refusal problem={problem} />
      <div class="actions">
        <button type="submit" class="primary" disabled={busy}>
          {busy ? common.oneMoment : admin.addNode}
        </button>
      </div>
    </form>
  );
}
