/** `/admin/nodes/{node}`: one media node, with the controls that take it in and out of service. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { Problem } from "../../../rtc/src/problem";
import { node as nodeQuery, sessionsOn } from "../../api/admin-queries";
import { call } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Node } from "../../api/schema";
import { go, useTitle } from "../../router";
import { admin } from "../../text/admin";
import { number } from "../../text/language";
import { Copy } from "../../ui/copy";
import { Confirm } from "../../ui/dialog";
import { Icon } from "../../ui/icons";
import { Note, Refusal } from "../../ui/notice";
import { Bar, Figure, Head, State, Waiting } from "../../ui/parts";
import { ago, bitrate, day, percent, span } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { useWork } from "../../ui/work";
import { SessionTable } from "../stream/viewers";
import { ConfirmDrain } from "./drain";
import { drained, standing, sum } from "./shares";

export function NodePage({ id }: { id: string }): JSX.Element {
  useTitle(id);
  const { data: node, error, refetch } = useQuery(nodeQuery(id));
  return (
    <section>
      <Head title={id} back={{ href: "/admin", label: admin.tabs.overview }}>
        {node && <State is={standing(node).word} tone={standing(node).tone} />}
      </Head>
      {node === undefined &&
        (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting what={admin.node.loading} />)}
      {node && (
        <div class="stack">
          <Draining node={node} />
          <Actions node={node} />
          <Facts node={node} />
          <Checks node={node} />
          <Carries id={id} />
        </div>
      )}
    </section>
  );
}

const renew = () => queries.invalidateQueries({ queryKey: ["nodes"] });

function Draining({ node }: { node: Node }): JSX.Element | null {
  const text = admin.node;
  const most = useRef(0);
  const drain = node.drain;
  if (!drain) {
    most.current = 0;
    return null;
  }
  const parts = [...Object.entries(drain.remaining.publish), ...Object.entries(drain.remaining.play)];
  const left = sum(drain.remaining.publish) + sum(drain.remaining.play);
  most.current = Math.max(most.current, left);
  const seconds = (drain.deadline_ms - Date.now()) / 1000;
  const sessions = admin.sessions(left);
  return (
    <div class="panel" data-testid="drain">
      <h2>{left === 0 ? text.drained : admin.states.draining}</h2>
      <p>{left === 0 ? text.empty : seconds > 0 ? text.leftUntil(sessions, span(seconds)) : text.leftNow(sessions)}</p>
      <Bar share={drained(left, most.current)} label={text.left(sessions)} tone={left === 0 ? "good" : ""} />
      {parts.length > 0 && (
        <p class="soft">{parts.map(([protocol, amount]) => `${protocolName(protocol)} ${amount}`).join(" · ")}</p>
      )}
    </div>
  );
}

function Actions({ node }: { node: Node }): JSX.Element {
  const text = admin.node;
  const [asking, setAsking] = useState<"drain" | "remove" | "secret">();
  const { busy, problem, run } = useWork();
  const [conf, setConf] = useState<string>();
  const path = { node: node.id };
  const act = (work: () => Promise<unknown>) => run(() => work().finally(renew));
  const last = problem instanceof Problem && problem.code === "last-node";
  const out = node.draining || node.cordoned;
  return (
    <div class="panel">
      <h2>{text.maintenance}</h2>
      <p class="soft">{text.means}</p>
      <div class="actions">
        {out ? (
          <button
            type="button"
            class="primary"
            disabled={busy}
            onClick={() => void act(() => call("POST /v1/nodes/{node}:undrain", { path }))}
          >
            {text.resume}
          </button>
        ) : (
          <button
            type="button"
            disabled={busy}
            onClick={() => void act(() => call("POST /v1/nodes/{node}:cordon", { path }))}
          >
            {text.cordon}
          </button>
        )}
        {!node.draining && (
          <button type="button" disabled={busy} onClick={() => setAsking("drain")}>
            {text.drain}
          </button>
        )}
        <button type="button" disabled={busy} onClick={() => setAsking("secret")}>
          <Icon name="key" /> {text.newSecret}
        </button>
        <button type="button" class="danger-quiet" disabled={busy} onClick={() => setAsking("remove")}>
          <Icon name="trash" /> {text.remove}
        </button>
      </div>
      <Refusal problem={problem}>
        {last && (
          <button
            type="button"
            class="small danger"
            onClick={() => void act(() => call("POST /v1/nodes/{node}:cordon", { path, query: { force: 1 } }))}
          >
            {text.cordonAnyway}
          </button>
        )}
      </Refusal>
      {conf !== undefined && (
        <>
          <Note tone="good">{text.replace}</Note>
          <Copy label="srs.conf" value={conf} secret block once />
        </>
      )}
      {asking === "drain" && (
        <ConfirmDrain
          id={node.id}
          explanation={text.drainMeans(admin.sessions(node.sessions))}
          drain={async (deadline_seconds) => {
            await call("POST /v1/nodes/{node}:drain", { path, body: { deadline_seconds } });
            await renew();
          }}
          onClose={() => setAsking(undefined)}
        />
      )}
      {asking === "secret" && (
        <Confirm
          title={text.secretAsk(node.id)}
          verb={text.createSecret}
          act={async () => setConf((await call("POST /v1/nodes/{node}:rotate-secret", { path, body: {} })).srs_conf)}
          onClose={() => setAsking(undefined)}
        >
          <p>{text.secretMeans}</p>
        </Confirm>
      )}
      {asking === "remove" && (
        <Confirm
          title={text.removeAsk(node.id)}
          verb={text.remove}
          act={async () => {
            await call("DELETE /v1/nodes/{node}", { path });
            await renew();
            go("/admin");
          }}
          onClose={() => setAsking(undefined)}
        >
          <p>{text.removeMeans}</p>
        </Confirm>
      )}
    </div>
  );
}

function Facts({ node }: { node: Node }): JSX.Element {
  const text = admin.node;
  const { info, at, limits } = node;
  const rows: [string, string][] = [
    [text.version, info?.version ?? text.noHeartbeat],
    [text.lastHeartbeat, info ? ago(info.seen_at_ms) : text.never],
    [text.upFor, info ? span(info.uptime_s ?? 0) : "–"],
    [text.probedBy, node.prober ?? "–"],
    [text.weight, String(node.weight ?? 1)],
    [text.zone, node.zone ?? "–"],
    [text.region, node.region ?? "–"],
    ["API", at?.api ?? text.fromHeartbeat],
    ["RTMP · HTTP", [at?.rtmp, at?.http].filter(Boolean).join(" · ") || "–"],
    ["WebRTC · SRT", [at?.rtc, at?.srt].filter(Boolean).join(" · ") || "–"],
    [
      text.limits,
      [
        limits?.streams ? admin.streams(limits.streams) : "",
        limits?.clients ? admin.clients(limits.clients) : "",
        limits?.bandwidth_kbps ? bitrate(limits.bandwidth_kbps) : "",
      ]
        .filter((limit) => limit !== "")
        .join(" · ") || text.none,
    ],
    [text.enrolled, node.enrolled_at ? day(node.enrolled_at) : "–"],
  ];
  return (
    <div class="panel">
      <dl class="figures">
        <Figure label={admin.tabs.streams} value={number(node.streams)} />
        <Figure label={admin.overview.viewers} value={number(node.viewers ?? 0)} />
        <Figure label={admin.overview.directSessions} value={number(node.sessions)} />
        <Figure label={admin.overview.traffic} value={bitrate(info?.bandwidth_kbps ?? 0)} />
        <Figure label="CPU" value={percent(info?.cpu ?? 0)} />
        <Figure label={text.memory} value={`${number((info?.memory_kib ?? 0) / 1024)} MiB`} />
      </dl>
      <dl class="facts">
        {rows.map(([name, value]) => (
          <>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </>
        ))}
      </dl>
    </div>
  );
}

function Checks({ node }: { node: Node }): JSX.Element | null {
  const checks = node.checks ?? [];
  if (checks.length === 0 && node.warnings.length === 0) return null;
  return (
    <div class="panel">
      <h2>{admin.node.checks}</h2>
      <ul class="plain">
        {checks.map(({ check, ok: good, why }) => (
          <li key={check} class="line">
            <span>
              <strong>{check}</strong> {why && <span class="soft">{why}</span>}
            </span>
            <State is={good ? admin.node.ok : admin.node.failed} tone={good ? "good" : "bad"} />
          </li>
        ))}
        {node.warnings.map((warning) => (
          <li key={warning} class="line">
            <span>{warning}</span>
            <State is={admin.node.issue} tone="warn" />
          </li>
        ))}
      </ul>
    </div>
  );
}

function Carries({ id }: { id: string }): JSX.Element {
  const { data, error } = useQuery(sessionsOn(id));
  const here = data?.items ?? [];
  return (
    <div class="panel">
      <h2>{admin.overview.sessions}</h2>
      <Refusal problem={data === undefined ? error : undefined} />
      {data && here.length === 0 && <p class="soft">{admin.node.noSessions}</p>}
      {here.length > 0 && <SessionTable sessions={here} withStream />}
    </div>
  );
}
