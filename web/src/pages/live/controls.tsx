/** The studio's buttons: in a row below the preview, or over it on a phone. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { queries } from "../../api/queries";
import type { Stream } from "../../api/schema";
import { common } from "../../text/common";
import { eventTexts } from "../../text/event";
import { studio } from "../../text/studio";
import { Dialog } from "../../ui/dialog";
import { Icon, type IconName } from "../../ui/icons";
import type { Publisher, Shown } from "./publisher";
import { mainSoundOf } from "./sound";

interface Props {
  publisher: Publisher;
  shown: Shown;
  canFlip: boolean;
}

export function Buttons({ publisher, shown, canFlip }: Props): JSX.Element | null {
  const { phase, media } = shown;
  if (!media) return null;
  return (
    <div class="actions">
      <StartStop publisher={publisher} shown={shown} />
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
  const { publisher, shown, canFlip } = props;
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
        <button type="button" onClick={() => setDialog("share")}>
          <Label icon="share" text={common.share} />
        </button>
        <button type="button" onClick={() => setDialog("settings")}>
          <Label icon="gear" text={common.settings} />
        </button>
      </div>
      <div class="studio-bottom">
        {shown.media && <Toggles media={shown.media} />}
        <StartStop publisher={publisher} shown={shown} />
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

function StartStop({ publisher, shown: { phase } }: Omit<Props, "canFlip">): JSX.Element {
  return publisher.onAir ? (
    <button type="button" class="danger big" onClick={() => publisher.stop()}>
      {common.stop}
    </button>
  ) : (
    <button type="button" class="primary big" disabled={phase !== "idle"} onClick={() => publisher.start(false)}>
      <Icon name="live" /> {isRehearsal(publisher.stream) ? eventTexts.rehearsal.send : common.goLive}
    </button>
  );
}

function Flip({ publisher, shown }: Omit<Props, "canFlip">): JSX.Element {
  return (
    <button type="button" aria-disabled={shown.switching} onClick={() => void publisher.flip()}>
      <svg class="icon" viewBox="0 0 24 24" width="20" height="20" aria-hidden="true">
        <path d="M4 11a8 8 0 0 1 14.500-3.500M19 3v5h-5m6 5a8 8 0 0 1-14.500 3.500M5 21v-5h5" />
      </svg>{" "}
      <span class="label">{studio.live.flip}</span>
    </button>
  );
}

/** Turns audio and video off and on within the session. */
function Toggles({ media }: { media: MediaStream }): JSX.Element {
  const [, turn] = useState(0);
  const sound = mainSoundOf(media);
  const [video] = media.getVideoTracks();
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
          <Label icon="camera" text={video.enabled ? studio.live.hidePicture : studio.live.showPicture} />
        </button>
      )}
    </>
  );
}

/** As the stream's page, which renders the studio, last read it. */
const isRehearsal = (id: string): boolean =>
  queries.getQueriesData<Stream>({ queryKey: ["stream", id], type: "active" }).some(([, stream]) => stream?.rehearsal);
