/** The studio's buttons: in a row below the preview, or over it on a phone. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import type { Stream } from "../../api/schema";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { Confirm, Dialog } from "../../ui/dialog";
import { Icon, type IconName } from "../../ui/icons";
import { setRehearsal } from "../event/rehearsal";
import { Stop } from "./on-air";
import type { Publisher, Shown } from "./publisher";
import { cameraOf, mainSoundOf } from "./tracks";

interface Props {
  stream: Stream;
  publisher: Publisher;
  shown: Shown;
  canFlip: boolean;
}

export function Buttons({ stream, publisher, shown, canFlip }: Props): JSX.Element | null {
  const { phase, media } = shown;
  if (!media) return null;
  return (
    <div class="actions">
      <StartStop stream={stream} publisher={publisher} shown={shown} />
      <OpenToAudience stream={stream} publisher={publisher} shown={shown} />
      {phase === "idle" && (
        <button type="button" onClick={() => publisher.close()}>
          {studio.live.turnOff}
        </button>
      )}
      <Toggles media={media} />
      {canFlip && <Flip publisher={publisher} shown={shown} />}
    </div>
  );
}

/** `share` and `settings` are shown in dialogs. */
export function PhoneButtons(props: Props & Record<"share" | "settings", ComponentChildren>): JSX.Element {
  const { stream, publisher, shown, canFlip } = props;
  const [dialog, setDialog] = useState<"share" | "settings">();
  const close = () => setDialog(undefined);
  return (
    <>
      <div class="studio-top">
        {publisher.onAir ? (
          <a class="button" href="/streams">
            <Label icon="back" text={common.myStreams} />
          </a>
        ) : (
          <button type="button" onClick={() => publisher.close()}>
            <Label icon="close" text={studio.live.turnOff} />
          </button>
        )}
        <OpenToAudience stream={stream} publisher={publisher} shown={shown} />
        <button type="button" onClick={() => setDialog("share")}>
          <Label icon="share" text={common.share} />
        </button>
        <button type="button" onClick={() => setDialog("settings")}>
          <Label icon="gear" text={common.settings} />
        </button>
      </div>
      <div class="studio-bottom">
        {shown.media && <Toggles media={shown.media} />}
        <StartStop stream={stream} publisher={publisher} shown={shown} />
        {canFlip && <Flip publisher={publisher} shown={shown} />}
      </div>
      {dialog && (
        <Dialog title={common[dialog]} onClose={close}>
          <div class="stack">{props[dialog]}</div>
          <div class="actions end pinned">
            <button type="button" onClick={close}>
              {common.watch.done}
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}

/** On a phone, only screen readers get the text. */
function Label({ icon, text }: { icon: IconName; text: string }): JSX.Element {
  return (
    <>
      <Icon name={icon} /> <span class="label">{text}</span>
    </>
  );
}

function StartStop({ stream, publisher, shown: { phase } }: Omit<Props, "canFlip">): JSX.Element {
  const rehearsal = Boolean(stream.rehearsal);
  if (publisher.onAir) return <Stop size="big" rehearsal={rehearsal} onStop={() => publisher.stop()} />;
  return (
    <button type="button" class="primary big" disabled={phase !== "idle"} onClick={() => publisher.start(false)}>
      {!rehearsal && <Icon name="live" />} {rehearsal ? eventTexts.rehearsal.send : common.goLive}
    </button>
  );
}

/** "Go live" for a stream in rehearsal. It ends the rehearsal, and starts sending if the studio is not doing so yet. */
function OpenToAudience({ stream, publisher, shown: { phase } }: Omit<Props, "canFlip">): JSX.Element | null {
  const [asking, setAsking] = useState(false);
  const text = eventTexts.rehearsal;
  // If somebody else is rehearsing, the audience would get their picture instead of this preview.
  const ready = phase === "live" || (phase === "idle" && !stream.live);
  const goLive = async () => {
    await setRehearsal(stream, false);
    if (publisher.shown.phase === "idle") publisher.start(false);
  };
  if (!stream.rehearsal) return null;
  return (
    <>
      <button
        type="button"
        class={publisher.onAir ? "primary big" : "big"}
        disabled={!ready}
        onClick={() => setAsking(true)}
      >
        <Icon name="live" /> {common.goLive}
      </button>
      {asking && (
        <Confirm title={text.ask} verb={common.goLive} act={goLive} onClose={() => setAsking(false)}>
          <p>{text.askMeans}</p>
        </Confirm>
      )}
    </>
  );
}

function Flip({ publisher, shown }: Pick<Props, "publisher" | "shown">): JSX.Element {
  return (
    <button type="button" aria-disabled={shown.switching} onClick={() => void publisher.flip()}>
      <svg class="icon" viewBox="0 0 24 24" width="20" height="20" aria-hidden="true">
        <path d="M4 11a8 8 0 0 1 14.500-3.500M19 3v5h-5m6 5a8 8 0 0 1-14.500 3.500M5 21v-5h5" />
      </svg>{" "}
      <span class="label">{studio.live.flip}</span>
    </button>
  );
}

/** Turns the microphone and the camera off and on within the session. */
function Toggles({ media }: { media: MediaStream }): JSX.Element {
  const [, turn] = useState(0);
  const sound = mainSoundOf(media);
  const video = cameraOf(media);
  const toggle = (track: MediaStreamTrack) => {
    track.enabled = !track.enabled;
    turn((n) => n + 1);
  };
  return (
    <>
      {sound && (
        <button type="button" aria-pressed={!sound.enabled} onClick={() => toggle(sound)}>
          <Label icon="mic" text={sound.enabled ? studio.live.mute : studio.live.unmute} />
        </button>
      )}
      {video && (
        <button type="button" aria-pressed={!video.enabled} onClick={() => toggle(video)}>
          <Label icon="camera" text={video.enabled ? studio.live.hideCamera : studio.live.showCamera} />
        </button>
      )}
    </>
  );
}
