/** Lets a manager download a recording's captions, and upload corrections or translations. */
import type { JSX, RefObject } from "preact";
import { useRef, useState } from "preact/hooks";
import { client, save } from "../../api/keystone";
import { queries } from "../../api/queries";
import type { Recording, UploadedCaptions } from "../../api/schema";
import { API_BASE } from "../../config";
import { languageName } from "../../play/language-name";
import { CAPTIONS_CHANGE } from "../../play/recorded-captions";
import { common } from "../../text/common";
import { locale } from "../../text/language";
import { transcript as text } from "../../text/transcript";
import { Confirm } from "../../ui/dialog";
import { Refusal } from "../../ui/notice";
import { useWork } from "../../ui/work";
import { useCaptionList } from "./query";

/** An edge that misses the event for a change serves the old captions for up to 5 s. */
const RELOAD_DELAYS_MS = [0, 5_500];

interface Props {
  recording: Recording;
  video: RefObject<HTMLVideoElement | null>;
}

export function CaptionFiles({ recording, video }: Props): JSX.Element {
  const languages = useCaptionList(recording).data?.languages ?? [];
  const { busy, problem, run } = useWork();
  const [removing, setRemoving] = useState<string>();
  const path = `/v1/streams/${recording.stream}/recordings/${recording.id}/captions/`;
  const reload = (): void => {
    void queries.invalidateQueries({ queryKey: ["captions", recording.id] });
    video.current?.dispatchEvent(new Event(CAPTIONS_CHANGE));
  };
  const change = async (language: string, init: RequestInit): Promise<Response> => {
    const response = await client.fetch(new Request(new URL(API_BASE + path + language, location.href), init));
    for (const delay of RELOAD_DELAYS_MS) setTimeout(reload, delay);
    return response;
  };
  const download = (language: string) => run(() => save(path + language, {}, `${recording.title}.${language}.vtt`));
  return (
    <section class="panel caption-files" aria-label={text.files}>
      <h2>{text.files}</h2>
      {languages.map(({ language, uploaded }) => (
        <fieldset key={language} class="actions" aria-label={languageName(language)}>
          <p>
            <strong>{languageName(language)}</strong>{" "}
            <span class="soft">
              ({language}), {uploaded ? text.uploaded : text.live}
            </span>
          </p>
          <button type="button" class="small" disabled={busy} onClick={() => void download(language)}>
            {text.download}
          </button>
          {uploaded && (
            <button type="button" class="small danger-quiet" onClick={() => setRemoving(language)}>
              {text.remove}
            </button>
          )}
        </fieldset>
      ))}
      <Refusal problem={problem} />
      <Upload
        suggested={languages[0]?.language ?? locale().slice(0, 2)}
        send={async (language, body) => (await change(language, { method: "PUT", body })).json()}
      />
      {removing && (
        <Confirm
          title={`${text.remove}: ${languageName(removing)}`}
          verb={text.remove}
          act={() => change(removing, { method: "DELETE" })}
          onClose={() => setRemoving(undefined)}
        >
          <p>{text.removeConfirm}</p>
        </Confirm>
      )}
    </section>
  );
}

interface UploadProps {
  suggested: string;
  send: (language: string, file: File) => Promise<UploadedCaptions>;
}

function Upload({ suggested, send }: UploadProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const { busy, problem, run } = useWork();
  const [language = suggested, setLanguage] = useState<string>();
  const [saved, setSaved] = useState<number>();
  const isValid = /^[a-z]{2,3}(-[a-z\d]{2,8})*$/i.test(language);
  const upload = async (file: File): Promise<void> => {
    setSaved(undefined);
    setSaved((await send(language, file)).captions);
  };
  return (
    <>
      <div class="clip">
        <label>
          {text.code}
          <input
            value={language}
            autocapitalize="none"
            aria-invalid={!isValid}
            onInput={({ currentTarget }) => setLanguage(currentTarget.value.trim())}
          />
        </label>
        <button type="button" disabled={busy || !isValid} onClick={() => input.current?.click()}>
          {busy ? common.oneMoment : text.upload}
        </button>
        <p role="status">{saved !== undefined && text.saved(saved)}</p>
      </div>
      <input
        ref={input}
        type="file"
        aria-label={text.upload}
        hidden
        onChange={({ currentTarget }) => {
          const file = currentTarget.files?.[0];
          if (file) void run(() => upload(file));
          // The same file can be chosen again after a correction.
          currentTarget.value = "";
        }}
      />
      <p class={isValid ? "soft" : "bad-text"}>{isValid ? text.filesHint : text.invalidCode}</p>
      <Refusal problem={problem} />
    </>
  );
}
