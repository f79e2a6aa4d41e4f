/** The layout around every page: the account, navigation, and the connection status. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { client, useReached, useWho } from "./api/keystone";
import { queries } from "./api/queries";
import { go, parse, type Route, usePath, useQueryString, useTitle } from "./router";
import { common } from "./text/common";
import { useLanguage } from "./text/language";
import { Icon } from "./ui/icons";
import { lazy } from "./ui/lazy";
import { Menu } from "./ui/menu";
import { useOnAir } from "./ui/onair";
import { Waiting } from "./ui/parts";
import { useSite } from "./ui/site";

const Directory = lazy(() => import("./pages/directory").then((module) => module.Directory));
export const loadWatch = () => import("./pages/watch").then((module) => module.Watch);
const Watch = lazy(loadWatch);
const RecordingPage = lazy(() => import("./pages/recording").then((module) => module.RecordingPage));
const ClipPage = lazy(() => import("./pages/clips/page").then((module) => module.ClipPage));
const StreamerPage = lazy(() => import("./pages/streamer").then((module) => module.StreamerPage));
const Account = lazy(() => import("./pages/account").then((module) => module.Account));
const Profile = lazy(() => import("./pages/profile").then((module) => module.Profile));
const ResetPassword = lazy(() => import("./pages/password").then((module) => module.ResetPassword));
const ForgotPassword = lazy(() => import("./pages/password").then((module) => module.ForgotPassword));
const ownPages = () => import("./pages/own");
const OwnPage = lazy(() => ownPages().then((module) => module.OwnPage));
const OwnLinks = lazy(() => ownPages().then((module) => module.OwnLinks), null);
const Listener = lazy(() => import("./api/news").then((module) => module.Listener), null);
const LiveBar = lazy(() => import("./pages/live/on-air").then((module) => module.LiveBar), null);
const admin = () => import("./pages/admin/pages");
const Admin = lazy(() => admin().then((module) => module.Admin));
const NodePage = lazy(() => admin().then((module) => module.NodePage));
const Enrol = lazy(() => admin().then((module) => module.Enrol));
const Placement = lazy(() => admin().then((module) => module.Placement));

/** Pages that need an account, and pages for administrators. */
const OWN: readonly Route["page"][] = ["account", "streams", "wall", "cameras", "stream"];
const OPERATORS: readonly Route["page"][] = ["admin", "admin-node", "admin-enrol", "admin-stream"];

export function App(): JSX.Element {
  // Re-renders all text when the language changes.
  useLanguage();
  const site = useSite();
  const path = usePath();
  const route = parse(path);
  const onAir = useOnAir();
  // Viewers open no event streams. The watch page opens one for users who manage the stream.
  const who = useWho();
  const listens =
    who.phase === "in" &&
    !who.user.watch_only &&
    route.page !== "signin" &&
    route.page !== "watch" &&
    route.page !== "recording";
  const main = useRef<HTMLElement>(null);
  const before = useRef(path);
  // Announces navigation to screen reader users.
  useEffect(() => {
    if (before.current === path) return;
    before.current = path;
    main.current?.focus({ preventScroll: true });
  }, [path]);
  return (
    <>
      <a class="skip" href="#main">
        {common.frame.skip}
      </a>
      <header class="bar">
        <div class="bar-in">
          <a class="brand" href="/">
            <img src={site.logo ?? "/icon.svg"} alt="" height="26" /> <span>{site.name}</span>
          </a>
          <Nav route={route} />
          <Menu />
        </div>
      </header>
      {listens && <Listener />}
      <Away />
      {onAir && <LiveBar onAir={onAir} path={path} />}
      <main
        id="main"
        ref={main}
        tabIndex={-1}
        class={route.page === "watch" || route.page === "recording" ? "wide" : undefined}
      >
        <Shown route={route} />
      </main>
    </>
  );
}

function Nav({ route }: { route: Route }): JSX.Element {
  const who = useWho();
  return (
    <nav aria-label={common.frame.main} class="main-nav">
      <a href="/" aria-current={route.page === "directory" ? "page" : undefined}>
        {common.live}
      </a>
      {who.phase === "in" && <OwnLinks route={route} user={who.user} />}
    </nav>
  );
}

/** Shown while control-api is unreachable. It keeps retrying, and disappears on success. */
function Away(): JSX.Element | null {
  const reached = useReached();
  const who = useWho();
  useEffect(() => {
    if (reached) return;
    const timer = setInterval(() => {
      // A sign-in that could not be renewed may still be valid.
      if (client.who.phase === "out") void client.start();
      void queries.refetchQueries({ type: "active" });
    }, 3_000);
    return () => clearInterval(timer);
  }, [reached, who.phase]);
  if (reached) return null;
  return (
    <div class="away" role="status">
      <Icon name="alert" />
      <span>{common.frame.disconnected}</span>
    </div>
  );
}

function Shown({ route }: { route: Route }): JSX.Element {
  const who = useWho();
  const operators = OPERATORS.includes(route.page);
  const own = operators || OWN.includes(route.page);
  const onlyWatches = route.page === "streams" && who.phase === "in" && who.user.watch_only;
  const turnedAway = own && who.phase === "out";
  useEffect(() => {
    if (turnedAway) go(`/signin#${location.pathname}`, true);
    else if (onlyWatches) go("/", true);
  }, [turnedAway, onlyWatches]);
  if (onlyWatches || (own && who.phase !== "in")) return <Waiting what={common.frame.signingIn} />;
  if (operators && who.phase === "in" && who.user.role !== "admin") return <Lost why={common.frame.adminsOnly} />;
  return <Chosen route={route} />;
}

function Chosen({ route }: { route: Route }): JSX.Element {
  const clip = new URLSearchParams(useQueryString()).get("clip");
  switch (route.page) {
    case "directory":
      return <Directory />;
    case "signin":
    case "register":
      return <Account key={route.page} register={route.page === "register"} />;
    case "account":
      return <Profile />;
    case "forgot":
      return <ForgotPassword />;
    case "reset":
      return <ResetPassword />;
    case "streams":
    case "wall":
    case "cameras":
    case "stream":
      return <OwnPage route={route} />;
    case "watch":
      return clip === null ? <Watch key={route.id} id={route.id} /> : <ClipPage stream={route.id} code={clip} />;
    case "recording":
      return <RecordingPage key={route.id} stream={route.stream} id={route.id} />;
    case "streamer":
      return <StreamerPage key={route.handle} handle={route.handle} />;
    case "admin":
      return <Admin tab={route.tab} />;
    case "admin-node":
      return <NodePage key={route.id} id={route.id} />;
    case "admin-enrol":
      return <Enrol />;
    case "admin-stream":
      return <Placement key={route.id} id={route.id} />;
    case "lost":
      return <Lost why={common.frame.lostWhy} />;
  }
}

function Lost({ why }: { why: string }): JSX.Element {
  useTitle(common.frame.lost);
  return (
    <section class="narrow">
      <h1>{common.frame.lost}</h1>
      <p>{why}</p>
      <p>
        <a class="button primary" href="/">
          {common.browse}
        </a>
      </p>
    </section>
  );
}
