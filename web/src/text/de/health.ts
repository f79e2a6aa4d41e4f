import type { health as english } from "../en/health";

const useH264 = "Stell den Videoencoder auf H.264 (OBS: Einstellungen → Ausgabe; ffmpeg: -c:v libx264).";
const useAac = "Stell den Audioencoder auf AAC (OBS: Einstellungen → Ausgabe; ffmpeg: -c:a aac).";
const setKeyframes =
  "Stell das Keyframeintervall auf 2 s (OBS: Einstellungen → Ausgabe, Modus Erweitert; ffmpeg bei 30 fps: -g 60).";
const checkSources = "Wenn das keine Absicht ist, prüfe die Quellen im Encoder.";

export const health: typeof english = {
  title: "Streamzustand",
  statuses: { offline: "Offline", pending: "Wird geprüft …", good: "Gut", warning: "Warnung", error: "Fehler" },
  onAir: "Sendet",
  standby: "Standby",
  encoders: { primary: "Hauptencoder", backup: "Backup-Encoder" },
  noStandby: "Keiner",
  ready: "Bereit",
  noSignal: "Kein Signal",
  video: "Video",
  audio: "Audio",
  keyframes: "Keyframes",
  every: (interval) => `alle ${interval}`,
  stalls: "Aussetzer",
  channels: (count) => ["Mono", "Stereo"][count - 1] ?? `${count} Kanäle`,
  srt: {
    title: "SRT-Verbindung",
    encrypted: "Verschlüsselt",
    unencrypted: "Unverschlüsselt",
    roundTrip: "Umlaufzeit",
    latency: "Latenz",
    lost: "Pakete verloren",
    retransmitted: "Neu gesendet",
    dropped: "Nicht ersetzt",
  },
  translations: {
    b_frames: {
      message: "Das Video hat B-Frames. Zuschauer sehen es deshalb per HLS, mit 1 bis 2 Sekunden Verzögerung.",
      remedy:
        "Schalte B-Frames aus (OBS: Einstellungen → Ausgabe, Modus Erweitert, Tune zerolatency oder B-Frames 0; ffmpeg: -bf 0).",
    },
    long_keyframe_interval: {
      message: "Keyframes kommen zu selten. Zuschauer warten lange auf das Video.",
      remedy: setKeyframes,
    },
    no_keyframes: {
      message: "Das Video hat keine IDR-Keyframes. Zuschauer sehen es verzögert oder gar nicht.",
      remedy: `Schalte Intra-Refresh und Open GOP aus. ${setKeyframes}`,
    },
    unsupported_video_codec: { message: "Der Videocodec wird nicht unterstützt.", remedy: useH264 },
    unsupported_video_format: {
      message: "Viele Geräte können dieses Videoformat nicht abspielen.",
      remedy: "Sende progressives Video in 4:2:0 mit 8 Bit (OBS: Farbformat NV12; ffmpeg: -pix_fmt yuv420p).",
    },
    unsupported_audio_codec: { message: "Der Audiocodec wird nicht unterstützt.", remedy: useAac },
    no_playable_video: { message: "Es kommt kein abspielbares Video an.", remedy: useH264 },
    no_playable_audio: { message: "Es kommt kein abspielbarer Ton an.", remedy: useAac },
    no_video: { message: "Der Stream hat kein Video.", remedy: checkSources },
    no_audio: { message: "Der Stream hat keinen Ton.", remedy: checkSources },
    stalls: {
      message: "Der Stream kommt mit Aussetzern an.",
      remedy: "Senke die Bitrate oder nutze eine stabilere Verbindung.",
    },
    packet_loss: {
      message: "In der letzten Minute gingen Pakete des Encoders verloren. Die Wiedergabe war gestört.",
      remedy: "Erhöhe die SRT-Latenz im Encoder auf mindestens das Vierfache der Umlaufzeit, oder senke die Bitrate.",
    },
    invalid_audio: {
      message: "Audio-Frames wurden verworfen, weil sich ihre Kanäle oder ihr Profil nicht sicher decodieren lassen.",
      remedy: "Sende AAC-LC oder HE-AAC, und starte den Encoder neu, wenn du die Kanäle änderst.",
    },
    track_not_found: {
      message: "Das gewählte Programm oder die gewählte Tonspur fehlt im Transportstrom.",
      remedy: "Korrigiere oder entferne program= und audio= in der SRT-Stream-ID.",
    },
  },
};
