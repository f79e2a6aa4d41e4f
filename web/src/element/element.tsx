/** `<keystone-player>`: a custom element that gives the watch page's player the API of `<video>` (docs/player.md). */
import { render } from "preact";
import type { KeystonePlayerElement, PlayerElementError, PlayerElementState } from "../../rtc/src/element";
import { storedVolume } from "../play/controls";
import { isPaused, PAUSE_CHANGE, setPaused } from "../play/pause";
import { stateOf } from "../play/remote";
import { preferred, speak } from "../text/language";
import { eventsBetween, FORWARDED, IDLE, isAdvancing, type Snapshot } from "./events";
import { sourceOf } from "./source";
import { styleSheets } from "./styles";
import { Tokens } from "./tokens";
import { Load, View } from "./view";

/** The npm package is served by the page's own site, so its URL says nothing about the installation. */
const DEFAULT_SERVER = import.meta.env.MODE === "package" ? "" : new URL(import.meta.url).origin;
const SOURCE_ATTRIBUTES = ["stream", "recording", "server"];
const OTHER_ATTRIBUTES = ["token", "poster", "audio", "autoplay", "controls", "muted"];
const SETTERS = [...SOURCE_ATTRIBUTES, ...OTHER_ATTRIBUTES, "volume", "currentTime", "playbackRate"];

/** Lets server-side rendering import this module, although it has no `HTMLElement`. */
const Base = globalThis.HTMLElement ?? Object;

const NO_TEXTS: PlayerElementError = { code: "player", message: "the player's texts could not be loaded" };

export class KeystonePlayer extends Base implements KeystonePlayerElement {
  static observedAttributes = [...SOURCE_ATTRIBUTES, ...OTHER_ATTRIBUTES, "width", "height"];

  declare addEventListener: KeystonePlayerElement["addEventListener"];
  declare removeEventListener: KeystonePlayerElement["removeEventListener"];

  #root = this.attachShadow({ mode: "open" });
  #load = new Load();
  #tokens = new Tokens(undefined);
  /** Used while there is no inner video. */
  #sound = { muted: false, volume: storedVolume() };
  #announced: Snapshot = { ...IDLE, ...this.#sound };
  #request: { promise: Promise<void>; resolve: () => void; reject: (error: Error) => void } | undefined;
  #scheduled = false;
  #shown = false;
  #texts: "loading" | "loaded" | "failed" | undefined;

  constructor() {
    super();
    // Media events do not bubble, but can be captured.
    const on = (type: string, listener: (event: Event) => void): void =>
      this.#root.addEventListener(type, (event) => event.target === this.#video && listener(event), true);
    for (const type of FORWARDED) on(type, () => this.dispatchEvent(new Event(type)));
    on("cue", (event) => this.dispatchEvent(new CustomEvent("cue", { detail: (event as CustomEvent).detail })));
    for (const type of [PAUSE_CHANGE, "volumechange", "durationchange", "ended"]) on(type, this.#announceSoon);
    for (const type of ["waiting", "playing"]) {
      on(type, () => {
        this.#load.buffering = type === "waiting";
        this.#announce();
      });
    }
  }

  connectedCallback(): void {
    if (!this.#texts) void this.#loadTexts();
    this.#root.adoptedStyleSheets = styleSheets(this);
    this.#update();
    // A property that was set before this class was defined hides its setter.
    for (const name of SETTERS.filter((each) => Object.hasOwn(this, each))) {
      const value = Reflect.get(this, name);
      Reflect.deleteProperty(this, name);
      Reflect.set(this, name, value);
    }
  }

  disconnectedCallback(): void {
    this.#update();
  }

  attributeChangedCallback(name: string, before: string | null, value: string | null): void {
    if (value === before) return;
    if (SOURCE_ATTRIBUTES.includes(name)) this.load();
    else if (name === "token") this.token = value;
    else if (name === "muted") this.muted = value !== null;
    else if (name === "width" || name === "height") this.#root.adoptedStyleSheets = styleSheets(this);
    else this.#update();
  }

  get stream(): string {
    return this.getAttribute("stream") ?? "";
  }
  set stream(value: string) {
    this.#reflect("stream", value);
  }
  get recording(): string {
    return this.getAttribute("recording") ?? "";
  }
  set recording(value: string) {
    this.#reflect("recording", value);
  }
  get server(): string {
    return this.getAttribute("server") ?? DEFAULT_SERVER;
  }
  set server(value: string) {
    this.#reflect("server", value);
  }
  get poster(): string {
    return this.getAttribute("poster") ?? "";
  }
  set poster(value: string) {
    this.#reflect("poster", value);
  }
  get audio(): string {
    return this.getAttribute("audio") ?? "";
  }
  set audio(value: string) {
    this.#reflect("audio", value);
  }
  get audioChoices(): KeystonePlayerElement["audioChoices"] {
    return this.#load.playing?.audio.tracks ?? [];
  }
  get autoplay(): boolean {
    return this.hasAttribute("autoplay");
  }
  set autoplay(value: boolean) {
    this.toggleAttribute("autoplay", Boolean(value));
  }
  get controls(): boolean {
    return this.hasAttribute("controls");
  }
  set controls(value: boolean) {
    this.toggleAttribute("controls", Boolean(value));
  }

  get token(): KeystonePlayerElement["token"] {
    return this.#tokens.given;
  }
  set token(value: KeystonePlayerElement["token"]) {
    if (!["string", "function"].includes(typeof (value ?? "")))
      throw new TypeError("token must be a string or a function");
    if (value !== this.token) this.#tokens = new Tokens(value);
    this.#update();
  }

  get muted(): boolean {
    return (this.#video ?? this.#sound).muted;
  }
  set muted(value: boolean) {
    (this.#video ?? this.#sound).muted = Boolean(value);
    this.#announceSoon();
  }

  get volume(): number {
    return (this.#video ?? this.#sound).volume;
  }
  set volume(value: number) {
    if (!(value >= 0 && value <= 1)) throw new DOMException("volume must be between 0 and 1", "IndexSizeError");
    (this.#video ?? this.#sound).volume = Number(value);
    this.#announceSoon();
  }

  get currentTime(): number {
    const { playing, timeline, position } = this.#load;
    return playing?.seeking.replay?.position ?? timeline?.position ?? this.#video?.currentTime ?? position;
  }
  set currentTime(value: number) {
    if (!Number.isFinite(Number(value))) throw new TypeError("currentTime must be a finite number");
    const { playing, timeline } = this.#load;
    const position = Math.max(0, value);
    if (timeline) timeline.seek(position);
    else if (!this.recording) throw new DOMException("this stream has no recording to seek in", "InvalidStateError");
    else if (playing) playing.seeking.play(position);
    else this.#load.position = position;
  }

  get playbackRate(): number {
    return this.#video?.playbackRate ?? 1;
  }
  set playbackRate(value: number) {
    if (this.#video && this.protocol === "recording") this.#video.playbackRate = value;
    else if (value !== 1) throw new DOMException("only a recording plays at another rate", "InvalidStateError");
  }

  get duration(): number {
    const seeking = this.#load.playing?.seeking;
    if (!seeking || !this.#video) return Number.NaN;
    const isFinished = seeking.standalone && seeking.replay && !seeking.replay.byClock && !seeking.running;
    return isFinished ? this.#video.duration : Number.POSITIVE_INFINITY;
  }
  get seekable(): TimeRanges {
    const end = this.#load.timeline?.end;
    const bound = (value: number | undefined) => (index: number) => {
      if (index !== 0 || value === undefined) throw new DOMException("there is no such range", "IndexSizeError");
      return value;
    };
    return { length: end ? 1 : 0, start: bound(end && 0), end: bound(end) };
  }
  get paused(): boolean {
    return this.#video ? isPaused(this.#video) : !this.#load.started;
  }
  get ended(): boolean {
    return this.recording && this.protocol === "recording" ? Boolean(this.#video?.ended) : this.state === "ended";
  }
  get seeking(): boolean {
    return this.#video?.seeking ?? false;
  }
  get readyState(): number {
    return this.#video?.readyState ?? 0;
  }
  get videoWidth(): number {
    return this.#video?.videoWidth ?? 0;
  }
  get videoHeight(): number {
    return this.#video?.videoHeight ?? 0;
  }
  get protocol(): KeystonePlayerElement["protocol"] {
    return this.#load.playing?.way ?? null;
  }
  get state(): PlayerElementState {
    const { playing, started } = this.#load;
    if (playing) return stateOf({ video: this.#video, playing }, this.muted).state;
    return this.error ? "error" : started ? "loading" : "idle";
  }
  get error(): PlayerElementError | null {
    const source = this.#source;
    if (source && "code" in source) return source;
    if (this.#texts === "failed") return NO_TEXTS;
    const now = this.#load.playing?.state;
    if (now?.state === "blocked") return { code: "media-blocked", message: "the network blocks WebRTC" };
    return now?.state === "refused" ? { code: now.problem.code, message: now.problem.message } : null;
  }

  play(): Promise<void> {
    if (!this.stream) return Promise.reject(new DOMException("the attribute stream is missing", "NotSupportedError"));
    if (this.error) this.load();
    this.#start();
    if (!this.#request) {
      const settle = { resolve: () => {}, reject: (_: Error) => {} };
      const promise = new Promise<void>((resolve, reject) => Object.assign(settle, { resolve, reject }));
      this.#request = { promise, ...settle };
    }
    return this.#request.promise;
  }

  pause(): void {
    if (this.#video) setPaused(this.#video, true);
    else this.#load.started = false;
    this.#abort("pause()");
    this.#update();
  }

  load(): void {
    this.#sound = { muted: this.muted, volume: this.volume };
    this.#load = new Load();
    if (this.#texts === "failed") void this.#loadTexts();
    this.#abort("a new load");
    this.#update();
  }

  goLive(): void {
    this.#load.timeline?.goLive?.();
  }

  async requestPictureInPicture(): Promise<PictureInPictureWindow> {
    if (!this.#video) throw new DOMException("playback has not been started", "InvalidStateError");
    return this.#video.requestPictureInPicture();
  }

  get #video(): HTMLVideoElement | null {
    return this.#load.video.current;
  }

  get #source(): ReturnType<typeof sourceOf> {
    return sourceOf(this.stream, this.recording, this.server);
  }

  async #loadTexts(): Promise<void> {
    this.#texts = "loading";
    try {
      // The page's `lang` is not ours to change.
      await speak(preferred(), { lang: "" });
      this.#texts = "loaded";
    } catch (cause) {
      reportError(cause);
      this.#texts = "failed";
    }
    this.#update();
  }

  #reflect(name: string, value: string | null | undefined): void {
    if (value === null || value === undefined) this.removeAttribute(name);
    else this.setAttribute(name, value);
  }

  #start = (): void => {
    this.#load.started = true;
    if (this.#video) setPaused(this.#video, false);
    this.#update();
  };

  #abort(cause: string): void {
    this.#request?.reject(new DOMException(`play() was interrupted by ${cause}`, "AbortError"));
    this.#request = undefined;
  }

  /** Renders after the page's script, so several changes open one session, and a move within the document keeps it. */
  #update(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    queueMicrotask(() => {
      this.#scheduled = false;
      if (this.#shown && !this.isConnected) this.load();
      this.#shown = this.isConnected;
      if (this.#shown) this.#render();
      else render(null, this.#root);
      this.#announce();
    });
  }

  #render(): void {
    const load = this.#load;
    const source = this.#source;
    const root = this.#root;
    if (this.autoplay && source && "id" in source) load.started ??= true;
    const hadFocus = root.activeElement !== null;
    const props = {
      load,
      source: this.#texts === "loaded" ? source : (this.error ?? undefined),
      tokens: this.#tokens,
      poster: this.poster,
      audio: this.audio,
      bare: !this.controls,
      ...this.#sound,
    };
    render(<View {...props} onPlay={this.#start} onChange={this.#announceSoon} />, root);
    // The Play button is gone, and keys need the focus.
    if (hadFocus && !root.activeElement) root.querySelector<HTMLElement>(".stage")?.focus({ preventScroll: true });
  }

  #snapshot(): Snapshot {
    const { state, protocol, error, paused, ended, duration, muted, volume } = this;
    return { state, protocol, error, paused, ended, duration, muted, volume, buffering: this.#load.buffering };
  }

  /** The page's listeners must not run in the middle of a render. */
  #announceSoon = (): void => queueMicrotask(() => this.#announce());

  #announce(): void {
    const before = this.#announced;
    const now = this.#snapshot();
    this.#announced = now;
    if (now.error) this.#request?.reject(new DOMException(now.error.message, "NotSupportedError"));
    else if (now.paused) this.#request?.reject(new DOMException("playback was paused", "AbortError"));
    else if (isAdvancing(now)) this.#request?.resolve();
    if (now.error || now.paused || isAdvancing(now)) this.#request = undefined;
    for (const type of eventsBetween(before, now)) this.dispatchEvent(new Event(type));
  }
}
