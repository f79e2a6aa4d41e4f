/** The edge-gateways and control-apis that are alive. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { controls as controlsQuery, edges as edgesQuery } from "../../api/admin-queries";
import { call } from "../../api/keystone";
import type { EdgeInfo } from "../../api/schema";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { number } from "../../text/language";
import { Refusal } from "../../ui/notice";
import { State, Ticking, Waiting } from "../../ui/parts";
import { ago, bitrate, span } from "../../ui/time";
import { ConfirmDrain } from "./drain";

const cores = (millicores: number): string => number(millicores / 1000, 1);

interface EdgeProps {
  edge: EdgeInfo;
  showRegion: boolean;
  refresh: () => Promise<unknown>;
}

function Edge({ edge, showRegion, refresh }: EdgeProps): JSX.Element {
  const { id, url, listen, version, sessions, load, transcoding, segments_waiting = 0, seen_at_ms } = edge;
  const text = admin.fleet;
  const [asking, setAsking] = useState(false);
  // The edge takes a moment to report a drain itself.
  const [requested, setRequested] = useState<number | null>();
  const deadline = edge.drain_deadline_ms ?? requested;
  const draining = edge.state === "draining" || Boolean(deadline);
  return (
    <li class="line wrap">
      <span class="name">
        <strong>{id}</strong> <span class="soft">{url || listen}</span>{" "}
        {showRegion && <State is={text.region(edge.region)} tone="plain" />}
      </span>
      <span class="soft grow">
        {text.publishers(load?.publishers ?? 0)} · {common.viewers(load?.viewers ?? 0)} ·{" "}
        {typeof load?.kbps_out === "number" && `${bitrate(load.kbps_out)} · `}
        {text.load(load?.utilization_percent ?? 0)} · {text.requests(load?.requests_per_second ?? 0)} ·{" "}
        {transcoding
          ? text.transcoding(cores(transcoding.used_millicores), cores(transcoding.budget_millicores))
          : text.noTranscoding}{" "}
        · {version} ·{" "}
        <Ticking
          text={() =>
            deadline ? text.exits(span(Math.max(0, deadline - Date.now()) / 1000)) : admin.updated(ago(seen_at_ms))
          }
        />
      </span>
      {segments_waiting > 0 && <State is={text.segmentsWaiting(segments_waiting)} tone="warn" />}
      <State is={draining ? admin.states.draining : text.ready} tone={draining ? "warn" : "good"} />
      {!draining && (
        <button type="button" class="small" aria-label={`${admin.node.drain}: ${id}`} onClick={() => setAsking(true)}>
          {admin.node.drain}
        </button>
      )}
      {asking && (
        <ConfirmDrain
          id={id}
          explanation={text.drainMeans(admin.sessions(sessions))}
          drain={async (deadline_seconds) => {
            const drained = await call("POST /v1/edges/{edge}:drain", {
              path: { edge: id },
              body: { deadline_seconds },
            });
            setRequested(drained.drain_deadline_ms);
            await refresh();
          }}
          onClose={() => setAsking(false)}
        />
      )}
    </li>
  );
}

export function Fleet(): JSX.Element {
  const text = admin.fleet;
  const edges = useQuery(edgesQuery);
  const hasRegions = Boolean(edges.data?.items.some(({ region }) => region));
  const controls = useQuery(controlsQuery);
  return (
    <div class="stack">
      <div class="panel">
        <h2>{text.edges}</h2>
        <p class="soft">{text.edgesMean}</p>
        {edges.data === undefined &&
          (edges.error ? <Refusal problem={edges.error} /> : <Waiting rows={2} what={text.loadingEdges} />)}
        {edges.data?.items.length === 0 && <p>{text.noEdge}</p>}
        <ul class="plain">
          {edges.data?.items.map((edge) => (
            <Edge key={edge.id} edge={edge} showRegion={hasRegions} refresh={edges.refetch} />
          ))}
        </ul>
      </div>
      <div class="panel">
        <h2>{text.controls}</h2>
        <p class="soft">{text.controlsMean}</p>
        {controls.data === undefined &&
          (controls.error ? <Refusal problem={controls.error} /> : <Waiting rows={2} what={text.loadingControls} />)}
        <ul class="plain">
          {controls.data?.items.map(({ id, url, version, seen_at_ms }) => (
            <li key={id} class="line wrap">
              <span class="name">
                <strong>{id}</strong> <span class="soft">{url}</span>
              </span>
              <span class="soft grow">
                {version} · <Ticking text={() => admin.updated(ago(seen_at_ms))} />
              </span>
              <State is={text.ready} tone="good" />
            </li>
          ))}
        </ul>
      </div>
    </div>
  );
}
