/** `/cameras` and `/wall` show the wall, and `/cameras/list` the list. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useQueryString, useTitle } from "../../router";
import { cameraLinks } from "../../text/camera-links";
import { cameraTexts as text } from "../../text/cameras";
import { Icon } from "../../ui/icons";
import { Refusal } from "../../ui/notice";
import { Empty, Tabs, Waiting } from "../../ui/parts";
import { AddCamera } from "./add";
import { ImportCameras } from "./import";
import { isCamera, useMaySetSources } from "./kind";
import { CameraList } from "./list";
import { type Entry, narrowed, useOverview } from "./overview";
import { hasTile, Wall } from "./wall";

/** A tile keeps its place when its camera fails. */
const byName = ({ stream }: Entry): string => stream.title;
const failingFirst = ({ stream, source }: Entry): string => `${source?.error ? 0 : 1} ${stream.title}`;

export function Cameras({ view }: { view: "wall" | "list" }): JSX.Element {
  useTitle(`${text[view]} · ${cameraLinks.title}`);
  const isWall = view === "wall";
  const overview = narrowed(useOverview(isWall ? byName : failingFirst), isWall ? hasTile : isCamera);
  const { query, isLoaded, sourcesError, all } = overview;
  const problem = query.error ?? sourcesError;
  const mayAdd = useMaySetSources();
  const [dialog, setDialog] = useState<"add" | "import">();
  const close = (): void => setDialog(undefined);
  const search = useQueryString();
  const paths = { wall: `/cameras${search}`, list: `/cameras/list${search}` };
  const content = (): JSX.Element => {
    if (all.length > 0) return isWall ? <Wall overview={overview} /> : <CameraList overview={overview} />;
    if (problem) return <Refusal problem={problem} />;
    if (!isLoaded) return <Waiting rows={3} />;
    return (
      <Empty icon="camera" title={text.none}>
        <p>{mayAdd ? text.noneYet : text.askAdmin}</p>
      </Empty>
    );
  };
  return (
    <section class="cameras-page">
      <div class="head-row">
        <h1 tabIndex={-1}>{cameraLinks.title}</h1>
        <Tabs
          label={text.views}
          tabs={[
            [paths.wall, text.wall],
            [paths.list, text.list],
          ]}
          now={paths[view]}
        />
        {mayAdd && (
          <div class="actions">
            <button type="button" onClick={() => setDialog("import")}>
              {text.import}
            </button>
            <button type="button" class="primary" onClick={() => setDialog("add")}>
              <Icon name="plus" /> {text.add}
            </button>
          </div>
        )}
      </div>
      {content()}
      {dialog === "add" && <AddCamera onClose={close} />}
      {dialog === "import" && <ImportCameras onClose={close} />}
    </section>
  );
}
