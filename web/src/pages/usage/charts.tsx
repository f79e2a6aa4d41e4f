/** A month of the usage ledger, for one's own account or for all. */
import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call, save } from "../../api/keystone";
import type { Usage } from "../../api/schema";
import { locale, number } from "../../text/language";
import { usageTexts as text } from "../../text/usage";
import { Refusal } from "../../ui/notice";
import { Waiting } from "../../ui/parts";
import { size, span } from "../../ui/time";
import { protocolName } from "../../ui/words";
import { useWork } from "../../ui/work";
import { daysOf, MEASURES, type Measure, sums } from "./series";
import "../../styles/usage.css";

const MONTHS = Array.from({ length: 13 }, (_, monthsAgo) => monthsAgo);
const PAGE_SIZE = 200;
const HOUR_SECONDS = 3_600;

const hours = (seconds: number): string =>
  seconds < HOUR_SECONDS ? span(seconds) : `${number(seconds / HOUR_SECONDS, 1)} h`;
const dateName = (
  day: string | undefined,
  parts: Intl.DateTimeFormatOptions = { day: "numeric", month: "short" },
): string => (day ? new Date(day).toLocaleDateString(locale(), { ...parts, timeZone: "UTC" }) : "");

async function load(period: { account: string; to: string }, signal: AbortSignal): Promise<Usage[]> {
  const read = (cursor?: string) =>
    call("GET /v1/usage", { query: { ...period, by: "day", limit: PAGE_SIZE, cursor }, signal });
  let page = await read();
  const rows = [...page.items];
  while (page.next_cursor) {
    page = await read(page.next_cursor);
    rows.push(...page.items);
  }
  return rows;
}

export function UsageCharts({ account }: { account: "me" | "all" }): JSX.Element {
  const [monthsAgo, setMonthsAgo] = useState(0);
  const days = daysOf(monthsAgo);
  const period = { account, to: days.at(-1) ?? "" };
  const { data, error, refetch } = useQuery({
    queryKey: ["usage", period],
    queryFn: ({ signal }) => load(period, signal),
  });
  const file = useWork();
  return (
    <div class="panel">
      <h2>{text.title}</h2>
      <div class="actions">
        <label class="inline">
          {text.month}
          <select value={monthsAgo} onChange={({ currentTarget }) => setMonthsAgo(Number(currentTarget.value))}>
            {MONTHS.map((month) => (
              <option key={month} value={month}>
                {dateName(daysOf(month)[0], { month: "long", year: "numeric" })}
              </option>
            ))}
          </select>
        </label>
        <button
          type="button"
          disabled={file.busy}
          onClick={() => void file.run(() => save("/v1/usage.csv", period, "usage.csv"))}
        >
          {text.csv}
        </button>
      </div>
      <Refusal problem={file.problem} />
      {!data && (error ? <Refusal problem={error} again={() => void refetch()} /> : <Waiting rows={1} />)}
      {data?.length === 0 && <p class="soft">{text.none}</p>}
      {data && data.length > 0 && (
        <div class="usage-charts">
          {MEASURES.map((measure) => (
            <Daily key={measure.name} rows={data} days={days} measure={measure} />
          ))}
        </div>
      )}
    </div>
  );
}

function Daily({ rows, days, measure }: { rows: Usage[]; days: string[]; measure: Measure }): JSX.Element | null {
  const byDay = sums(rows, measure, "day");
  if (byDay.size === 0) return null;
  const format = measure.unit === "bytes" ? size : hours;
  const peak = Math.max(...byDay.values());
  const total = measure.name === "stored" ? peak : [...byDay.values()].reduce((sum, amount) => sum + amount);
  const highest = text.peak(format(peak), dateName(days.find((day) => byDay.get(day) === peak)));
  const kinds = [...sums(rows, measure, "kind")].map(
    ([kind, amount]) => `${text.kinds[kind] ?? protocolName(kind)} ${format(amount)}`,
  );
  const regions = [...sums(rows, measure, "region")].map(([region, amount]) => `${region} ${format(amount)}`);
  return (
    <figure>
      <figcaption>
        {text.measures[measure.name]} <strong>{format(total)}</strong>
      </figcaption>
      <svg viewBox={`0 0 ${days.length} 1`} preserveAspectRatio="none" role="img" aria-label={highest}>
        {[...byDay].map(([day, amount]) => (
          <rect key={day} x={days.indexOf(day) + 0.1} y={1 - amount / peak} width={0.8} height={amount / peak}>
            <title>{`${dateName(day)}: ${format(amount)}`}</title>
          </rect>
        ))}
      </svg>
      <p class="soft usage-axis">
        <span>{dateName(days[0])}</span>
        <span>{dateName(days.at(-1))}</span>
      </p>
      <p class="soft">{highest}</p>
      {measure.kinds.length > 1 && <p class="soft">{kinds.join(" · ")}</p>}
      {regions.length > 0 && <p class="soft">{regions.join(" · ")}</p>}
    </figure>
  );
}
