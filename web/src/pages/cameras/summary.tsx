/** Leads to the user's cameras from the pages that do not list them. */
import { useInfiniteQuery } from "@tanstack/preact-query";
import type { ComponentChildren, JSX } from "preact";
import { ownSources } from "../../api/sources";
import { cameraLinks as text } from "../../text/camera-links";
import { Icon } from "../../ui/icons";
import { State } from "../../ui/parts";
import { isCamera } from "./kind";
import { useOverview } from "./overview";

interface Props {
  /** Shown instead if there are no cameras. */
  otherwise?: ComponentChildren;
}

/** Polls only for an account that has sources. */
export function CameraSummary({ otherwise }: Props): JSX.Element {
  const { data, isFetched, failureCount } = useInfiniteQuery({ ...ownSources, refetchInterval: false });
  if (data?.pages[0]?.items.length) return <Counts otherwise={otherwise} />;
  return <>{(isFetched || failureCount > 0) && otherwise}</>;
}

function Counts({ otherwise }: Props): JSX.Element {
  const { all, isLoaded } = useOverview();
  const cameras = all.filter(isCamera);
  if (cameras.length === 0) return <>{isLoaded && otherwise}</>;
  const connected = cameras.filter(({ stream }) => stream.live).length;
  const failing = cameras.filter(({ source }) => source?.error).length;
  return (
    <a class="row camera-summary" href="/cameras">
      <span class="empty-icon">
        <Icon name="camera" />
      </span>
      <span class="row-text">
        <span class="title">{text.yours}</span>
        <span class="meta">
          <span class="soft">{text.connected(connected, cameras.length)}</span>
          {failing > 0 && <State is={text.failing(failing)} tone="bad" />}
        </span>
      </span>
    </a>
  );
}
