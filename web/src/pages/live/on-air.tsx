/** Whether this window is sending, and the way to stop: in the studio, and in a bar on every other page. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useWho } from "../../api/keystone";
import { stream as streamQuery } from "../../api/queries";
import { common } from "../../text/common";
import { studio } from "../../text/studio";
import { Confirm } from "../../ui/dialog";
import type { OnAir } from "../../ui/onair";
import { useAwake } from "./awake";
import type { Phase } from "./publisher";

/** Red only while the audience can watch. */
export function Badge({ phase, rehearsal }: { phase: Phase; rehearsal: boolean }): JSX.Element {
  const sending = phase === "live";
  const tone = rehearsal ? "warn" : "live";
  return (
    <span class={`lamp on-video ${sending ? tone : ""}`} role="status">
      {sending && rehearsal ? common.rehearsal : studio.live.phases[phase]}
    </span>
  );
}

interface StopProps {
  size: "big" | "small";
  rehearsal: boolean;
  onStop: () => void;
}

export function Stop({ size, rehearsal, onStop }: StopProps): JSX.Element {
  const [asking, setAsking] = useState(false);
  const text = rehearsal ? studio.live.stopRehearsing : studio.live.end;
  return (
    <>
      <button type="button" class={rehearsal ? size : `${size} danger`} onClick={() => setAsking(true)}>
        {common.stop}
      </button>
      {asking && (
        <Confirm title={text.ask} verb={text.verb} act={async () => onStop()} onClose={() => setAsking(false)}>
          <p>{text.means}</p>
        </Confirm>
      )}
    </>
  );
}

/** Mounted while this window is sending. Reminds users of that while they browse other pages. */
export function LiveBar({ onAir, path }: { onAir: OnAir; path: string }): JSX.Element | null {
  useAwake();
  const who = useWho();
  const home = `/streams/${onAir.stream}/live`;
  const query = streamQuery(onAir.stream, who.phase === "in" ? who.user.id : "");
  const rehearsal = Boolean(useQuery({ ...query, enabled: path !== home }).data?.rehearsal);
  if (path === home) return null;
  return (
    <aside class="live-bar" aria-label={studio.page.studio}>
      <Badge phase={onAir.phase} rehearsal={rehearsal} />
      <span>{rehearsal ? studio.live.rehearsingHere : studio.live.liveHere}</span>
      <a class="button small" href={home}>
        {studio.live.goBack}
      </a>
      <Stop size="small" rehearsal={rehearsal} onStop={onAir.stop} />
    </aside>
  );
}
