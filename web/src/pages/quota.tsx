/** An account's usage against its quotas. */
import { queryOptions, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { call, useWho } from "../api/keystone";
import type { AccountQuota, Quotas } from "../api/schema";
import { number } from "../text/language";
import { limitTexts } from "../text/limits";
import { studio } from "../text/studio";
import { Note, Refusal } from "../ui/notice";
import { Bar, Figure, Waiting } from "../ui/parts";
import { bitrate, day, percent, size } from "../ui/time";

const QUOTA_INTERVAL_MS = 20_000;
/** As in the mail that control-api sends. */
const TRAFFIC_WARNING_SHARE = 0.8;

/** `scale` converts `unit`, in which limits are entered, to the API's unit. */
export const QUOTAS: { name: keyof Quotas; format: (value: number) => string; scale: number; unit?: string }[] = [
  { name: "stored_bytes", format: size, scale: 1e9, unit: "GB" },
  { name: "live_streams", format: number, scale: 1 },
  { name: "ingest_kbps", format: bitrate, scale: 1000, unit: "Mbit/s" },
  { name: "restreams", format: number, scale: 1 },
  { name: "transcoded_streams", format: number, scale: 1 },
  { name: "max_viewers", format: number, scale: 1 },
  { name: "monthly_sent_bytes", format: size, scale: 1e9, unit: "GB" },
];

const ownQuota = queryOptions({
  queryKey: ["quota"],
  queryFn: ({ signal }) => call("GET /v1/auth/quota", { signal }),
  refetchInterval: QUOTA_INTERVAL_MS,
});

export function Usage({ owner }: { owner: string }): JSX.Element {
  const text = studio.quota;
  const { data, error, refetch } = useQuery(ownQuota);
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <QuotaExceeded owner={owner} />
      {!data && (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting rows={1} />)}
      {data && (
        <dl class="columns">
          {QUOTAS.filter(({ name }) => name in data.usage).map(({ name, format }) => (
            <Figure
              key={name}
              label={text.names[name]}
              value={<Amount used={data.usage[name]} limit={data.limits[name]} format={format} />}
            />
          ))}
        </dl>
      )}
    </div>
  );
}

interface AmountProps {
  used: number;
  limit: number | null | undefined;
  format: (value: number) => string;
}

function Amount({ used, limit, format }: AmountProps): JSX.Element {
  const share = limit ? used / limit : 1;
  return (
    <>
      {format(used)} <small class="soft">{limit == null ? studio.quota.noLimit : studio.quota.of(format(limit))}</small>
      {limit != null && <Bar share={share} label={percent(share)} tone={share >= 1 ? "bad" : ""} />}
    </>
  );
}

/** Tells `owner`, and no other user, that a quota has recently stopped a broadcast or a recording, or that their traffic runs out. */
export function QuotaExceeded({ owner }: { owner: string }): JSX.Element | null {
  const who = useWho();
  const enabled = who.phase === "in" && who.user.id === owner;
  const { data } = useQuery({ ...ownQuota, enabled });
  if (!enabled || !data) return null;
  const { exceeded } = data;
  const { names, stopped } = studio.quota;
  return (
    <>
      <TrafficWarning {...data} />
      {exceeded && (
        <Note tone="warn">{stopped(day(exceeded.at), names[exceeded.quota], exceeded.quota === "stored_bytes")}</Note>
      )}
    </>
  );
}

function TrafficWarning({ limits, usage }: AccountQuota): JSX.Element | null {
  const limit = limits.monthly_sent_bytes;
  const sent = usage.monthly_sent_bytes;
  if (limit == null || sent < limit * TRAFFIC_WARNING_SHARE) return null;
  if (sent >= limit) return <Note tone="bad">{limitTexts.trafficUsedUp}</Note>;
  return <Note tone="warn">{limitTexts.trafficLow(percent(sent / limit))}</Note>;
}
