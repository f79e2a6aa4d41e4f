/** The address of a camera in a form, and its connection test. */
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../api/keystone";
import type { SourceTest } from "../../api/schema";
import { cameraTexts as text } from "../../text/cameras";
import { Note, Refusal, words } from "../../ui/notice";
import { useWork, type Work } from "../../ui/work";
import { type Address, join, split } from "./address";
import { AllowNetwork, refusedHost } from "./network";
import "../../styles/cameras.css";

export interface Connection {
  address: Address;
  setAddress: (address: Address) => void;
  /** The fields of a source. Empty without an address. */
  body: { url?: string; fingerprint?: string };
  /** The test of the current address. */
  result: SourceTest | undefined;
  /** The form may name a zone. `trusted` is the fingerprint of a certificate to accept from now on. */
  test: (form: HTMLFormElement | null, trusted?: string) => void;
  work: Work;
}

export function useConnection(): Connection {
  const work = useWork();
  const [address, setAddress] = useState<Address>({ url: "", user: "", password: "" });
  const [tested, setTested] = useState<{ url: string; result: SourceTest }>();
  const [pin, setPin] = useState<{ server: string; fingerprint: string }>();
  const url = join(address);
  const server = split(address).url.split("/", 3).join("/");
  const pinned = pin?.server === server ? pin.fingerprint : undefined;
  const test = (form: HTMLFormElement | null, fingerprint = pinned): void => {
    const zone = String(new FormData(form ?? undefined).get("zone") ?? "").trim();
    if (fingerprint) setPin({ server, fingerprint });
    setTested(undefined);
    void work.run(async () =>
      setTested({ url, result: await call("POST /v1/sources:test", { body: { url, fingerprint, zone } }) }),
    );
  };
  const body = { ...(url && { url }), ...(pinned && { fingerprint: pinned }) };
  return { address, setAddress, body, result: tested?.url === url ? tested.result : undefined, test, work };
}

/** `stored` names the server of the saved address, which is kept if the field is left empty. */
export function AddressFields({
  connection: { address, setAddress },
  stored,
}: {
  connection: Connection;
  stored?: string | null | undefined;
}): JSX.Element {
  const plain = { autocomplete: "off", autocapitalize: "off", spellcheck: false } as const;
  return (
    <>
      <label>
        {text.address} <span class="hint">{stored ? text.keepHint(stored) : text.addressHint}</span>
        <input
          {...plain}
          inputMode="url"
          required={!stored || Boolean(address.user || address.password)}
          value={address.url}
          onInput={({ currentTarget, inputType }) => {
            const entered = { ...address, url: currentTarget.value };
            setAddress(inputType === "insertFromPaste" ? split(entered) : entered);
          }}
          onBlur={() => setAddress(split(address))}
        />
      </label>
      <div class="camera-login">
        <label>
          {text.user}
          <input
            {...plain}
            value={address.user}
            onInput={({ currentTarget }) => setAddress({ ...address, user: currentTarget.value })}
          />
        </label>
        <label>
          {text.password}
          <input
            type="password"
            autocomplete="new-password"
            value={address.password}
            onInput={({ currentTarget }) => setAddress({ ...address, password: currentTarget.value })}
          />
        </label>
      </div>
    </>
  );
}

export function TestButton({ connection: { body, work, test } }: { connection: Connection }): JSX.Element {
  return (
    <div class="actions">
      <button type="button" disabled={work.busy || !body.url} onClick={({ currentTarget }) => test(currentTarget.form)}>
        {text.test}
      </button>
    </div>
  );
}

/** Scrolls into view, because it appears at the end of a long dialog. */
export function TestResult({ connection }: { connection: Connection }): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const { result, work } = connection;
  useEffect(() => {
    if (result || work.busy || work.problem) box.current?.scrollIntoView({ block: "nearest" });
  }, [result, work.busy]);
  return (
    <div ref={box} class="camera-result">
      <Outcome connection={connection} />
    </div>
  );
}

function Outcome({ connection: { result, work, test } }: { connection: Connection }): JSX.Element {
  if (work.busy) return <Note>{text.testing}</Note>;
  if (!result) return <Refusal problem={work.problem} />;
  const { failure, jpeg, video_codec } = result;
  if (!failure)
    return (
      <Note tone="good">
        <p>{jpeg ? text.connected : video_codec ? text.noPicture : text.audioOnly}</p>
        {jpeg && <Snapshot jpeg={jpeg} />}
      </Note>
    );
  const { step, detail, fingerprint } = failure;
  const host = refusedHost(detail);
  if (host)
    return (
      <Note tone="warn">
        <strong>{text.network.title}</strong>
        <AllowNetwork host={host} />
      </Note>
    );
  return (
    <Note tone="bad">
      <strong>{text.steps[step].title}</strong>
      <p class="camera-detail">
        {fingerprint ? (
          <>
            {text.fingerprint} <code>{fingerprint}</code>
          </>
        ) : (
          words(detail)
        )}
      </p>
      <p class="soft">{text.steps[step].advice}</p>
      {fingerprint && (
        <button type="button" class="small" onClick={({ currentTarget }) => test(currentTarget.form, fingerprint)}>
          {text.trust}
        </button>
      )}
    </Note>
  );
}

/** A canvas, because the Content Security Policy allows no `data:` images. */
function Snapshot({ jpeg }: { jpeg: string }): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  useEffect(() => {
    const bytes = Uint8Array.from(atob(jpeg), (byte) => byte.charCodeAt(0));
    void createImageBitmap(new Blob([bytes])).then((image) => {
      if (!canvas.current) return;
      Object.assign(canvas.current, { width: image.width, height: image.height })
        .getContext("2d")
        ?.drawImage(image, 0, 0);
    });
  }, [jpeg]);
  return <canvas ref={canvas} class="camera-snapshot" role="img" aria-label={text.snapshot} />;
}
