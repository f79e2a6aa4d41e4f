/** Selects, crops, uploads and removes the image of an account or stream. */
import type { ComponentChildren, JSX } from "preact";
import { useRef } from "preact/hooks";
import { client } from "../api/keystone";
import { API_BASE } from "../config";
import { common } from "../text/common";
import { uploadTexts } from "../text/upload";
import { Refusal } from "./notice";
import { useWork } from "./work";

/** control-api's limit. */
const BYTES_MAX = 256 * 1024;
/** The first quality that fits the limit is used. */
const QUALITIES = [0.9, 0.75, 0.5, 0.25];

export interface Shape {
  width: number;
  height: number;
}

export function PictureField({
  label,
  path,
  shape,
  has,
  onChanged,
  children,
}: {
  label: string;
  /** The API path, below `/v1/`. */
  path: string;
  shape: Shape;
  /** Whether an image is set. */
  has: boolean;
  onChanged: (picture: string | undefined) => void;
  /** The current image. */
  children: ComponentChildren;
}): JSX.Element {
  const text = uploadTexts;
  const file = useRef<HTMLInputElement>(null);
  const { busy, problem, run } = useWork();
  const send = (method: "PUT" | "DELETE", body?: Blob) =>
    client.fetch(new Request(new URL(`${API_BASE}/v1/${path}/picture`, location.href), { method, body: body ?? null }));
  const choose = (chosen: File | undefined) =>
    chosen && run(async () => onChanged((await (await send("PUT", await cut(chosen, shape))).json()).picture));
  const remove = () =>
    run(async () => {
      await send("DELETE");
      onChanged(undefined);
    });
  return (
    <div class="picture-field">
      {children}
      <div class="stack">
        <div class="actions">
          <button type="button" class="small" disabled={busy} onClick={() => file.current?.click()}>
            {busy ? common.oneMoment : has ? text.change(label) : text.choose(label)}
          </button>
          {has && (
            <button type="button" class="small quiet" disabled={busy} onClick={() => void remove()}>
              {text.remove}
            </button>
          )}
        </div>
        <input
          ref={file}
          type="file"
          accept="image/*"
          aria-label={label}
          hidden
          onChange={({ currentTarget }) => {
            void choose(currentTarget.files?.[0]);
            // The same file can be chosen again.
            currentTarget.value = "";
          }}
        />
        <Refusal problem={problem} />
      </div>
    </div>
  );
}

/** Crops an image around its centre. Re-encoding also strips location and camera metadata. */
async function cut(file: File, { width, height }: Shape): Promise<Blob> {
  const picture = await createImageBitmap(file).catch(() => {
    throw new Error(uploadTexts.unreadable);
  });
  const scale = Math.max(width / picture.width, height / picture.height);
  const across = width / scale;
  const down = height / scale;
  const canvas = Object.assign(document.createElement("canvas"), { width, height });
  const context = canvas.getContext("2d");
  const left = (picture.width - across) / 2;
  const top = (picture.height - down) / 2;
  context?.drawImage(picture, left, top, across, down, 0, 0, width, height);
  for (const quality of QUALITIES) {
    const blob = await new Promise<Blob | null>((done) => canvas.toBlob(done, "image/jpeg", quality));
    if (blob && blob.size <= BYTES_MAX) return blob;
  }
  throw new Error(uploadTexts.unreadable);
}
