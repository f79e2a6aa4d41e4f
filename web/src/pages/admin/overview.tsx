/** `/admin`: the problems that need an administrator, then an overview of the media nodes. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { lastDay, nodes as nodesQuery, totals as totalsQuery } from "../../api/admin-queries";
import { call } from "../../api/keystone";
import { LATER_MS } from "../../api/queries";
import type { Node } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { number } from "../../text/language";
import { History } from "../../ui/charts";
import { Copy } from "../../ui/copy";
import { Icon } from "../../ui/icons";
import { Note, Refusal } from "../../ui/notice";
import { Bar, Empty, Figure, State, Ticking, Waiting } from "../../ui/parts";
import { useSite } from "../../ui/site";
import { ago, bitrate, percent, span } from "../../ui/time";
import { ExpiryPaused } from "../expiry-pause";
import { Problems } from "./problems";
import { shares, standing } from "./shares";

/** Samples further apart than this are drawn with a gap. */
const DAY_GAP_S = 700;

/** Example values, which the operator replaces. */
const PUBLIC_SETTINGS = "KEYSTONE_DOMAIN=live.example.com\nPUBLIC_IP=203.0.113.7";

export function Overview(): JSX.Element {
  const { recordings } = useSite();
  const { data: storage } = useQuery({
    queryKey: ["recordings", "storage"],
    queryFn: ({ signal }) => call("GET /v1/recordings/storage", { signal }),
    enabled: Boolean(recordings),
    refetchInterval: LATER_MS,
  });
  return (
    <div class="stack">
      <Problems />
      {storage?.expiry_paused && <ExpiryPaused pause={storage.expiry_paused} />}
      <Nodes />
    </div>
  );
}

function Nodes(): JSX.Element {
  const text = admin.overview;
  const { data, error, refetch } = useQuery(nodesQuery);
  const totals = useQuery(totalsQuery).data;
  if (data === undefined)
    return error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting what={text.loading} />;
  const nodes = data.items;
  if (nodes.length === 0) {
    return (
      <Empty icon="node" title={text.none}>
        <p>{text.noneYet}</p>
        <a class="button primary" href="/admin/enrol">
          {admin.addNode}
        </a>
      </Empty>
    );
  }
  const total = (of: (node: Node) => number): number => nodes.reduce((sum, node) => sum + of(node), 0);
  return (
    <div class="stack">
      {location.protocol === "http:" && <NoHttps />}
      <dl class="figures">
        <Figure label={text.up} value={text.upOf(nodes.filter(({ state }) => state === "up").length, nodes.length)} />
        <Figure label={text.live} value={number(total(({ streams }) => streams))} />
        <Figure label={text.viewers} value={totals ? number(totals.viewers) : "–"} />
        <Figure label={text.outgoing} value={typeof totals?.kbps_out === "number" ? bitrate(totals.kbps_out) : "–"} />
        <Figure label={text.nodesTraffic} value={bitrate(total(({ info }) => info?.bandwidth_kbps ?? 0))} />
      </dl>
      <div class="actions">
        <a class="button primary" href="/admin/enrol">
          <Icon name="plus" /> {admin.addNode}
        </a>
      </div>
      <ul class="nodes">
        {nodes.map((node) => (
          <li key={node.id}>
            <Card node={node} />
          </li>
        ))}
      </ul>
      <Ring nodes={nodes} />
      <LastDay />
    </div>
  );
}

/** Explains what to set up before inviting other users. */
function NoHttps(): JSX.Element {
  const text = admin.overview;
  return (
    <Note>
      <p>{text.noHttps}</p>
      <p class="soft">{text.noHttpsMeans}</p>
      <Copy label={text.noHttpsSettings} value={PUBLIC_SETTINGS} block />
    </Note>
  );
}

function Card({ node }: { node: Node }): JSX.Element {
  const text = admin.overview;
  const { word, tone } = standing(node);
  const cpu = node.info?.cpu ?? 0;
  return (
    <a class="panel node-card" href={`/admin/nodes/${node.id}`}>
      <span class="node-head">
        <strong>{node.id}</strong>
        <State is={word} tone={tone} />
      </span>
      <span class="soft">
        {node.info ? text.version(node.info.version ?? "–", span(node.info.uptime_s ?? 0)) : text.noHeartbeat}
        {[node.region, node.zone].map((place) => (place ? ` · ${place}` : ""))}
      </span>
      <span class="node-figures">
        <span>{admin.streams(node.streams)}</span>
        <span>{common.viewers(node.viewers ?? 0)}</span>
      </span>
      <Bar share={cpu} label={`CPU ${percent(cpu)}`} tone={cpu > 0.8 ? "bad" : ""} />
      <span class="soft">
        CPU {percent(cpu)} · {text.traffic} {bitrate(node.info?.bandwidth_kbps ?? 0)}
        {node.info && <Ticking text={() => ` · ${admin.updated(ago(node.info?.seen_at_ms ?? 0))}`} />}
      </span>
      {node.warnings.length > 0 && (
        <span class="soft">{text.issuesIn(text.issues(node.warnings.length), node.info?.version ?? "")}</span>
      )}
    </a>
  );
}

/** Two bars: what each node should have by its weight, and what it has. */
function Ring({ nodes }: { nodes: Node[] }): JSX.Element {
  const text = admin.overview;
  const all = shares(nodes);
  return (
    <div class="panel">
      <h2>{text.distribution}</h2>
      <p class="soft">{text.distributionMeans}</p>
      <Stack parts={all.map(({ id, due }) => ({ id, part: due }))} label={text.due} />
      <Stack parts={all.map(({ id, has }) => ({ id, part: has }))} label={text.has} />
      <ul class="legends">
        {all.map(({ id, due, streams }, index) => (
          <li key={id} class={`legend chart-${(index % 6) + 1}`}>
            {id}: {text.target(percent(due))}, {admin.streams(streams)}
          </li>
        ))}
      </ul>
    </div>
  );
}

function Stack({ parts, label }: { parts: { id: string; part: number }[]; label: string }): JSX.Element {
  let at = 0;
  const says = parts.map(({ id, part }) => `${id} ${percent(part)}`).join(", ");
  return (
    <svg
      class="share"
      viewBox="0 0 1000 1"
      preserveAspectRatio="none"
      role="img"
      aria-label={`${label}: ${says}`}
      height="18"
    >
      <rect class="ground" width="1000" height="1" />
      {parts.map(({ id, part }, index) => {
        const from = at;
        at += part * 1000;
        return (
          <rect key={id} class={`chart-${(index % 6) + 1}`} x={from} width={Math.max(0, part * 1000 - 2)} height="1" />
        );
      })}
    </svg>
  );
}

function LastDay(): JSX.Element {
  const { data, error } = useQuery(lastDay);
  return (
    <div class="panel">
      <h2>{admin.overview.lastDay}</h2>
      {data ? (
        <History samples={data.items} gap={DAY_GAP_S} empty={admin.overview.noSamples} />
      ) : (
        <Refusal problem={error} />
      )}
    </div>
  );
}
