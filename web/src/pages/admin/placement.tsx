/** `/admin/streams/{stream}`: a stream's current or expected node, and each node's eligibility. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { route as routeQuery } from "../../api/admin-queries";
import { useWho } from "../../api/keystone";
import { stream as streamQuery } from "../../api/queries";
import type { RouteNode, RouteRelay } from "../../api/schema";
import { viewers } from "../../api/studio-queries";
import { useTitle } from "../../router";
import { admin } from "../../text/admin";
import { studio } from "../../text/studio";
import { Refusal } from "../../ui/notice";
import { Bar, Figure, Head, Lamp, State, Waiting, watchPath } from "../../ui/parts";
import { bitrate, percent, span } from "../../ui/time";
import { Timeline } from "../../ui/timeline";
import { protocolName } from "../../ui/words";
import { SessionTable } from "../stream/viewers";
import { standing } from "./shares";

export function Placement({ id }: { id: string }): JSX.Element {
  const text = admin.placement;
  const who = useWho();
  const { data: stream } = useQuery(streamQuery(id, who.phase === "in" ? who.user.id : ""));
  const { data: route, error, refetch } = useQuery(routeQuery(id));
  const { data: sessions } = useQuery(viewers(id));
  useTitle(stream?.title);
  const here = route?.placement;
  return (
    <section>
      <Head title={stream?.title ?? id} back={{ href: "/admin/streams", label: admin.tabs.streams }}>
        <Lamp on={Boolean(here)} />
        <a class="button" href={watchPath({ id })}>
          {studio.watch}
        </a>
        <a class="button" href={`/streams/${id}`}>
          {text.manage}
        </a>
      </Head>
      {route === undefined &&
        (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting what={text.loading} />)}
      {route && (
        <div class="stack">
          <div class="panel">
            <h2>{text.placement}</h2>
            {route.why && <p>{route.why.charAt(0).toUpperCase() + route.why.slice(1)}.</p>}
            {route.refusal && <p class="bad-text">{route.refusal}</p>}
            <dl class="figures">
              <Figure label={studio.mediaNode} value={here?.node ?? text.nowhere} />
              <Figure label={text.next} value={route.choice ?? text.noNode} />
              <Figure label={text.epoch} value={here?.epoch ?? "–"} />
              <Figure label={text.protocol} value={here ? protocolName(here.protocol) : "–"} />
              <Figure label={text.since} value={here ? span(here.age_ms / 1000) : "–"} />
              <Figure
                label={text.bound}
                value={route.bound_percent == null ? "–" : text.ofMean(percent(route.bound_percent / 100))}
              />
            </dl>
            <Nodes nodes={route.nodes ?? []} />
          </div>
          {route.relays && route.relays.length > 0 && <Relays relays={route.relays} />}
          {sessions && sessions.items.length > 0 && (
            <>
              <Timeline sessions={sessions.items} />
              <div class="panel">
                <h2>{admin.overview.sessions}</h2>
                <SessionTable sessions={sessions.items} />
              </div>
            </>
          )}
        </div>
      )}
    </section>
  );
}

function Relays({ relays }: { relays: RouteRelay[] }): JSX.Element {
  const text = admin.placement;
  return (
    <div class="panel">
      <h2>{text.relays}</h2>
      <p class="soft">{text.relaysMean}</p>
      <ul class="plain">
        {relays.map(({ region, edge, deputy }) => (
          <li key={region} class="line wrap">
            <span class="grow">
              <strong>{edge}</strong> {deputy && <span class="soft">{text.deputy(deputy)}</span>}
            </span>
            <State is={admin.fleet.region(region)} tone="plain" />
          </li>
        ))}
      </ul>
    </div>
  );
}

const VERDICTS = { chosen: "good", candidate: "plain", passed_over: "warn" } as const;

function Nodes({ nodes }: { nodes: RouteNode[] }): JSX.Element {
  const text = admin.placement;
  return (
    <ol class="ring">
      {nodes.map((node) => {
        const { word, tone } = standing({ state: node.state, draining: node.draining, cordoned: false });
        return (
          <li key={node.node}>
            <span class="order">{node.order}</span>
            <span class="ring-text">
              <span class="node-head">
                <a href={`/admin/nodes/${node.node}`}>
                  <strong>{node.node}</strong>
                </a>
                {node.home && <State is={text.here} tone="good" />}
                <State is={text.verdicts[node.verdict]} tone={VERDICTS[node.verdict]} />
                {tone !== "good" && <State is={word} tone={tone} />}
              </span>
              <span class="soft">
                {node.bound == null ? text.others(node.streams) : text.atMost(text.others(node.streams), node.bound)} ·{" "}
                {admin.clients(node.clients)} · {bitrate(node.kbps)} · {text.weight(node.weight)}
              </span>
              {node.bound != null && (
                <Bar share={node.streams / Math.max(1, node.bound)} label={text.counted(node.streams, node.bound)} />
              )}
              {node.why && <span>{node.why}</span>}
            </span>
          </li>
        );
      })}
    </ol>
  );
}
