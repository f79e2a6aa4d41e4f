import type { warnings as english } from "../en/warnings";

const useH264 = "Stell den Videoencoder auf H.264 (OBS: Einstellungen → Ausgabe; ffmpeg: -c:v libx264).";
const useAac = "Stell den Audioencoder auf AAC (OBS: Einstellungen → Ausgabe; ffmpeg: -c:a aac).";
const setKeyframes =
  "Stell das Keyframeintervall auf 2 s (OBS: Einstellungen → Ausgabe, Modus Erweitert; ffmpeg bei 30 fps: -g 60).";
const checkSources = "Wenn das keine Absicht ist, prüfe die Quellen im Encoder.";

const copy = "WebRTC-Zuschauer erhalten eine umgewandelte Kopie.";

export const warnings: typeof english = {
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
    no_video: { message: "Der Stream hat kein Video.", remedy: checkSources },
    no_audio: { message: "Der Stream hat keinen Ton.", remedy: checkSources },
    track_stopped: { message: "Der Encoder sendet nur noch Bild oder nur noch Ton.", remedy: checkSources },
    stalls: {
      message: "Der Stream kommt mit Aussetzern an.",
      remedy: "Senke die Bitrate oder nutze eine stabilere Verbindung.",
    },
    packet_loss: {
      message: "In der letzten Minute gingen Pakete des Encoders verloren. Die Wiedergabe war gestört.",
      remedy:
        "Erhöhe die SRT-Latenz im Encoder auf mindestens das Vierfache der Umlaufzeit, oder senke die Bitrate. Wenn SRT keine Pakete verworfen hat, ist die Ausgabe des Encoders beschädigt: Setze in GStreamer mpegtsmux alignment=7.",
    },
    invalid_audio: {
      message: "Audio-Frames wurden verworfen, weil sich ihre Kanäle oder ihr Profil nicht sicher decodieren lassen.",
      remedy: "Sende AAC-LC oder HE-AAC, und starte den Encoder neu, wenn du die Kanäle änderst.",
    },
    damaged_audio: {
      message: "Beschädigte Audio-Frames wurden durch Stille ersetzt.",
      remedy: "Prüfe die Tonquelle des Encoders und jede Verbindung, über die der Stream zum Encoder gelangt.",
    },
    damaged_video: {
      message: "Beschädigte Video-Frames wurden verworfen.",
      remedy: "Prüfe die Bildquelle des Encoders und jede Verbindung, über die der Stream zum Encoder gelangt.",
    },
    ignored_tracks: {
      message: "Einige Spuren oder Programme des Encoders werden nicht ausgeliefert.",
      remedy:
        "Falls das nicht gewollt ist, sende höchstens 8 Ton- und 6 Videospuren, die größte zuerst. Bei SRT wählen program= und audio= in der Stream-ID andere.",
    },
    original_codec: {
      message:
        "Das Video ist nicht H.264 und bleibt unverändert. Zuschauer, die es nicht abspielen können, erhalten eine umgewandelte Kopie.",
      remedy: "Sende H.264, wenn der Server für niemanden umwandeln soll.",
    },
    hls_only_renditions: {
      message: "Einige Qualitätsstufen des Encoders gibt es nur per HLS.",
      remedy: "Sende jede Qualitätsstufe als H.264 ohne B-Frames, damit es sie auch per WebRTC gibt.",
    },
    shared_edge: {
      message: "Der aktive Encoder und der Standby sind mit derselben Edge verbunden. Ihr Ausfall träfe beide.",
      remedy: "Sende das Backup an die Adresse einer anderen Edge, nicht über den Load Balancer.",
    },
    reconnected: {
      message: "Die Verbindung zur Quelle brach kürzlich ab und musste neu aufgebaut werden.",
      remedy: "Prüfe das Netzwerk zwischen Server und Kamera, und wie viele Verbindungen die Kamera zulässt.",
    },
    no_output: {
      message: "Eine Spur kommt vom Encoder an, lässt sich aber nicht an Zuschauer ausliefern.",
      remedy: "Starte den Encoder neu, und stelle H.264 und AAC mit einem Keyframe-Intervall von 2 s ein.",
    },
    track_not_found: {
      message: "Das gewählte Programm oder die gewählte Tonspur fehlt im Transportstrom.",
      remedy: "Korrigiere oder entferne program= und audio= in der SRT-Stream-ID.",
    },
  },
  converted: {
    unsupported_video_codec: "Der Videocodec wird nicht unterstützt. Das Video wird in H.264 umgewandelt.",
    unsupported_audio_codec: "Der Audiocodec wird nicht unterstützt. Der Ton wird in AAC umgewandelt.",
    b_frames: `Das Video hat B-Frames. ${copy}`,
    no_keyframes: `Das Video hat keine IDR-Keyframes. ${copy}`,
    long_keyframe_interval: `Keyframes kommen zu selten. ${copy}`,
    unsupported_video_format: `Viele Geräte können dieses Videoformat nicht abspielen. ${copy}`,
  },
  problems: {
    off: {
      message: "Dieser Stream braucht Transcoding, aber es ist ausgeschaltet.",
      remedy: "Bitte einen Administrator, EDGE_TRANSCODE_CORES zu setzen.",
    },
    ffmpeg_missing: {
      message: "Dieser Stream braucht Transcoding, aber auf dem Server fehlt ffmpeg.",
      remedy: "Bitte einen Administrator, ffmpeg auf den Edges zu installieren.",
    },
    no_capacity: {
      message: "Kein Server hat genug freie Kapazität, um diesen Stream zu transcodieren.",
      remedy:
        "Wähle weniger Qualitätsstufen oder eine kleinere Auflösung, oder bitte einen Administrator um mehr Kapazität.",
    },
    quota: {
      message: "Dieses Konto hat sein Limit für transcodierte Streams erreicht.",
      remedy: "Beende einen anderen transcodierten Stream, oder bitte einen Administrator um ein höheres Limit.",
    },
    failed: {
      message: "Das Transcoding ist fehlgeschlagen.",
      remedy: "Starte den Encoder neu. Wenn das nicht hilft, bitte einen Administrator, das Log des Edges zu prüfen.",
    },
    too_slow: {
      message: "Der Server kann diesen Stream nicht in Echtzeit transcodieren.",
      remedy: "Wähle weniger Qualitätsstufen, oder senke Auflösung oder Bildrate.",
    },
  },
};
