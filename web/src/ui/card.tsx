import { useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { RENEW_INTERVAL_MS, requestToken } from "../api/membership";
import type { Stream } from "../api/schema";
import { common } from "../text/common";
import { Countdown, Since, Streamer, StreamLamp, watchPath } from "./parts";
import { Cover, Picture } from "./picture";
import { day } from "./time";

/** Cards for live streams, scheduled streams and replays. A streamer's own page omits the streamer's name. */
export function Cards({ streams, named = true }: { streams: Stream[]; named?: boolean }): JSX.Element {
  return (
    <ul class="cards">
      {streams.map((stream) => (
        <li key={stream.id} class="card">
          <a href={watchPath(stream)}>
            <div class="card-picture">
              {stream.live ? (
                <>
                  {stream.visibility === "private" ? <PrivatePicture stream={stream} /> : <Picture {...stream} />}
                  <StreamLamp of={stream} />
                  <span class="card-note">{common.viewers(stream.live.viewers)}</span>
                </>
              ) : (
                <>
                  <Cover {...stream} />
                  {stream.starts_at && (
                    <span class="card-note">
                      <Countdown to={stream.starts_at} />
                    </span>
                  )}
                </>
              )}
            </div>
            <span class="title">{stream.title}</span>
          </a>
          <span class="soft">
            {named && <Streamer of={stream} />}
            {named && (stream.live || stream.starts_at) && " · "}
            {stream.live ? <Since of={stream.live} /> : stream.starts_at && day(stream.starts_at)}
          </span>
        </li>
      ))}
    </ul>
  );
}

/** Requests its own token instead of calling `join`, whose cached token a manager's player would go on to use. */
function PrivatePicture({ stream }: { stream: Stream }): JSX.Element {
  const { data: token } = useQuery({
    queryKey: ["play-token", stream.id, "card"],
    queryFn: () => requestToken(stream.id),
    staleTime: RENEW_INTERVAL_MS,
  });
  return token ? <Picture {...stream} token={token} /> : <Cover {...stream} />;
}
