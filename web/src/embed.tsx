/**
 * `/embed/{stream}[/{recording}]`: the player alone, for iframes. Always anonymous, because our cookies are not sent
 * cross-site.
 */
import { render } from "preact";
import { useRef, useState } from "preact/hooks";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/parts.css";
import "./styles/player.css";
import "./styles/embed.css";
import { getStream, StartScreen, useEmbedded } from "./play/embedded";
import { behind, currentToken, givenToken, startToken } from "./play/given";
import { useLinkCheck } from "./play/link-check";
import { linked } from "./play/linked";
import { Stage } from "./play/stage";
import { common } from "./text/common";
import { preferred, speak } from "./text/language";
import { lazy } from "./ui/lazy";

const [, id, recording] = /^\/embed\/([A-Za-z0-9_-]{1,64})(?:\/([0-9a-f]{32}))?\/?$/.exec(location.pathname) ?? [];

const FrameMessages = lazy(() => import("./play/frame-messages").then((module) => module.FrameMessages), null);

/** A switch in the URL, such as `?autoplay=0`. */
function option(name: string, fallback: boolean): boolean {
  const value = new URLSearchParams(location.search).get(name);
  return value === null ? fallback : value !== "0" && value !== "false";
}

function Embedded({ id }: { id: string }) {
  const video = useRef<HTMLVideoElement>(null);
  const [started, setStarted] = useState(option("autoplay", true));
  const [muted, setMuted] = useState(option("muted", started));
  const { refresh, ...player } = useEmbedded(video, {
    id,
    ready: started,
    token: () => startToken(id, () => getStream(id)),
    statusToken: () => givenToken(id),
    ...linked(recording),
  });
  const again = useLinkCheck(player.playing, player.again);
  const play = () => setStarted(true);
  const bare = !option("controls", true);
  // The watch page would need the credential, and a link would hand it to the viewer.
  const hasLink = option("link", true) && !behind() && !currentToken();
  return (
    <main class="embed">
      <h1 class="sr">{common.watch.frame}</h1>
      {started ? (
        <Stage {...{ ...player, again, video, muted, bare }} signInAt={hasLink ? player.signInAt : undefined}>
          {hasLink && (
            <a class="press" href={location.pathname.replace("embed", "watch")} target="_blank" rel="noopener">
              {common.watch.open}
            </a>
          )}
        </Stage>
      ) : (
        <StartScreen bare={bare} onPlay={play} />
      )}
      {parent !== window && <FrameMessages {...{ ...player, video, muted, setMuted, refresh }} start={play} />}
    </main>
  );
}

document.documentElement.dataset.theme = "dark";
void speak(preferred()).then(() =>
  render(
    id === undefined ? <p class="curtain">{common.watch.incomplete}</p> : <Embedded id={id} />,
    document.getElementById("app") as HTMLElement,
  ),
);
