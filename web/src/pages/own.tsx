/** The pages of an account's streams and cameras, and the links to them. An anonymous viewer loads none of this. */
import { useInfiniteQuery, useQuery } from "@tanstack/preact-query";
import type { JSX } from "preact";
import { stream as streamQuery } from "../api/queries";
import type { User } from "../api/schema";
import { ownSources, source } from "../api/sources";
import type { Route } from "../router";
import { cameraLinks } from "../text/camera-links";
import { common } from "../text/common";
import { lazy } from "../ui/lazy";
import { isCamera, useMaySetSources } from "./cameras/kind";

const Streams = lazy(() => import("./streams").then((module) => module.Streams));
const Cameras = lazy(() => import("./cameras/page").then((module) => module.Cameras));
const StreamPage = lazy(() => import("./stream/page").then((module) => module.StreamPage));

export function OwnPage({ route }: { route: Route }): JSX.Element {
  if (route.page === "stream") return <StreamPage key={route.id} id={route.id} tab={route.tab} />;
  if (route.page === "streams") return <Streams />;
  return <Cameras view={route.page === "wall" ? "wall" : "list"} />;
}

/** The link to mark as current. For a stream it only reads what the stream's page has loaded. */
function useCurrentLink(route: Route, user: User): string | undefined {
  const id = route.page === "stream" ? route.id : "";
  const stream = useQuery({ ...streamQuery(id, user.id), enabled: false }).data;
  const pulled = useQuery({ ...source(id), enabled: false }).data;
  if (route.page === "wall" || route.page === "cameras") return "/cameras";
  if (route.page === "stream") return stream && (isCamera({ stream, source: pulled }) ? "/cameras" : "/streams");
  if (route.page === "streams") return "/streams";
  return route.page.startsWith("admin") ? "/admin" : undefined;
}

export function OwnLinks({ route, user }: { route: Route; user: User }): JSX.Element {
  const current = useCurrentLink(route, user);
  const mayAdd = useMaySetSources();
  // Viewers skip this query, which a large audience would otherwise send once per member.
  const isViewer = user.watch_only || route.page === "watch" || route.page === "recording";
  const { data } = useInfiniteQuery({ ...ownSources, enabled: !mayAdd && !isViewer, refetchInterval: false });
  const hasCameras = data?.pages.some(({ items }) => items.some(({ server }) => server));
  const link = (href: string, label: string): JSX.Element => (
    <a href={href} aria-current={href === current ? "page" : undefined}>
      {label}
    </a>
  );
  return (
    <>
      {!user.watch_only && link("/streams", common.myStreams)}
      {(mayAdd || hasCameras || current === "/cameras") && link("/cameras", cameraLinks.title)}
      {user.role === "admin" && link("/admin", common.frame.admin)}
    </>
  );
}
