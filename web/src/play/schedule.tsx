import type { JSX } from "preact";
import { common } from "../text/common";
import { Countdown } from "../ui/parts";
import { day } from "../ui/time";

/** The countdown to a scheduled start. */
export function Schedule({ startsAt }: { startsAt: string }): JSX.Element {
  return (
    <>
      <p class="big" aria-hidden="true">
        <Countdown to={startsAt} />
      </p>
      <p>{common.player.scheduled(day(startsAt))}</p>
    </>
  );
}
