import type { encoder as english } from "../en/encoder";

export const encoder: typeof english = {
  loading: "Adressen werden geladen …",
  program: "Programm",
  noKey: (key) => [
    "Ersetze ",
    key,
    " durch deinen Streamschlüssel. Oder erstelle einen weiteren, dann steht er hier schon drin. Bestehende gelten weiter.",
  ],
  keyName: (time) => `Encoder, ${time}`,
  withKey:
    "Diese Einstellungen enthalten deinen Streamschlüssel. Kopiere sie jetzt: Er wird nur dieses eine Mal angezeigt. Mit ihm kann jeder hier streamen.",
  showCode: "QR-Code anzeigen",
  hideCode: "QR-Code verbergen",
  noCode: "Erstelle oben einen Schlüssel, dann steht hier ein QR-Code.",
  server: "Server",
  token: "Bearer-Token",
  whip: [
    "OBS ab Version 30: Einstellungen → Stream, Plattform „WHIP“.",
    "Fülle beide Felder aus. Wähle dann unter Ausgabe → Encoder x264 oder einen H.264-Hardware-Encoder, ohne B-Frames und mit einem Keyframe alle 2 Sekunden.",
    "Starte den Stream. Deine Zuschauer sehen ihn mit deutlich weniger als einer Sekunde Verzögerung.",
  ],
  whipWarning:
    "Nimm für Veranstaltungen RTMP oder SRT. Laut seinem Quellcode verbindet sich OBS mit WHIP nach einem Serverausfall oder einem langen Netzausfall nicht neu.",
  rtmp: [
    "Jedes OBS: Einstellungen → Stream, Plattform „Benutzerdefiniert …“.",
    "Fülle beide Felder aus. Für die geringste Latenz: Schalte B-Frames aus und stell das Keyframeintervall auf 2 s.",
  ],
  srt: [
    "OBS: Einstellungen → Stream, Plattform „Benutzerdefiniert …“. Gib die SRT-URL als Server ein und lass den Streamschlüssel leer.",
    "Encoder mit getrennten Feldern: Wähle den Modus Caller und gib Server und Stream-ID ein.",
  ],
  backupMeans:
    "Optional: Ein zweiter Encoder, der mit demselben Schlüssel hierher sendet, übernimmt, wenn der erste ausfällt.",
  twinMeans:
    "Sendet ein Encoder dieselben Frames an beide Adressen, geht bei der Übernahme keiner verloren. Wie angezeigt können beide zur selben Edge führen. Damit diese ausfallen darf, braucht jede Adresse Host und Port einer anderen Edge.",
  twinCommand: "Ein Encoder, zwei Edges",
  backupStreamId: "Backup-Stream-ID",
  backupServer: "Backup-Server",
  backupUrl: (protocol) => `Backup-URL (${protocol})`,
  srtUrl: "SRT-URL",
  passphrase: {
    title: "SRT-Passphrase",
    required: "Erforderlich",
    notSet: "Nicht gesetzt",
    requiredMeans:
      "SRT-Encoder und SRT-Player brauchen die Passphrase dieses Streams. Andere Protokolle betrifft das nicht.",
    notSetMeans:
      "Optional: Eine Passphrase verschlüsselt SRT. Jeder SRT-Encoder und SRT-Player dieses Streams braucht sie dann.",
    copyNow: "Kopiere die Passphrase jetzt. Sie wird nur dieses eine Mal angezeigt.",
    set: "Passphrase festlegen",
    replace: "Passphrase ersetzen",
    remove: "Passphrase entfernen",
    hint: "10 bis 79 ASCII-Zeichen, keine Leerzeichen",
    setMeans:
      "Lass das Feld leer, um eine zu erzeugen. Verbundene Encoder und Player brauchen sie ab der nächsten Verbindung.",
    save: "Speichern",
    generate: "Erzeugen",
    removeAsk: "SRT-Passphrase entfernen?",
    removeMeans: "Encoder und Player, die sie noch verwenden, werden bei der nächsten Verbindung abgewiesen.",
  },
  ffmpeg: ["Ein bewegtes Testbild mit Ton. Setz an seine Stelle deine eigene Quelle."],
  ffmpegWhip: "WHIP (ab FFmpeg 8)",
  gstreamer: ["WHIP braucht gst-plugins-rs (ab 1.22), RTMP ist in gst-plugins-bad enthalten."],
  phone: "Handy-App",
  phoneSteps: [
    "Das Studio braucht keine App: Öffne diesen Stream auf dem Handy und wähle „Studio“.",
    "Moblin (iPhone, kostenlos) oder Larix Broadcaster: Wähle die App hier aus und scanne den Code mit der Handykamera. Starte dann den Stream in der App.",
    "IRL Pro (Android, kostenlos) und andere RTMP-Apps nehmen die Adresse unten: am Stück oder in zwei Teilen.",
  ],
  larixWarning:
    "Die kostenlose Version von Larix zeigt Berichten zufolge ein Wasserzeichen und stoppt nach 30 Minuten.",
  rtmpAddress: "RTMP-Adresse",
  app: "App und Protokoll",
  codeFor: (app) => `QR-Code für ${app}`,
  openApp: "Auf diesem Handy öffnen",
};
