/** How well the broadcast reaches the server. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import type { Rates } from "../../../rtc/src/stats";
import { studio } from "../../text/studio";
import { bitrate } from "../../ui/time";
import type { Phase } from "./publisher";

/** Every session starts slowly, so a limitation counts only after this many consecutive readings. */
const LIMITED_READINGS = 8;
/** A bitrate that grows by more than this factor between readings is still ramping up. */
const RAMP_UP = 1.08;
/** The same threshold as for a poor view in the viewer analytics. */
const ROUND_TRIP_MAX_MS = 400;

/** `cpu` or `bandwidth`, if that has been holding the encoder back for a while. */
export function useLimitation(rates: Rates | undefined): string | undefined {
  const last = useRef({ at: 0, kbps: 0, count: 0 });
  if (rates?.at !== last.current.at) {
    const { kbps, count } = last.current;
    const limited = rates?.limited !== undefined && rates.kbps <= kbps * RAMP_UP;
    last.current = { at: rates?.at ?? 0, kbps: rates?.kbps ?? 0, count: limited ? count + 1 : 0 };
  }
  return last.current.count >= LIMITED_READINGS ? rates?.limited : undefined;
}

interface Props {
  phase: Phase;
  rates: Rates | undefined;
  limitation: string | undefined;
}

export function Connection({ phase, rates, limitation }: Props): JSX.Element | null {
  if (phase !== "reconnecting" && !(phase === "live" && rates)) return null;
  const weak = limitation === "bandwidth" || (rates?.rtt ?? 0) > ROUND_TRIP_MAX_MS;
  const state = phase === "reconnecting" ? "lost" : weak ? "weak" : "good";
  return (
    <span class="connection" data-connection={state}>
      <svg viewBox="0 0 14 12" width="14" height="12" aria-hidden="true">
        <path d="M0 8h3v4H0z" />
        <path d="M5 4h3v8H5z" />
        <path d="M10 0h3v12h-3z" />
      </svg>
      <span role="status">{studio.live.connection[state]}</span>
      {phase === "live" && rates && rates.kbps > 0 && <span>{bitrate(rates.kbps)}</span>}
    </span>
  );
}
