/** The edge-gateways and control-apis that are alive. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { controls as controlsQuery, edges as edgesQuery } from "../../api/queries";
import { admin } from "../../text/admin";
import { common } from "../../text/common";
import { number } from "../../text/language";
import { Refusal } from "../../ui/notice";
import { State, Ticking, Waiting } from "../../ui/parts";
import { ago } from "../../ui/time";

const cores = (millicores: number): string => number(millicores / 1000, 1);

export function Fleet(): JSX.Element {
  const text = admin.fleet;
  const edges = useQuery(edgesQuery);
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
          {edges.data?.items.map(({ id, url, listen, version, load, transcoding, state, seen_at_ms }) => (
            <li key={id} class="line wrap">
              <span class="name">
                <strong>{id}</strong> <span class="soft">{url || listen}</span>
              </span>
              <span class="soft grow">
                {text.publishers(load?.publishers ?? 0)} · {common.viewers(load?.viewers ?? 0)} ·{" "}
                {text.requests(load?.requests_per_second ?? 0)} ·{" "}
                {transcoding
                  ? text.transcoding(cores(transcoding.used_millicores), cores(transcoding.budget_millicores))
                  : text.noTranscoding}{" "}
                · {version} · <Ticking text={() => admin.updated(ago(seen_at_ms))} />
              </span>
              <State
                is={state === "draining" ? text.leaving : text.ready}
                tone={state === "draining" ? "warn" : "good"}
              />
            </li>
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
