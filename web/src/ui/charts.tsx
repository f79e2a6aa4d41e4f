/** Viewers and bitrates over time. The drawing library is loaded with the first chart. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type uPlot from "uplot";
import type { Sample } from "../api/schema";
import { common } from "../text/common";
import { studio } from "../text/studio";
import { bitrate, clock, hour } from "./time";

/** The tick intervals of the time axis: whole minutes, converted to seconds. */
const MINUTES = [1, 2, 5, 10, 15, 30, 60, 120, 360, 720, 1440, 10_080].map((minutes) => minutes * 60);
/** Samples come every 15 s. Those further apart than this are drawn with a gap. */
const GAP_S = 45;
const HEIGHT = 190;

export interface Line {
  label: string;
  /** Name of a colour in `tokens.css`. */
  colour: string;
  values: (number | null)[];
  /** The axis, and the formatter of its values. */
  scale: string;
  reads: (value: number) => string;
  filled?: boolean;
}

/** Timestamps in seconds, and each line's values. `null` marks a gap in the samples. */
export function columns(
  samples: readonly Sample[],
  gap = GAP_S,
): {
  times: number[];
  of: (get: (s: Sample) => number | null) => (number | null)[];
} {
  const times: number[] = [];
  const taken: (Sample | undefined)[] = [];
  for (const sample of samples) {
    const at = Date.parse(sample.at) / 1000;
    const last = times.at(-1);
    if (last !== undefined && at - last > gap) {
      times.push(last + 1);
      taken.push(undefined);
    }
    times.push(at);
    taken.push(sample);
  }
  return { times, of: (get) => taken.map((sample) => (sample === undefined ? null : get(sample))) };
}

export function History({
  samples,
  gap,
  empty = studio.chart.soon,
}: {
  samples: readonly Sample[];
  gap?: number;
  empty?: string;
}): JSX.Element {
  if (samples.length < 2) return <p class="soft">{empty}</p>;
  const { times, of } = columns(samples, gap);
  const peak = Math.max(...samples.map(({ viewers }) => viewers));
  // A media node reports 0 until it has measured the incoming bitrate.
  const first = samples.findIndex(({ kbps_in }) => kbps_in > 0);
  const known = new Set(first < 0 ? [] : samples.slice(first));
  const mean = [...known].reduce((sum, { kbps_in }) => sum + kbps_in, 0) / Math.max(1, known.size);
  const lines: Line[] = [
    {
      label: studio.viewers,
      colour: "--chart-1",
      values: of((s) => s.viewers),
      scale: "n",
      reads: String,
      filled: true,
    },
    {
      label: studio.chart.incoming,
      colour: "--chart-2",
      values: of((s) => (known.has(s) ? s.kbps_in : null)),
      scale: "kbps",
      reads: bitrate,
    },
    {
      label: studio.chart.outgoing,
      colour: "--chart-3",
      values: of((s) => s.kbps_out),
      scale: "kbps",
      reads: bitrate,
    },
  ];
  return <Chart times={times} lines={lines} says={studio.chart.says(common.viewers(peak), bitrate(mean))} />;
}

/** `says` is the chart's text alternative. */
export function Chart({ times, lines, says }: { times: number[]; lines: Line[]; says: string }): JSX.Element {
  const root = useRef<HTMLDivElement>(null);
  const [at, setAt] = useState<number>();
  useEffect(() => {
    const element = root.current;
    if (!element) return;
    let over = false;
    let plot: uPlot | undefined;
    const draw = async () => {
      const [{ default: Plot }] = await Promise.all([import("uplot"), import("uplot/dist/uPlot.min.css")]);
      if (over) return;
      plot?.destroy();
      plot = new Plot(options(element, lines, setAt), [times, ...lines.map(({ values }) => values)], element);
    };
    void draw();
    const sizes = new ResizeObserver(() => plot?.setSize({ width: element.clientWidth, height: HEIGHT }));
    sizes.observe(element);
    // Colours are read once, so a theme change needs a redraw.
    const themes = new MutationObserver(() => void draw());
    themes.observe(document.documentElement, { attributeFilter: ["data-theme"] });
    const dark = matchMedia("(prefers-color-scheme: dark)");
    const turned = () => void draw();
    dark.addEventListener("change", turned);
    return () => {
      over = true;
      sizes.disconnect();
      themes.disconnect();
      dark.removeEventListener("change", turned);
      plot?.destroy();
    };
  }, [times.length, times.at(-1), lines.length]);
  const shown = at ?? times.length - 1;
  return (
    <figure class="chart">
      <div ref={root} role="img" aria-label={says} class="plot" />
      <figcaption>
        <span class="soft">{times[shown] === undefined ? "" : clock((times[shown] as number) * 1000)}</span>
        {lines.map(({ label, values, reads }, index) => (
          <span key={label} class={`legend chart-${index + 1}`}>
            {label} <strong>{values[shown] == null ? "–" : reads(values[shown] as number)}</strong>
          </span>
        ))}
      </figcaption>
    </figure>
  );
}

function options(element: HTMLElement, lines: Line[], point: (at: number | undefined) => void): uPlot.Options {
  const style = getComputedStyle(element);
  const colour = (name: string): string => style.getPropertyValue(name).trim();
  const font = `12px ${style.fontFamily}`;
  const axis = { stroke: colour("--soft"), font, grid: { stroke: colour("--line"), width: 1 }, ticks: { show: false } };
  const scales = [...new Set(lines.map(({ scale }) => scale))];
  // In a range shorter than a minute, the next tick would be drawn outside the chart.
  const within = (plot: uPlot, ticks: number[]) =>
    ticks.map((tick) => (tick > (plot.scales.x?.max ?? tick) ? null : tick)) as number[];
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { y: false, points: { size: 7 } },
    scales: Object.fromEntries(scales.map((scale) => [scale, { range: (_, __, max) => [0, Math.max(4, max * 1.15)] }])),
    axes: [
      {
        ...axis,
        space: 70,
        incrs: MINUTES,
        filter: within,
        grid: { ...axis.grid, filter: within },
        values: (_: uPlot, ticks: (number | null)[]) => ticks.map((tick) => (tick === null ? "" : hour(tick * 1000))),
      },
      ...scales.map((scale, index) => ({
        ...axis,
        scale,
        side: (index === 0 ? 3 : 1) as uPlot.Axis.Side,
        size: index === 0 ? 36 : 78,
        grid: index === 0 ? axis.grid : { show: false },
        incrs: index === 0 ? [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 5000, 10_000] : [],
        values: (_: uPlot, ticks: number[]) =>
          ticks.map((tick) => lines.find((line) => line.scale === scale)?.reads(tick) ?? ""),
      })),
    ].map((each) => {
      const { incrs, ...rest } = each as uPlot.Axis & { incrs?: number[] };
      return incrs && incrs.length > 0 ? { ...rest, incrs } : rest;
    }),
    series: [
      {},
      ...lines.map(({ label, colour: name, scale, filled }) => ({
        label,
        scale,
        stroke: colour(name),
        width: 2,
        points: { show: false },
        ...(filled ? { fill: `color-mix(in srgb, ${colour(name)} 14%, transparent)` } : {}),
      })),
    ],
    hooks: { setCursor: [({ cursor }) => point(cursor.idx ?? undefined)] },
  };
}
